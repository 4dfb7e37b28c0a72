package kv

import (
	"log/slog"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// Services returns the services, with the row that is checked before each request is decoded.
func (p Parts) Services() []rpc.Service {
	return []rpc.Service{
		{
			Desc: &pb.KVService_ServiceDesc,
			Impl: &KeyService{Parts: p},
			HTTP: rpc.Gateway(pb.RegisterKVServiceHandlerClient, pb.NewKVServiceClient),
			Methods: []rpc.Method{
				rpc.Row("GetKey", access.VerbGet, record.KindKV, core.ClassRead, rpc.Keys, slog.LevelDebug),
				rpc.Row("ListKeys", access.VerbList, record.KindKV, core.ClassRead, rpc.Batch, slog.LevelDebug),
				rpc.Row("PutKey", access.VerbPut, record.KindKV, core.ClassWrite, rpc.Keys, slog.LevelDebug),
				rpc.Row("DeleteKeys", access.VerbDelete, record.KindKV, core.ClassWrite, rpc.Keys, slog.LevelDebug),
				rpc.Row("TxnKeys", access.VerbPut, record.KindKV, core.ClassWrite, rpc.Keys, slog.LevelDebug).Or(access.VerbDelete).AlsoOn(access.VerbGet, record.KindKV),
				rpc.Row("WatchKeys", access.VerbWatch, record.KindKV, core.ClassOpen, rpc.Medium, slog.LevelDebug),
				rpc.Row("CompactKeys", access.VerbAdmin, record.KindKV, core.ClassWrite, rpc.Small, slog.LevelInfo),
				rpc.Row("AdvanceRevision", access.VerbAdmin, access.KindCluster, core.ClassWrite, rpc.Small, slog.LevelInfo),
			},
		},
		{
			Desc: &pb.LeaseService_ServiceDesc,
			Impl: &LeaseService{Parts: p},
			HTTP: rpc.Gateway(pb.RegisterLeaseServiceHandlerClient, pb.NewLeaseServiceClient),
			Methods: []rpc.Method{
				rpc.Row("GrantLease", access.VerbCreate, access.KindLease, core.ClassWrite, rpc.Small, slog.LevelDebug),
				rpc.Row("RevokeLease", access.VerbDelete, access.KindLease, core.ClassWrite, rpc.Small, slog.LevelDebug),
				rpc.Row("KeepAliveLeases", access.VerbHeartbeat, access.KindLease, core.ClassRead, rpc.Medium, slog.LevelDebug),
				rpc.Row("GetLease", access.VerbGet, access.KindLease, core.ClassRead, rpc.Small, slog.LevelDebug),
				rpc.Row("ListLeases", access.VerbList, access.KindLease, core.ClassRead, rpc.Small, slog.LevelDebug),
			},
		},
		{
			Desc: &pb.LockService_ServiceDesc,
			Impl: &LockService{Parts: p},
			HTTP: rpc.Gateway(pb.RegisterLockServiceHandlerClient, pb.NewLockServiceClient),
			Methods: []rpc.Method{
				rpc.Row("AcquireLock", access.VerbPut, record.KindKV, core.ClassWrite, rpc.Small, slog.LevelDebug),
				rpc.Row("ReleaseLock", access.VerbDelete, record.KindKV, core.ClassWrite, rpc.Small, slog.LevelDebug),
				rpc.Row("GetLock", access.VerbList, record.KindKV, core.ClassRead, rpc.Small, slog.LevelDebug),
				rpc.Row("ListLocks", access.VerbList, record.KindKV, core.ClassRead, rpc.Small, slog.LevelDebug),
				rpc.Row("WatchLock", access.VerbList, record.KindKV, core.ClassOpen, rpc.Small, slog.LevelDebug),
			},
		},
	}
}
