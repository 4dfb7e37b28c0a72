package federation

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// SharedWith reports whether a peer is a member with which this region shares a tenant. It is false
// for a nil Federation.
func (f *Federation) SharedWith(region [16]byte, tenant uint32) bool {
	return f != nil && f.members.SharedWith(region, tenant)
}

// SharedNamespaces returns the federated namespaces of a tenant if SharedWith is true, or else nil.
func (f *Federation) SharedNamespaces(region [16]byte, tenant uint32) []string {
	if !f.SharedWith(region, tenant) {
		return nil
	}
	return f.members.FederatedNamespaces(tenant)
}

// InviteMember shares tenants, and creates an invitation for one more region.
func (a Admin) InviteMember(ctx context.Context, req *pb.InviteMemberRequest, w record.Writer) (*pb.InviteMemberResponse, error) {
	return a.f.members.Invite(ctx, req, w)
}

// JoinFederation makes this region a member. Only the leader can get the members' confirmations.
func (a Admin) JoinFederation(ctx context.Context, req *pb.JoinFederationRequest, w record.Writer) (*pb.JoinFederationResponse, error) {
	return a.f.members.Join(ctx, req, w)
}
