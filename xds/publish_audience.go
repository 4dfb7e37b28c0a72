package xds

import (
	"slices"

	"supercluster/xds/resources"
)

// audience is the resources that a client may see. release must be called when it disconnects.
type audience struct {
	tenant    *tenantResources
	wildcards [resources.Types]*wildcardSet
	// own has what a sidecar gets in addition, for its instance and its upstreams. Sets may be nil.
	own     [resources.Types]*wildcardSet
	working *workingSet // nil for a client that cannot load on demand
	hosts   *resources.HostWriter
	gateway *gateway // nil for a client that is none
	variant *variant // nil for a client with stable versions only
	release func()

	outbound    *outboundGroup // nil unless the client is a transparent sidecar
	targets     *targetHolder  // nil unless the client has sidecarNames
	meshGateway *meshGateway   // nil for a client that is none
}

// base returns the set that a wildcard subscription covers apart from own: that of the group, or a working set.
func (a *audience) base(t resources.Type) *wildcardSet {
	if a.working != nil {
		return a.working.sets[t]
	}
	return a.wildcards[t]
}

// covers reports whether a wildcard subscription includes an entry.
func (a *audience) covers(t resources.Type, e *entry) bool {
	return a.base(t).has(e) || a.own[t] != nil && a.own[t].has(e)
}

// covered returns the entries of a wildcard subscription. The caller must not change the result.
func (a *audience) covered(t resources.Type) []*entry {
	all := slices.Clip(a.base(t).members)
	if a.own[t] != nil {
		for _, e := range a.own[t].members {
			if !a.base(t).has(e) {
				all = append(all, e)
			}
		}
	}
	return all
}

// follow makes the publisher mark the changes of a wildcard in a subscription.
func (a *audience) follow(sub *subscription) {
	a.base(sub.typ).subscribers[sub] = struct{}{}
	if own := a.own[sub.typ]; own != nil {
		own.subscribers[sub] = struct{}{}
	}
}

func (a *audience) unfollow(sub *subscription) {
	delete(a.base(sub.typ).subscribers, sub)
	if own := a.own[sub.typ]; own != nil {
		delete(own.subscribers, sub)
	}
}
