// Package applyset serves ApplySetService, which records the members of the sets of `apply --set`.
// A resource is in at most one set, and only a caller who may delete it can change its membership.
// The package never changes the resources themselves. A Service is safe for concurrent use.
package applyset

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
)

const pageSize = 1000

// Service implements ApplySetService.
type Service struct {
	pb.UnimplementedApplySetServiceServer
	Core   *core.Core
	Region core.Region
	Views  core.Views
}

// Describe returns the service with its routes and authorization rows.
func (s *Service) Describe() rpc.Service {
	return rpc.Service{
		Desc: &pb.ApplySetService_ServiceDesc, Impl: s,
		HTTP: rpc.Gateway(pb.RegisterApplySetServiceHandlerClient, pb.NewApplySetServiceClient),
		Methods: []rpc.Method{
			rpc.Row("StartApplySet", access.VerbDelete, nil, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("UpdateApplySet", access.VerbDelete, nil, core.ClassWrite, rpc.OneValue, slog.LevelDebug),
			rpc.Row("ListApplySet", access.VerbGet, nil, core.ClassRead, rpc.Small, slog.LevelDebug).Or(access.VerbDelete),
			rpc.Row("GetApplySet", access.VerbGet, nil, core.ClassRead, rpc.Small, slog.LevelDebug).Or(access.VerbDelete),
		},
	}
}

// StartApplySet begins a run.
func (s *Service) StartApplySet(ctx context.Context, req *pb.StartApplySetRequest) (*pb.StartApplySetResponse, error) {
	run := rand.Text()
	for more := true; more; {
		err := s.change(ctx, req.GetSet(), "", func(set *openSet, txn *record.Txn) (err error) {
			if err := set.mayRun(ctx); err != nil {
				return err
			}
			if more, err = set.adopt(ctx, txn); err != nil {
				return err
			}
			set.Run = run
			return put(txn, set.key, set.storedSet)
		})
		if err != nil {
			return nil, err
		}
	}
	return &pb.StartApplySetResponse{Run: run}, nil
}

// UpdateApplySet changes the members of a set.
func (s *Service) UpdateApplySet(ctx context.Context, req *pb.UpdateApplySetRequest) (*pb.UpdateApplySetResponse, error) {
	if req.GetAction() == pb.ApplySetAction_APPLY_SET_ACTION_UNSPECIFIED {
		return nil, fault.Field("action", "is required")
	}
	refs, err := refsOf(req.GetMembers())
	if err != nil {
		return nil, err
	}
	resp := &pb.UpdateApplySetResponse{}
	err = s.change(ctx, req.GetSet(), req.GetRun(), func(set *openSet, txn *record.Txn) (err error) {
		resp.Warnings, err = set.update(ctx, txn, req.GetAction(), refs)
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// GetApplySet verifies a run, and reports on a member.
func (s *Service) GetApplySet(ctx context.Context, req *pb.GetApplySetRequest) (*pb.GetApplySetResponse, error) {
	set, err := s.open(ctx, access.VerbGet, req.GetSet(), req.GetRun())
	if err != nil {
		return nil, err
	}
	if req.GetMember() == nil {
		return &pb.GetApplySetResponse{}, nil
	}
	ref, err := refOf(req.GetMember())
	if err != nil {
		return nil, err
	}
	c := core.CallFrom(ctx).Caller
	if err := c.Decide(toSee(c, ref)); err != nil {
		return nil, err
	}
	m, err := set.member(ctx, ref)
	if err != nil {
		return nil, err
	}
	if m.Set != set.id {
		return &pb.GetApplySetResponse{Exists: m.exists}, nil
	}
	return &pb.GetApplySetResponse{Member: true, Exists: m.exists, Confirmed: m.Confirmed, Original: m.created != 0 && m.Created == m.created}, nil
}

// ListApplySet lists the members of a set. A partial list could make a client delete a policy without
// its route, so a member that the caller may not see fails the call.
func (s *Service) ListApplySet(ctx context.Context, req *pb.ListApplySetRequest) (*pb.ListApplySetResponse, error) {
	set, err := s.open(ctx, access.VerbGet, req.GetSet(), "")
	if err != nil {
		return nil, err
	}
	if err := set.requireHealed(); err != nil {
		return nil, err
	}
	first, after, err := parsePageToken(req.GetPageToken())
	if err != nil {
		return nil, err
	}
	c, resp := core.CallFrom(ctx).Caller, &pb.ListApplySetResponse{}
	add := func(e entry) error {
		if !c.Principal.Allows(toSee(c, e.ref())) {
			return set.denied(&c.Principal, "read")
		}
		resp.Members = append(resp.Members, &pb.ApplySetMember{Kind: e.Kind.Name(), Tenant: e.Tenant, Namespace: e.Namespace, Name: e.Name})
		return nil
	}
	for i := first; i < len(set.Tenants); i, after = i+1, "" {
		for e, err := range set.entries(ctx, set.Tenants[i], after) {
			if err != nil {
				return nil, err
			}
			if err := add(e); err != nil {
				return nil, err
			}
			if len(resp.Members) == pageSize {
				resp.NextPageToken = fmt.Sprintf("%d.%s", i, digest(e.ref()))
				return resp, nil
			}
		}
	}
	returned, err := set.returned(ctx) // a dry run has not stored their entries
	if err != nil {
		return nil, err
	}
	for _, m := range returned {
		if err := add(m.entry); err != nil {
			return nil, err
		}
	}
	return resp, nil
}

// parsePageToken returns an index into the tenants of a set, and the digest of the last member listed.
func parsePageToken(token string) (tenant int, after string, err error) {
	if token == "" {
		return 0, "", nil
	}
	index, after, _ := strings.Cut(token, ".")
	if tenant, err = strconv.Atoi(index); err != nil || tenant < 0 || len(after) != 2*digestBytes {
		return 0, "", fault.Field("page_token", "the token was not issued by this server")
	}
	return tenant, after, nil
}
