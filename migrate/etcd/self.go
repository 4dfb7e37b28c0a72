package etcd

import (
	"context"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func errOwnNamespace() error {
	return fault.New(fault.Invalid, "the source is the namespace that the import would write to").WithHint("--etcd-endpoints must name the etcd to copy from")
}

// sourceIsHere reports whether the source is the etcd API of the destination's region, by comparing
// their members, terms and revisions. It writes nothing.
func (im *importer) sourceIsHere(ctx context.Context) bool {
	cluster, live := im.source.(*Cluster)
	there := &etcdserverpb.MemberListResponse{}
	if !live || cluster.call(ctx, etcdserverpb.Cluster_MemberList_FullMethodName, &etcdserverpb.MemberListRequest{}, there) != nil {
		return false
	}
	status := &pb.GetStatusResponse{}
	if im.d.call(ctx, pb.ClusterService_GetStatus_FullMethodName, &pb.GetStatusRequest{}, status) != nil {
		return false
	}
	at := slices.IndexFunc(there.GetMembers(), func(m *etcdserverpb.Member) bool { return m.GetName() == status.GetNode() })
	otherTerm := status.GetTerm() != 0 && status.GetTerm() != there.GetHeader().GetRaftTerm() // a tenant sees no term
	return at >= 0 && !otherTerm && im.mayBeOwnPeer(ctx, there.GetMembers()[at].GetPeerURLs()) && im.sharesRevision(ctx)
}

// mayBeOwnPeer reports whether the peer URLs of a member can be those of a node here. Both APIs of
// SuperCluster hide them from some callers, whereas etcd always shows an HTTP URL.
func (im *importer) mayBeOwnPeer(ctx context.Context, urls []string) bool {
	if len(urls) == 0 {
		return true
	}
	address, isRaft := strings.CutPrefix(urls[0], "raft://")
	here := &pb.ListMembersResponse{}
	if !isRaft || im.d.call(ctx, pb.ClusterService_ListMembers_FullMethodName, &pb.ListMembersRequest{}, here) != nil {
		return isRaft
	}
	return slices.ContainsFunc(here.GetMembers(), func(m *pb.Member) bool { return m.GetNode().GetRaftAddress() == address })
}

// sharesRevision reports whether the revision of the source lies between two readings of the one here.
func (im *importer) sharesRevision(ctx context.Context) bool {
	there, err := im.source.revision(ctx, im.Prefix)
	if err != nil {
		return false
	}
	_, after, err := im.d.first(ctx, im.Prefix)
	return err == nil && im.report.Revision <= uint64(there) && uint64(there) <= after
}
