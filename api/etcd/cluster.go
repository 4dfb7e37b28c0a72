package etcd

import (
	"context"
	"log/slog"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"supercluster/api/core"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/roster"
	"supercluster/registry/access"
)

// clusterService shows the nodes of the region, or the replicas of the group, as etcd members.
// The ID of a member is its replica ID.
type clusterService struct {
	etcdserverpb.UnsafeClusterServer
	api *API
}

func (api *API) clusterService() rpc.Service {
	change := func(name string) rpc.Method {
		return rpc.Row(name, access.VerbAdmin, access.KindCluster, core.ClassWrite, rpc.Small, slog.LevelInfo)
	}
	return rpc.Service{Desc: &etcdserverpb.Cluster_ServiceDesc, Impl: clusterService{api: api}, Methods: []rpc.Method{
		rpc.Row("MemberList", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Small, slog.LevelDebug),
		change("MemberAdd"), change("MemberRemove"), change("MemberUpdate"), change("MemberPromote"),
	}}
}

// seesRegion reports whether the caller may see the state of the whole region.
func seesRegion(ctx context.Context) bool {
	return core.CallFrom(ctx).Principal.RegionWide(access.VerbGet, access.KindCluster)
}

func (s clusterService) MemberList(ctx context.Context, req *etcdserverpb.MemberListRequest) (*etcdserverpb.MemberListResponse, error) {
	space := s.api.space(ctx)
	cluster, err := s.api.storeOf(space)
	if err == nil && req.GetLinearizable() {
		err = cluster.linearize(ctx)
	}
	if err != nil {
		return nil, err
	}
	v := s.api.cfg.Views.View()
	if keys, err := space.Store(); err == nil && space.InGroup() {
		v = keys.Core().Reads.Current()
	}
	urls := map[uint64]string{}
	for _, n := range v.Nodes() {
		urls[n.GetReplica()] = n.GetEtcdAddress()
	}
	resp := &etcdserverpb.MemberListResponse{Header: cluster.header(0)}
	for _, n := range cluster.Nodes() {
		m := &etcdserverpb.Member{ID: n.Replica, Name: n.Name, IsLearner: n.Role != roster.Voter}
		if url := urls[n.Replica]; url != "" {
			m.ClientURLs = []string{url}
		}
		if n.Raft != "" && !space.InGroup() && seesRegion(ctx) {
			m.PeerURLs = []string{"raft://" + n.Raft}
		}
		resp.Members = append(resp.Members, m)
	}
	return resp, nil
}

// useInstead rejects a change of the members. A node joins with a token and an identity, for which etcd's
// messages have no fields.
func useInstead(command string) error {
	return fault.New(fault.Unsupported, "the etcd API cannot change the members of a SuperCluster region: %s", command)
}

func (clusterService) MemberAdd(context.Context, *etcdserverpb.MemberAddRequest) (*etcdserverpb.MemberAddResponse, error) {
	return nil, useInstead("use `supercluster members add`")
}

func (clusterService) MemberRemove(context.Context, *etcdserverpb.MemberRemoveRequest) (*etcdserverpb.MemberRemoveResponse, error) {
	return nil, useInstead("use `supercluster members remove`")
}

func (clusterService) MemberUpdate(context.Context, *etcdserverpb.MemberUpdateRequest) (*etcdserverpb.MemberUpdateResponse, error) {
	return nil, useInstead("use `supercluster members replace`")
}

func (clusterService) MemberPromote(context.Context, *etcdserverpb.MemberPromoteRequest) (*etcdserverpb.MemberPromoteResponse, error) {
	return nil, useInstead("use `supercluster members promote`")
}
