package group

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/channels"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// checkRoom fails if the group has joined too many tenants to give another one its channels.
func (r *replica) checkRoom(tenant string) error {
	if len(r.federation.Homes().SharedTenants()) <= channels.MaxGroupTenants || r.federation.Admin().OffersTenant(tenant) {
		return nil
	}
	return fault.New(fault.Exhausted, "the group serves %d tenants, which is the limit", channels.MaxGroupTenants)
}

// joined reports whether a group is or was a member of a tenant of this region, or of any if tenant is empty. Any peer can
// describe itself as a group, so only the tenant's members decide whom it trusts.
func (h *Host) joined(group, tenant string) bool {
	return slices.ContainsFunc(h.cfg.Federation.Homes().SharedTenants(), func(share *pb.SharedTenant) bool {
		return (tenant == "" || share.GetName() == tenant) && share.GetMembers()[group] != ""
	})
}

// inOtherGroup reports whether the home of a namespace is another group than that of a replica.
func (r *replica) inOtherGroup(ns registry.NamespaceKey) bool {
	h := r.host
	tenant, namespace, _ := h.cfg.Views.View().NamespaceIDs(ns.Tenant, ns.Namespace)
	doc := h.groupDocument(h.cfg.Federation.Homes().Home(tenant, namespace, "").Region)
	return doc != nil && doc.GetId() != r.doc.GetId()
}

func (h *Host) errNoMember() error {
	return fault.New(fault.NotHome, "region %q is not a member of the group that stores the namespace", h.name(h.self)).
		WithHint("send the request to a member region; `supercluster federation status` there shows the group")
}

// refuseOutside is errNoMember for a request about data. It makes clients try their other servers, as those of a former member must.
func (h *Host) refuseOutside() error {
	self := h.name(h.self)
	return failover.Refuse(self, "region %q is not a member of the group that stores the namespace; send the request to a member", self)
}
