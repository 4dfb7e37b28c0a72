package intention

import (
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/api/consul/endpoint"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/policy"
)

// change replaces some intentions of one destination with others. A new item takes the names of its records.
type change struct {
	remove, put []*item
	conditional bool
}

// stored is a record that a change replaces or deletes.
type stored struct {
	registry.Ref
	revision uint64
	origin   *record.Origin
	allows   bool
}

// plan is a change in terms of native records.
type plan struct {
	ns          registry.NamespaceKey
	puts        []registry.Item
	replaced    []stored
	deletes     []stored
	conditional bool
	// group is set if the records are written to this server's replica of the group.
	group *replica
}

func (s *state) ref(kind record.Kind, name string) registry.Ref {
	return registry.RefTo(kind, s.ns.Tenant, s.ns.Namespace, name)
}

func (s *state) plan(c change) (*plan, error) {
	p := &plan{ns: s.ns, conditional: c.conditional}
	taken := map[string]bool{}
	for _, r := range s.records {
		taken[r.Message.GetName()] = true
	}
	for _, x := range c.put {
		if err := s.addPuts(p, x, taken); err != nil {
			return nil, err
		}
	}
	if err := s.checkResult(c); err != nil {
		return nil, err
	}
	var old []stored
	for _, x := range c.remove {
		for _, r := range x.records {
			old = append(old, stored{s.ref(record.KindIntention, r.Message.GetName()), r.ModifyRevision, r.Origin, r.Message.GetAction() == allow})
		}
		if x.policy != nil && len(c.put) == 0 {
			rest := s.policyWith(0)
			if old = append(old, s.storedPolicy()); rest.GetMtls() != pb.MutualTLS_MUTUAL_TLS_UNSPECIFIED || policy.SetsOutbound(rest) {
				p.puts = append(p.puts, registry.ItemOf(record.KindMesh, rest))
			}
		}
	}
	for _, r := range old {
		if slices.ContainsFunc(p.puts, func(x registry.Item) bool { return x.Ref == r.Ref }) {
			p.replaced = append(p.replaced, r)
		} else {
			p.deletes = append(p.deletes, r)
		}
	}
	return p, nil
}

func (s *state) addPuts(p *plan, x *item, taken map[string]bool) error {
	resources, err := translate(x, s.ns)
	if err != nil {
		return err
	}
	if m := resources[0].GetMesh(); m != nil {
		if x.Description != "" || len(x.Meta)+len(x.entryMeta) > 0 {
			return unsupported("* => * is the default action of a mesh policy, which has no Description or Meta; remove them")
		}
		if s.policy != nil {
			m, p.replaced = s.policyWith(m.GetDefaultAction()), append(p.replaced, s.storedPolicy())
		}
		p.puts = append(p.puts, registry.ItemOf(record.KindMesh, m))
		return nil
	}
	for n, r := range resources {
		m := r.GetIntention()
		if n < len(x.records) {
			m.Name = x.records[n].Message.GetName()
		}
		for k := len(resources); n >= len(x.records) && taken[m.GetName()]; k++ {
			m.Name = recordName(m.GetSource(), m.GetDestination(), k)
		}
		taken[m.GetName()], p.puts = true, append(p.puts, registry.ItemOf(record.KindIntention, m))
	}
	return nil
}

// policyWith returns the namespace's mesh policy with another default action.
func (s *state) policyWith(action pb.IntentionAction) *pb.MeshPolicy {
	m := proto.CloneOf(s.policy.Policy.(*pb.MeshPolicy))
	if m.DefaultAction = action; action == 0 {
		m.Locked = slices.DeleteFunc(m.Locked, func(field string) bool { return field == "default_action" })
	}
	return m
}

func (s *state) storedPolicy() stored {
	return stored{s.ref(record.KindMesh, s.policy.Policy.GetName()), s.policy.ModifyRevision, s.policy.Origin, false}
}

// checkResult checks the new intentions against the ones that they replace and the ones that remain.
func (s *state) checkResult(c change) error {
	after := append(slices.DeleteFunc(slices.Clone(s.items), func(x *item) bool { return slices.Contains(c.remove, x) }), c.put...)
	for _, x := range c.put {
		for _, r := range x.records {
			f, _ := policy.ConsulFieldsOf(r.Message) // without them, there are no names to compare
			if collides(f.SourceName, x.SourceName) || collides(f.DestinationName, x.DestinationName) {
				return endpoint.Errorf(http.StatusConflict, "%s => %s has the same native names as the intention %q, which was written with other names: delete that one first",
					x.SourceName, x.DestinationName, r.Message.GetName())
			}
		}
		for _, other := range after {
			if err := CheckTogether(x.Intention, other.Intention); err != nil {
				return err
			}
			if err := CheckTogether(other.Intention, x.Intention); err != nil {
				return err
			}
		}
	}
	return nil
}

// collides reports whether two names are different spellings of a native name, and neither is that name.
func collides(written, name string) bool {
	native := nativeName(name)
	return written != "" && nativeName(written) == native && !strings.EqualFold(written, name) &&
		!strings.EqualFold(written, native) && !strings.EqualFold(name, native)
}

// authorize requires the permissions of the native writes.
func (p *plan) authorize(c *core.Caller, v *registry.View) error {
	for _, x := range p.puts {
		if err := core.MayWrite(c, v, x); err != nil {
			return err
		}
	}
	for _, r := range p.deletes {
		if err := c.Decide(core.About(access.VerbDelete, r.Ref)); err != nil {
			return err
		}
	}
	return nil
}

// checkDefault rejects a default action that another mesh policy would override or that would overwrite one.
func (p *plan) checkDefault(v *registry.View) error {
	if len(p.puts) == 0 || p.puts[0].Kind != record.KindMesh {
		return nil
	}
	x := p.puts[0]
	if len(p.replaced) == 0 && v.WrittenAt(x.Ref) != 0 {
		return endpoint.Errorf(http.StatusConflict, "The mesh policy %q exists and is not for the namespace: give it another name", x.Name)
	}
	next, _, err := v.With([]*pb.Resource{x.Resource()})
	if err != nil {
		return err
	}
	want := x.Resource().GetMesh().GetDefaultAction()
	if got := next.MeshSettings(p.ns.Service(wildcard)); want != 0 && got.DefaultAction != want {
		return endpoint.Errorf(http.StatusConflict, "* => * would have no effect: another mesh policy of the tenant locks or overrides default_action")
	}
	return nil
}

// touchSibling adds an unchanged record of the destination to a plan that only deletes, because the index
// of a config entry is that of its latest record.
func (p *plan) touchSibling(s *state, c change, caller *core.Caller) {
	if len(p.puts) > 0 || len(c.remove) != 1 {
		return
	}
	for _, x := range s.to(c.remove[0].DestinationName) {
		if x == c.remove[0] || len(x.records) == 0 {
			continue
		}
		r := x.records[0]
		put := registry.ItemOf(record.KindIntention, proto.CloneOf(r.Message))
		writable := (r.Origin == nil) == (p.group == nil) && caller.Principal.Allows(core.About(access.VerbPut, put.Ref))
		if writable && policy.NormalizeIntention(proto.CloneOf(r.Message)) == nil {
			p.puts, p.replaced = append(p.puts, put), append(p.replaced, stored{Ref: put.Ref, revision: r.ModifyRevision, origin: r.Origin})
			return
		}
	}
}
