package visitor

import (
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"supercluster/internal/global/failover"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// catchUpTimeout is how long a replica may take to confirm that it can serve. Clients wait longer for the answer.
const catchUpTimeout = time.Second

// GroupState answers failover.NamespaceHeader. It is empty unless this region has the same keys in that namespace as the client's.
func (v *Visit) GroupState(ctx context.Context, header string) string {
	tenant, namespace, _ := strings.Cut(header, "/")
	ns := registry.NamespaceOf(tenant, namespace)
	if !v.sharesKeys(ns) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if v.guard.CatchUp(ctx, ns) != nil {
		return failover.Waiting
	}
	return failover.Serving
}

// checkKeys admits a request about keys, leases or locks. Its revisions and page tokens are the group's, and valid in every member.
func (v *Visit) checkKeys(request any) error {
	r, ok := request.(failover.Scoped)
	if !ok || !v.sharesKeys(registry.NamespaceOf(r.GetTenant(), r.GetNamespace())) {
		return v.regional("this call")
	}
	v.adaptSeen(request)
	return nil
}

// sharesKeys reports whether a group stores a namespace, and has this region and the client's as members.
func (v *Visit) sharesKeys(ns registry.NamespaceKey) bool {
	view := v.guard.View()
	tenant, namespace, ok := view.NamespaceIDs(ns.Tenant, ns.Namespace)
	if !ok || v.guard.GroupOf == nil {
		return false
	}
	group, ok := v.guard.GroupOf(tenant, namespace)
	if !ok || !allowsAny(v.principal, ns, record.KindKV) && !allowsAny(v.principal, ns, access.KindLease) {
		return false
	}
	member := func(id [16]byte) bool { return slices.Contains(group.GetMembers(), hex.EncodeToString(id[:])) }
	if v.foreign() {
		if from, known := view.RegionNamed(v.Visitor.Region); v.Visitor.Region == "" || !known || !member(from.ID) {
			return false
		}
	}
	self, _ := view.RegionAt(record.ScopeRegion)
	return member(self.ID)
}
