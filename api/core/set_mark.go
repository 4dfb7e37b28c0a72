package core

import (
	"slices"
	"strings"

	"supercluster/registry"
	"supercluster/registry/access"
)

// markSet adds the region to the mark that `apply --set` puts in the message of a write, which makes the mark proof of
// membership. A member may later be pruned by a more privileged caller, so the mark keeps or gets a region only if
// this caller may delete every record of the write.
func (f *Forwards) markSet(c Call, p *placed) {
	options := *p.write
	text, mark := registry.CutSetMark(options.GetMessage())
	if mark.Path == "" {
		return
	}
	self, _ := f.cfg.Homes.Self()
	here := registry.SetRegion(self)
	switch {
	case !p.mayPrune(c.Caller, f.cfg.Views.View()):
		mark.Region = ""
	case c.Forwarded() && mark.Region != here: // the set is in the region of the caller
	case !c.Forwarded() && mayUseSet(c.Caller, mark.Path):
		mark.Region = here
	default:
		mark.Region = ""
	}
	if len(mark.AppendTo(text)) > registry.MaxDescription {
		mark.Region = ""
	}
	options.Message = mark.AppendTo(text)
}

// mayPrune reports whether a caller may delete all records that a request writes.
func (p *placed) mayPrune(c *Caller, v *registry.View) bool {
	denied := func(ref registry.Ref) bool {
		replaced, needed := Replaced(v, access.VerbDelete, ref)
		return !c.Principal.Allows(About(access.VerbDelete, ref)) || needed && !c.Principal.Allows(replaced)
	}
	if p.items != nil {
		return !slices.ContainsFunc(p.items, func(x registry.Item) bool { return (hasHome(x.Kind) || x.StoresSetMark()) && denied(x.Ref) })
	}
	return !slices.ContainsFunc(p.names(), func(name string) bool { return denied(registry.RefTo(p.kind, *p.tenant, *p.namespace, name)) })
}

// mayUseSet reports whether a caller has the permission that a run of a set requires in the namespace of the set.
func mayUseSet(c *Caller, path string) bool {
	parts := strings.Split(path, "/")
	return c.Principal.Allows(access.Request{Verb: access.VerbDelete, Tenant: parts[0], Namespace: parts[1], Match: access.MatchAny})
}
