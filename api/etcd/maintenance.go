package etcd

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"log/slog"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"supercluster/api/core"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/regioninfo"
	"supercluster/region/roster"
	"supercluster/registry/access"
)

// Version is the release of etcd whose API is served. Clients enable features by it.
const Version = "3.7.0"

const (
	// emptySize is the size of an empty namespace. It is not 0, because etcdctl divides by it.
	emptySize = 4096
	// maxHashes is the number of hashes that a node computes at a time. Further ones wait.
	maxHashes = 2
)

// maintenanceService applies etcd's maintenance calls to the caller's namespace.
type maintenanceService struct {
	etcdserverpb.UnsafeMaintenanceServer
	api       *API
	hashes    chan struct{}
	snapshots *snapshotSlots
}

func (api *API) maintenanceService() rpc.Service {
	row := func(name string, verb access.Verb, kind access.Thing, class core.Class) rpc.Method {
		return rpc.Row(name, verb, kind, class, rpc.Small, slog.LevelDebug)
	}
	return rpc.Service{
		Desc: &etcdserverpb.Maintenance_ServiceDesc,
		Impl: maintenanceService{api: api, hashes: make(chan struct{}, maxHashes), snapshots: &snapshotSlots{}},
		Methods: []rpc.Method{
			row("Status", access.VerbGet, access.KindSelf, core.ClassRead),
			row("Alarm", access.VerbGet, access.KindSelf, core.ClassRead),
			row("Hash", access.VerbAdmin, record.KindKV, core.ClassOpen),
			row("HashKV", access.VerbAdmin, record.KindKV, core.ClassOpen),
			row("Snapshot", access.VerbAdmin, record.KindKV, core.ClassOpen),
			row("Defragment", access.VerbAdmin, record.KindKV, core.ClassWrite),
			row("MoveLeader", access.VerbAdmin, access.KindCluster, core.ClassWrite),
			row("Downgrade", access.VerbAdmin, access.KindCluster, core.ClassWrite),
		},
	}
}

func (s maintenanceService) Status(ctx context.Context, _ *etcdserverpb.StatusRequest) (*etcdserverpb.StatusResponse, error) {
	cluster, err := s.api.storeOf(s.api.space(ctx))
	if err != nil {
		return nil, err
	}
	size, quota, err := s.api.size(ctx)
	if err != nil {
		return nil, err
	}
	self, leader, term := cluster.Leadership()
	applied := cluster.recentStatus().Applied
	resp := &etcdserverpb.StatusResponse{
		Header: cluster.latest(), Version: Version, StorageVersion: Version, Leader: leader, IsLearner: cluster.isLearner(self),
		RaftTerm: term, RaftIndex: applied, RaftAppliedIndex: applied,
		DbSize: int64(size), DbSizeInUse: int64(size), DbSizeQuota: int64(quota), DowngradeInfo: &etcdserverpb.DowngradeInfo{},
	}
	if leader == 0 {
		resp.Errors = append(resp.Errors, rpctypes.ErrNoLeader.Error())
	}
	alarms, reason := s.api.alarms(ctx, cluster)
	for _, alarm := range alarms {
		resp.Errors = append(resp.Errors, alarm.String())
	}
	if reason != "" {
		resp.Errors = append(resp.Errors, reason)
	}
	return resp, nil
}

// isLearner reports whether a member has no vote.
func (s *store) isLearner(id uint64) bool {
	n, ok := s.member(id)
	return ok && n.Role != roster.Voter
}

func (s *store) member(id uint64) (regioninfo.NodeStatus, bool) {
	nodes := s.Nodes()
	if i := slices.IndexFunc(nodes, func(n regioninfo.NodeStatus) bool { return n.Replica == id }); i >= 0 {
		return nodes[i], true
	}
	return regioninfo.NodeStatus{}, false
}

// HashKV hashes the live keys as of a revision. The result does not depend on the history, so nodes agree
// regardless of how far each has purged it.
func (s maintenanceService) HashKV(ctx context.Context, req *etcdserverpb.HashKVRequest) (*etcdserverpb.HashKVResponse, error) {
	space := s.api.space(ctx)
	if err := space.AllowExport(); err != nil {
		return nil, err
	}
	select {
	case s.hashes <- struct{}{}:
		defer func() { <-s.hashes }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	export, err := space.Export(ctx, true)
	if err != nil {
		return nil, err
	}
	defer export.Close()
	resp := &etcdserverpb.HashKVResponse{Header: s.api.header(ctx, export.Revision()), HashRevision: req.GetRevision(), CompactRevision: -1}
	if resp.GetHashRevision() <= 0 {
		resp.HashRevision = int64(export.Revision())
	}
	if floor, err := export.Floor(); err != nil {
		return nil, err
	} else if floor > 0 {
		resp.CompactRevision = int64(floor)
	}
	table, head := crc32.MakeTable(crc32.Castagnoli), []byte(nil)
	return resp, export.EachKey(ctx, uint64(resp.GetHashRevision()), func(rec *record.Record) error {
		head = head[:0]
		for _, n := range [...]uint64{rec.CreateRevision, rec.ModifyRevision, rec.Version, rec.Lease, uint64(len(rec.Key.Name)), uint64(len(rec.Value))} {
			head = binary.BigEndian.AppendUint64(head, n)
		}
		head = append(head, rec.Key.Name...)
		resp.Hash = crc32.Update(crc32.Update(resp.GetHash(), table, head), table, rec.Value)
		return nil
	})
}

func (s maintenanceService) Hash(ctx context.Context, _ *etcdserverpb.HashRequest) (*etcdserverpb.HashResponse, error) {
	resp, err := s.HashKV(ctx, &etcdserverpb.HashKVRequest{})
	return &etcdserverpb.HashResponse{Header: resp.GetHeader(), Hash: resp.GetHash()}, err
}

// Defragment has nothing to do, because the store reclaims space continuously.
func (s maintenanceService) Defragment(ctx context.Context, _ *etcdserverpb.DefragmentRequest) (*etcdserverpb.DefragmentResponse, error) {
	return &etcdserverpb.DefragmentResponse{}, s.api.space(ctx).AllowAdmin()
}

// administersRegion returns an error unless the caller may change what all tenants share.
func administersRegion(ctx context.Context) error {
	return core.CallFrom(ctx).Decide(access.Request{Verb: access.VerbAdmin, Kind: access.KindCluster, Name: "members"})
}

func (s maintenanceService) MoveLeader(ctx context.Context, req *etcdserverpb.MoveLeaderRequest) (*etcdserverpb.MoveLeaderResponse, error) {
	if err := administersRegion(ctx); err != nil {
		return nil, err
	}
	if s.api.space(ctx).InGroup() {
		return nil, fault.New(fault.Unsupported, "a group stores the namespace: choose its leader with `supercluster namespace move`")
	}
	switch self, leader, _ := s.api.cfg.Region.Leadership(); {
	case self != leader:
		return nil, Reject(fault.Conflict, rpctypes.ErrGRPCNotLeader)
	case req.GetTargetID() == self:
		return &etcdserverpb.MoveLeaderResponse{}, nil
	}
	badTarget := Reject(fault.Conflict, rpctypes.ErrGRPCBadLeaderTransferee)
	target, ok := s.api.own.member(req.GetTargetID())
	if !ok {
		return nil, badTarget
	}
	tried, err := s.api.cfg.Region.TransferLeadership(ctx, []string{target.Name})
	if err == nil && !tried {
		return nil, badTarget
	}
	if _, leader, _ := s.api.cfg.Region.Leadership(); leader != target.Replica {
		return nil, fault.Wrap(fault.Conflict, err, "node %s has not become the leader", target.Name)
	}
	return &etcdserverpb.MoveLeaderResponse{}, nil
}

func (maintenanceService) Downgrade(context.Context, *etcdserverpb.DowngradeRequest) (*etcdserverpb.DowngradeResponse, error) {
	return nil, fault.New(fault.Unsupported, "the etcd API cannot downgrade a SuperCluster region: see docs/operations/upgrade.md")
}
