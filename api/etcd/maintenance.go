package etcd

import (
	"context"
	"log/slog"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"supercluster/api/core"
	"supercluster/api/rpc"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// Version is the release of etcd whose API is served. Clients enable features by it.
const Version = "3.7.0"

type maintenanceService struct {
	etcdserverpb.UnimplementedMaintenanceServer
	api *API
}

func (api *API) maintenanceService() rpc.Service {
	read := func(name string, verb access.Verb, kind access.Thing) rpc.Method {
		return rpc.Row(name, verb, kind, core.ClassRead, rpc.Small, slog.LevelDebug)
	}
	admin := func(name string, kind access.Thing) rpc.Method {
		return rpc.Row(name, access.VerbAdmin, kind, core.ClassWrite, rpc.Small, slog.LevelInfo)
	}
	return rpc.Service{Desc: &etcdserverpb.Maintenance_ServiceDesc, Impl: maintenanceService{api: api}, Methods: []rpc.Method{
		read("Status", access.VerbGet, access.KindSelf),
		read("Alarm", access.VerbGet, access.KindSelf),
		read("Hash", access.VerbList, record.KindKV),
		read("HashKV", access.VerbList, record.KindKV),
		rpc.Row("Snapshot", access.VerbAdmin, record.KindKV, core.ClassOpen, rpc.Small, slog.LevelInfo),
		admin("Defragment", record.KindKV),
		admin("MoveLeader", access.KindCluster),
		admin("Downgrade", access.KindCluster),
	}}
}

func (s maintenanceService) Status(context.Context, *etcdserverpb.StatusRequest) (*etcdserverpb.StatusResponse, error) {
	_, leader, term := s.api.cfg.Region.Leadership()
	applied := s.api.cfg.Region.Status().Applied
	return &etcdserverpb.StatusResponse{
		Header: s.api.latest(), Version: Version, Leader: leader, RaftTerm: term, RaftIndex: applied, RaftAppliedIndex: applied,
		DbSize: 4096, DbSizeInUse: 4096,
	}, nil
}
