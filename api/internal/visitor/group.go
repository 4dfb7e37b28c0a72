package visitor

import (
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/failover"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// catchUpTimeout is how long a replica may take to confirm that it can serve. Clients wait longer for the answer.
const catchUpTimeout = time.Second

// GroupState answers failover.NamespaceHeader. It is empty unless this region has the same keys, or secrets, in that namespace
// as the client's.
func (v *Visit) GroupState(ctx context.Context, header string) string {
	tenant, rest, _ := strings.Cut(header, "/")
	namespace, secrets := strings.CutSuffix(rest, failover.SecretsSuffix)
	ns := registry.NamespaceOf(tenant, namespace)
	if !secrets && !v.sharesKeys(ns) || secrets && !v.sharesSecrets(ns) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if v.guard.CatchUp(ctx, ns) != nil || secrets && !v.guard.Decrypts(ctx, ns) {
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

// CheckConsul rejects a request to the Consul API unless it is about the keys or sessions of a shared group.
func (v *Visit) CheckConsul(path string, ns registry.NamespaceKey) error {
	if v.foreign() && (!failover.ConsulInGroup(path) || !v.sharesKeys(ns)) {
		return v.regional("this call")
	}
	return nil
}

// checkSecrets is checkKeys for secrets and certificates. A watch has the revisions of this region.
func (v *Visit) checkSecrets(request any, r failover.Scoped) error {
	if v.Visitor.Secrets = v.sharesSecrets(registry.NamespaceOf(r.GetTenant(), r.GetNamespace())); !v.Visitor.Secrets {
		return v.regional("this call")
	}
	v.grouped = true
	v.adaptSeen(request)
	return nil
}

// checkSubscription decides whether a stream can announce secrets. If only other regions can, the client has to try those.
func (v *Visit) checkSubscription(r *pb.SubscribeRequest, ns registry.NamespaceKey) error {
	if !slices.ContainsFunc(r.GetTargets(), func(t *pb.SubscribeTarget) bool { return t.GetKind() == "secret" }) {
		return nil
	}
	v.Visitor.Secrets = v.sharesSecrets(ns)
	if group, _ := v.groupOf(ns); group != nil && !v.Visitor.Secrets && allowsAny(v.principal, ns, record.KindSecret) {
		return failover.Refuse(v.Visitor.Region, "region %s does not store the secrets of namespace %q", v.guard.Region, ns.Namespace)
	}
	return nil
}

// sharesKeys reports whether a group stores a namespace for the client's region, and has this region as a member. Outside the
// group, it is true only for the region's own clients, which must look elsewhere.
func (v *Visit) sharesKeys(ns registry.NamespaceKey) bool {
	group, self := v.groupOf(ns)
	return (group != nil && (slices.Contains(group.GetMembers(), self) || !v.foreign()) || v.sharesMoved(ns)) &&
		(allowsAny(v.principal, ns, record.KindKV) || allowsAny(v.principal, ns, access.KindLease))
}

// sharesSecrets is sharesKeys for secrets and certificates. A witness counts as outside the group.
func (v *Visit) sharesSecrets(ns registry.NamespaceKey) bool {
	group, self := v.groupOf(ns)
	return (group != nil && (registry.HoldsKeys(group, self) || !v.foreign()) || v.sharesMoved(ns)) &&
		allowsAny(v.principal, ns, record.KindSecret, record.KindCertificate)
}

// sharesMoved reports whether the data of a namespace has left the group, and the client's region rejects it in favor of this one.
// For the region's own clients, it reports whether they must look elsewhere.
func (v *Visit) sharesMoved(ns registry.NamespaceKey) bool {
	if v.foreign() {
		return v.guard.View().HasDataFor(ns, v.Visitor.Region)
	}
	return v.guard.View().MovedTo(ns) != ""
}

// groupOf returns the group that stores a namespace if it does so for the client's region too, and the ID of this region.
func (v *Visit) groupOf(ns registry.NamespaceKey) (_ *pb.Group, self string) {
	if v.guard.GroupOf == nil {
		return nil, ""
	}
	view := v.guard.View()
	tenant, namespace, ok := view.NamespaceIDs(ns.Tenant, ns.Namespace)
	if !ok {
		return nil, ""
	}
	group, ok := v.guard.GroupOf(tenant, namespace)
	if !ok {
		return nil, ""
	}
	if v.foreign() {
		from, known := view.RegionNamed(v.Visitor.Region)
		if v.Visitor.Region == "" || !known {
			return nil, ""
		}
		if !slices.Contains(group.GetMembers(), hex.EncodeToString(from.ID[:])) && !v.sharesTenant(ns.Tenant, tenant, namespace, from.ID) {
			return nil, ""
		}
	}
	here, _ := view.RegionAt(record.ScopeRegion)
	return group, hex.EncodeToString(here.ID[:])
}

// sharesTenant reports whether a region outside the group, such as a former member, has the same namespace. It then has no keys
// or secrets of its own there.
func (v *Visit) sharesTenant(name string, tenant, namespace uint32, region [16]byte) bool {
	if v.guard.Peers == nil {
		return false
	}
	same, err := v.guard.Peers.StandsIn(adoption.Space{Tenant: tenant, Namespace: namespace}, name, region)
	return same && err == nil
}
