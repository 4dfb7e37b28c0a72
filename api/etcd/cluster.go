package etcd

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"log/slog"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"supercluster/api/core"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/roster"
	"supercluster/registry/access"
)

// clusterService shows the nodes of the region as etcd members. The ID of a member is its replica ID.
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

// clusterID identifies the history of the region. As in etcd, a restore changes it, which tells clients that
// the revision and the Raft term may have gone back.
func (api *API) clusterID() uint64 {
	if id := api.cluster.Load(); id != 0 {
		return id
	}
	history := api.cfg.Region.HistoryID()
	if history == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(history))
	id := binary.BigEndian.Uint64(sum[:]) | 1
	api.cluster.Store(id)
	return id
}

// latest returns the header of a response at this node's revision.
func (api *API) latest() *etcdserverpb.ResponseHeader {
	return api.header(api.cfg.Region.Freshness().Positions.Data)
}

// Latest is the header of a response at this node's revision, for the services of other packages.
func (api *API) Latest() *etcdserverpb.ResponseHeader { return api.latest() }

// seesRegion reports whether the caller may see the state of the whole region.
func seesRegion(ctx context.Context) bool {
	return core.CallFrom(ctx).Principal.RegionWide(access.VerbGet, access.KindCluster)
}

func (s clusterService) MemberList(ctx context.Context, req *etcdserverpb.MemberListRequest) (*etcdserverpb.MemberListResponse, error) {
	if req.GetLinearizable() {
		if err := s.api.linearize(ctx); err != nil {
			return nil, err
		}
	}
	urls := map[uint64]string{}
	for _, n := range s.api.cfg.Views.View().Nodes() {
		urls[n.GetReplica()] = n.GetEtcdAddress()
	}
	resp := &etcdserverpb.MemberListResponse{Header: s.api.header(0)}
	for _, n := range s.api.cfg.Region.Nodes() {
		m := &etcdserverpb.Member{ID: n.Replica, Name: n.Name, IsLearner: n.Role != roster.Voter}
		if url := urls[n.Replica]; url != "" {
			m.ClientURLs = []string{url}
		}
		if n.Raft != "" && seesRegion(ctx) {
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
