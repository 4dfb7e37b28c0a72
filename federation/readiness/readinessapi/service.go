// Package readinessapi serves ReadinessService. A Service is safe for concurrent use.
package readinessapi

import (
	"context"
	"log/slog"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/federation/readiness"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Group describes the group that stores the surviving namespaces.
type Group interface {
	Status() *pb.GroupStatus
	Problems() []*pb.FederationProblem
}

// Service implements ReadinessService.
type Service struct {
	pb.UnimplementedReadinessServiceServer
	Reporter readiness.Reporter
	// Group is nil without federation.
	Group Group
	// AskLeader relays a call to the leader, which has the links to the peers. It returns false if this
	// node has to respond itself.
	AskLeader func(ctx context.Context, c *core.Call, req, resp proto.Message) bool
}

// Describe returns the service with its routes and authorization rows.
func (s *Service) Describe() rpc.Service {
	return rpc.Service{
		Desc: &pb.ReadinessService_ServiceDesc, Impl: s,
		HTTP: rpc.Gateway(pb.RegisterReadinessServiceHandlerClient, pb.NewReadinessServiceClient),
		Methods: []rpc.Method{
			rpc.Row("GetReadiness", access.VerbGet, access.KindFederation, core.ClassRead, rpc.Small, slog.LevelDebug).WithRelay(),
		},
	}
}

// GetReadiness reports on every region. It names only what the caller may list.
func (s *Service) GetReadiness(ctx context.Context, req *pb.GetReadinessRequest) (*pb.GetReadinessResponse, error) {
	c := core.CallFrom(ctx)
	if err := c.Decide(access.Request{Verb: access.VerbGet, Kind: access.KindFederation}); err != nil {
		return nil, err
	}
	if resp := (&pb.GetReadinessResponse{}); s.AskLeader(ctx, c, req, resp) {
		return resp, nil
	}
	regions, err := s.Reporter.Report(ctx, func(ref registry.Ref) bool { return c.Principal.Allows(core.ListOne(ref)) })
	resp := &pb.GetReadinessResponse{Regions: regions}
	if s.Group != nil {
		resp.Group, resp.Problems = s.Group.Status(), s.Group.Problems()
	}
	return resp, err
}
