package core

import (
	"supercluster/federation"
	"supercluster/registry"
)

// This file decides which namespaces are stored by a group, whose replicas run in several regions.

// Current returns the view that this node has now.
func (r *Reads) Current() *registry.View { return r.cfg.Views.View() }

// InGroup reports whether the keys of a namespace are not in this region's store: it holds the namespace, or the home
// is a group. It reads no store.
func (r *Reads) InGroup(in registry.NamespaceKey) bool {
	v := r.Current()
	if v.Hold(in) != 0 {
		return true
	}
	if r.cfg.Homes == nil || !v.PeersWithGroup() {
		return false
	}
	tenant, namespace, ok := v.NamespaceIDs(in.Tenant, in.Namespace)
	return ok && isGroup(v, r.cfg.Homes.Home(tenant, namespace, ""))
}

// HomeIsGroup reports whether the store of this node has a group as the home of a namespace.
func (r *Reads) HomeIsGroup(tenant, namespace uint32) (bool, error) {
	v := r.Current()
	if r.cfg.Homes == nil || !v.PeersWithGroup() {
		return false, nil
	}
	home, err := r.cfg.Homes.FreshHome(tenant, namespace, "")
	return err == nil && isGroup(v, home), err
}

// isGroup reports whether a home is another region, and a group.
func isGroup(v *registry.View, home federation.Home) bool {
	if home.Here {
		return false
	}
	for r := range v.Regions() {
		if r.ID == home.Region {
			return r.Region.GetGroup() != nil
		}
	}
	return false
}

// lockedElsewhere reports whether a transaction checks a lock that is not stored in the home of its entries. A group
// stores both.
func (f *Forwards) lockedElsewhere(p *placed, home federation.Home) bool {
	return p.fenced() && !isGroup(f.cfg.Views.View(), home)
}
