// Package drainapi serves DrainService. It passes calls to the leader, which has the links to the other regions.
// A Service is safe for concurrent use.
package drainapi

import (
	"context"
	"log/slog"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/federation/drain"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Service implements DrainService.
type Service struct {
	pb.UnimplementedDrainServiceServer
	Drains *drain.Controller
	Views  core.Views
	// AskLeader has the leader answer the call, unless this node is the leader.
	AskLeader func(ctx context.Context, c *core.Call, req, resp proto.Message) (asked bool, err error)
}

// Describe returns the service with its routes and authorization rows.
func (s *Service) Describe() rpc.Service {
	return rpc.Service{
		Desc: &pb.DrainService_ServiceDesc, Impl: s,
		HTTP: rpc.Gateway(pb.RegisterDrainServiceHandlerClient, pb.NewDrainServiceClient),
		Methods: []rpc.Method{
			rpc.Row("DrainRegion", access.VerbAdmin, access.KindRegion, core.ClassWrite, rpc.Small, slog.LevelInfo).WithRelay(),
			rpc.Row("ListDrains", access.VerbGet, access.KindFederation, core.ClassRead, rpc.Small, slog.LevelDebug).WithRelay(),
			rpc.Row("GetDrain", access.VerbGet, access.KindFederation, core.ClassRead, rpc.Small, slog.LevelDebug).WithRelay(),
			rpc.Row("GetRegionTraffic", access.VerbGet, access.KindFederation, core.ClassRead, rpc.Small, slog.LevelDebug).WithRelay(),
		},
	}
}

var reading = access.Request{Verb: access.VerbGet, Kind: access.KindFederation}

// onLeader authorizes a call, and has fill complete its response if this node is the leader.
func (s *Service) onLeader(ctx context.Context, needs access.Request, req, resp proto.Message, fill func(drain.Visible) error) error {
	c := core.CallFrom(ctx)
	if err := c.Decide(needs); err != nil {
		return err
	}
	if s.Drains == nil {
		return fault.New(fault.Unsupported, "this server does not support drains")
	}
	if asked, err := s.AskLeader(ctx, c, req, resp); asked || err != nil {
		return err
	}
	return fill(func(k registry.ServiceKey) bool {
		return c.Principal.Allows(core.On(access.VerbGet, access.KindService, k.Tenant, k.Namespace, k.Name))
	})
}

// DrainRegion starts a drain or an undrain.
func (s *Service) DrainRegion(ctx context.Context, req *pb.DrainRegionRequest) (*pb.DrainRegionResponse, error) {
	resp, needs := &pb.DrainRegionResponse{}, access.Request{Verb: access.VerbAdmin, Kind: access.KindRegion, Name: req.GetRegion()}
	return resp, s.onLeader(ctx, needs, req, resp, func(visible drain.Visible) error {
		v := s.Views.View()
		alias, err := core.FindRegion(v, req.GetRegion())
		if err != nil {
			return err
		}
		target, _ := v.RegionAt(alias)
		resp.Report, err = s.Drains.Start(ctx, drain.Request{DrainRegionRequest: req, Target: target, Principal: core.CallFrom(ctx).Principal.Name, Visible: visible})
		drain.Restrict(resp.GetReport(), &core.CallFrom(ctx).Principal)
		return err
	})
}

// ListDrains lists the drains.
func (s *Service) ListDrains(ctx context.Context, req *pb.ListDrainsRequest) (*pb.ListDrainsResponse, error) {
	resp := &pb.ListDrainsResponse{}
	return resp, s.onLeader(ctx, reading, req, resp, func(drain.Visible) (err error) {
		resp.Drains, err = s.Drains.List(ctx)
		return err
	})
}

// GetDrain returns a report with the services that the caller may read.
func (s *Service) GetDrain(ctx context.Context, req *pb.GetDrainRequest) (*pb.GetDrainResponse, error) {
	resp := &pb.GetDrainResponse{}
	return resp, s.onLeader(ctx, reading, req, resp, func(visible drain.Visible) (err error) {
		resp.Report, err = s.Drains.Report(ctx, req.GetId(), visible)
		drain.Restrict(resp.GetReport(), &core.CallFrom(ctx).Principal)
		return err
	})
}

// GetRegionTraffic adds up the traffic of the services that the caller may read.
func (s *Service) GetRegionTraffic(ctx context.Context, req *pb.GetRegionTrafficRequest) (*pb.GetRegionTrafficResponse, error) {
	resp := &pb.GetRegionTrafficResponse{}
	err := s.onLeader(ctx, reading, req, resp, func(visible drain.Visible) (err error) {
		resp, err = s.Drains.Traffic(ctx, visible)
		return err
	})
	return resp, err
}
