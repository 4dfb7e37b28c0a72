package etcd

import (
	"context"
	"errors"

	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	electiongw "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb/gw"

	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
)

var (
	errNotElected  = recipeError(fault.Conflict, "election: not leader")
	errNoneElected = recipeError(fault.NotFound, "election: no leader")
	errNoLeaderKey = recipeError(fault.Invalid, `"leader" field must be provided`)
)

type electionService struct {
	v3electionpb.UnimplementedElectionServer
	api *API
}

func (api *API) electionService() rpc.Service {
	return rpc.Service{
		Desc: &v3electionpb.Election_ServiceDesc, Impl: &electionService{api: api},
		HTTP: rpc.Gateway(electiongw.RegisterElectionHandlerClient, v3electionpb.NewElectionClient),
		Methods: []rpc.Method{
			keyRow("Campaign", access.VerbPut, core.ClassWrite),
			keyRow("Proclaim", access.VerbPut, core.ClassWrite),
			keyRow("Leader", access.VerbList, core.ClassRead),
			keyRow("Observe", access.VerbWatch, core.ClassOpen),
			keyRow("Resign", access.VerbDelete, core.ClassWrite),
		},
	}
}

func (s *electionService) Campaign(ctx context.Context, req *v3electionpb.CampaignRequest) (*v3electionpb.CampaignResponse, error) {
	leader, revision, err := s.api.acquire(ctx, &keyspace.Claim{Name: string(req.GetName()), Lease: uint64(req.GetLease()), Value: req.GetValue()})
	if errors.Is(err, keyspace.ErrLeftQueue) {
		return nil, errNotElected
	}
	if err != nil {
		return nil, err
	}
	return &v3electionpb.CampaignResponse{Header: s.api.header(ctx, revision), Leader: &v3electionpb.LeaderKey{
		Name: req.GetName(), Key: []byte(leader.Key.Name), Rev: int64(leader.CreateRevision), Lease: int64(leader.Lease),
	}}, nil
}

// asLeader runs an operation if the key of a leader still has its create revision.
func (s *electionService) asLeader(ctx context.Context, leader *v3electionpb.LeaderKey, op keyspace.Op) (keyspace.Result, error) {
	if leader == nil {
		return keyspace.Result{}, errNoLeaderKey
	}
	same := keyspace.Compare{Span: spanOf(leader.GetKey(), nil), Target: record.CompareCreateRevision, Operator: record.CompareEqual, Number: leader.GetRev()}
	return s.api.onKey(ctx, leader.GetKey(), &keyspace.Txn{If: []keyspace.Compare{same}, Then: []keyspace.Op{op}})
}

func (s *electionService) Proclaim(ctx context.Context, req *v3electionpb.ProclaimRequest) (*v3electionpb.ProclaimResponse, error) {
	leader := req.GetLeader()
	put := &keyspace.Put{Key: string(leader.GetKey()), Value: req.GetValue(), Lease: uint64(leader.GetLease()), KeepLease: leader.GetLease() == 0}
	result, err := s.asLeader(ctx, leader, keyspace.Op{Put: put})
	if err != nil {
		return nil, err
	}
	if !result.Succeeded {
		return nil, errNotElected
	}
	return &v3electionpb.ProclaimResponse{Header: s.api.header(ctx, result.Revision)}, nil
}

func (s *electionService) Resign(ctx context.Context, req *v3electionpb.ResignRequest) (*v3electionpb.ResignResponse, error) {
	result, err := s.asLeader(ctx, req.GetLeader(), keyspace.Op{Delete: &keyspace.Delete{Span: spanOf(req.GetLeader().GetKey(), nil)}})
	if err != nil {
		return nil, err
	}
	return &v3electionpb.ResignResponse{Header: s.api.header(ctx, result.Revision)}, nil
}

func (s *electionService) Leader(ctx context.Context, req *v3electionpb.LeaderRequest) (*v3electionpb.LeaderResponse, error) {
	if err := s.api.accept(ctx, nil); err != nil {
		return nil, err
	}
	l, err := s.api.space(ctx).Lock(ctx, string(req.GetName()))
	if err != nil {
		return nil, err
	}
	if len(l.Queue) == 0 {
		return nil, errNoneElected
	}
	return &v3electionpb.LeaderResponse{Header: s.api.header(ctx, l.Revision), Kv: keyValue(&l.Queue[0])}, nil
}

func (s *electionService) Observe(req *v3electionpb.LeaderRequest, stream v3electionpb.Election_ObserveServer) error {
	if err := s.api.accept(stream.Context(), nil); err != nil {
		return err
	}
	return s.api.serve(stream, func(ctx context.Context, out *sender) error {
		return s.api.asWatch(ctx, func() error {
			return s.api.space(ctx).Observe(ctx, string(req.GetName()), func(leader *record.Record, revision uint64) error {
				return out.send(&v3electionpb.LeaderResponse{Header: s.api.header(ctx, revision), Kv: keyValue(leader)})
			})
		})
	})
}
