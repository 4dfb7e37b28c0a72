package core

import (
	"slices"

	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// CheckAllNamespaces rejects a request that names a namespace and also asks for all of them.
func CheckAllNamespaces(all bool, namespace string) error {
	if all && namespace != "" {
		return fault.Field("all_namespaces", "cannot be combined with namespace").WithHint("remove one of them")
	}
	return nil
}

// namespaceNames holds the names of the namespaces that a watch on a whole tenant covers, by the
// numeric IDs of the tenant and the namespace. A watch can be behind the view, so it keeps the name
// of a deleted namespace until it has passed the deletion.
type namespaceNames struct {
	byID map[[2]uint32]string
	// system is the revision of the system shard that byID reflects. obsolete is set while byID may
	// contain deleted namespaces.
	system   uint64
	obsolete bool
}

// learn adds the namespaces of a tenant that exist in a view.
func (n *namespaceNames) learn(v *registry.View, tenant string) {
	if v.At().System == n.system {
		return
	}
	n.system, n.obsolete = v.At().System, true
	n.add(v, tenant)
}

func (n *namespaceNames) add(v *registry.View, tenant string) {
	if t, ok := v.Tenant(tenant); ok {
		for ns := range v.Namespaces(tenant) {
			n.byID[[2]uint32{t.GetId(), ns.GetId()}] = ns.GetName()
		}
	}
}

// learnCreated adds the namespaces that a commit creates, which the view may have deleted since.
func (n *namespaceNames) learnCreated(commit *record.Commit, tenant uint32) {
	for i := range commit.Events {
		e := &commit.Events[i]
		if k := &e.Record.Key; k.Kind == record.KindNamespace && k.Tenant == tenant && e.Type == record.EventPut {
			id := uint32(e.Record.Attributes.Flags) // where the state machine stores the numeric ID
			n.byID[[2]uint32{tenant, id}], n.obsolete = k.Name, true
		}
	}
}

// forget removes the deleted namespaces if the watch has delivered everything that a view shows.
func (n *namespaceNames) forget(v *registry.View, tenant string, at record.Positions) {
	if n.obsolete && at.Covers(v.At()) {
		clear(n.byID)
		n.add(v, tenant)
		n.obsolete = false
	}
}

// namespaceOf returns the namespace of a record that a watch selects.
func (f *eventFilter) namespaceOf(rec *record.Record) (registry.NamespaceKey, error) {
	if f.all == nil {
		return f.ns, nil
	}
	name, ok := f.all.byID[[2]uint32{rec.Key.Tenant, rec.Key.Namespace}]
	if !ok {
		return f.ns, fault.New(fault.Compacted, "revision %d changed a namespace that has since been deleted", rec.ModifyRevision).
			WithHint("read the current state, then watch from the next revision")
	}
	return registry.NamespaceKey{Tenant: f.ns.Tenant, Namespace: name}, nil
}

// progress returns the position of each other region whose records a watch can return. Within a
// tenant, namespaces differ only in whether they add a region's channels of placed records.
func (w *Watches) progress(f *eventFilter) (all []federation.Progress, at record.Positions, err error) {
	watched := federation.Watched{Tenant: f.tenant, Namespace: f.namespace, Kind: f.kind, Prefix: f.prefix}
	if f.all == nil {
		return w.cfg.Sources.Progress(watched)
	}
	for ns := range w.cfg.Views.View().Namespaces(f.ns.Tenant) {
		var some []federation.Progress
		watched.Namespace = ns.GetId()
		if some, at, err = w.cfg.Sources.Progress(watched); err != nil {
			return nil, at, err
		}
		for _, p := range some {
			switch i := slices.IndexFunc(all, func(other federation.Progress) bool { return other.Region == p.Region }); {
			case i < 0:
				all = append(all, p)
			case len(p.Channels) > len(all[i].Channels):
				all[i] = p
			}
		}
	}
	return all, at, nil
}
