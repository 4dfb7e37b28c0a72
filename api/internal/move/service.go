// Package move serves MoveService. It authorizes each request in this region and passes it to the leader,
// which has the links to the other regions. A Service is safe for concurrent use.
package move

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/api/vault/vaultengines"
	"supercluster/federation/adoption"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Service implements MoveService.
type Service struct {
	pb.UnimplementedMoveServiceServer
	Adopter *adoption.Adopter
	Views   core.Views
	// Survival is set together with Adopter.
	Survival Survival
	// HomeIsGroup reports whether a group stores a namespace.
	HomeIsGroup func(tenant, namespace uint32) (bool, error)
	// Engines is nil if the server does not store secrets.
	Engines *vaultengines.Engines
	// Decide authorizes a request, and fails if the region cannot federate.
	Decide func(context.Context, access.Request) error
	// Namespace is Decide for the placements with a prefix, and finds their namespace.
	Namespace func(ctx context.Context, verb access.Verb, in registry.NamespaceKey, prefix string) (adoption.Space, error)
	// Region finds a region by its name or ID.
	Region func(ctx context.Context, field, name string) ([16]byte, error)
	// AskLeader has the leader answer the call, unless this node is the leader.
	AskLeader func(ctx context.Context, c *core.Call, req, resp proto.Message) (asked bool, err error)
}

// Survival moves namespaces to the group and back.
type Survival interface {
	// Set works on a request for a short time, and returns its progress. Only the leader can call it. Without a setting, the
	// request only chooses the preferred region of a surviving namespace.
	Set(ctx context.Context, req *pb.SetSurvivalRequest, principal string) (*pb.SetSurvivalResponse, error)
	// Release and DestroyKept serve ReleaseNamespace and DestroyKeptReplica on any node.
	Release(ctx context.Context, req *pb.ReleaseNamespaceRequest, principal string) (*pb.ReleaseNamespaceResponse, error)
	DestroyKept(ctx context.Context, req *pb.DestroyKeptReplicaRequest, principal string) (*pb.DestroyKeptReplicaResponse, error)
}

var errNoSurvival = fault.New(fault.Unsupported, "this server cannot take part in a group")

// Describe returns the service with its routes and authorization rows.
func (s *Service) Describe() rpc.Service {
	return rpc.Service{
		Desc: &pb.MoveService_ServiceDesc, Impl: s,
		HTTP: rpc.Gateway(pb.RegisterMoveServiceHandlerClient, pb.NewMoveServiceClient),
		Methods: []rpc.Method{
			rpc.Row("MoveHome", access.VerbPut, access.KindPlacement, core.ClassWrite, rpc.Small, slog.LevelInfo).WithRelay(),
			rpc.Row("AdoptRegion", access.VerbAdmin, access.KindRegion, core.ClassWrite, rpc.Small, slog.LevelInfo).WithRelay(),
			rpc.Row("RetireRegion", access.VerbAdmin, access.KindRegion, core.ClassWrite, rpc.Small, slog.LevelInfo).WithRelay(),
			rpc.Row("SetSurvival", access.VerbAdmin, access.KindRegion, core.ClassWrite, rpc.Small, slog.LevelInfo).WithRelay(),
			rpc.Row("ReleaseNamespace", access.VerbPut, access.KindPlacement, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("DestroyKeptReplica", access.VerbAdmin, access.KindRegion, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	}
}

// MoveHome begins a move or waits for it.
func (s *Service) MoveHome(ctx context.Context, req *pb.MoveHomeRequest) (_ *pb.MoveHomeResponse, err error) {
	c, resp, in := core.CallFrom(ctx), &pb.MoveHomeResponse{}, registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	o := adoption.MoveOrder{Prefix: strings.TrimPrefix(req.GetPrefix(), "/"), Principal: c.Principal.Name, DryRun: req.GetDryRun(), ID: req.GetId()}
	if o.Space, err = s.Namespace(ctx, access.VerbPut, in, o.Prefix); err != nil {
		return nil, err
	}
	if o.To, err = s.Region(ctx, "to", req.GetTo()); err != nil {
		return nil, err
	}
	if _, err := registry.Normal(record.KindPlacement, &pb.Placement{Tenant: in.Tenant, Namespace: in.Namespace, Prefix: req.GetPrefix(), Home: req.GetTo()}); err != nil {
		return nil, err
	}
	if asked, err := s.AskLeader(ctx, c, req, resp); asked || err != nil {
		return resp, err
	}
	switch survives, err := s.HomeIsGroup(o.Tenant, o.Namespace); {
	case err != nil:
		return nil, err
	case survives && o.Prefix == "":
		return s.chooseLeader(ctx, req)
	}
	if s.Views.View().PeersWithGroup() {
		if err := s.Adopter.CheckPlacing(o.Space, in.Namespace, o.Prefix, o.To); err != nil {
			return nil, err
		}
	}
	resp.Progress, err = s.Adopter.Move(ctx, o)
	return resp, err
}

// chooseLeader is MoveHome for a surviving namespace. All tenants share the group's leader.
func (s *Service) chooseLeader(ctx context.Context, req *pb.MoveHomeRequest) (*pb.MoveHomeResponse, error) {
	if err := s.Decide(ctx, access.Request{Verb: access.VerbAdmin, Kind: access.KindRegion}); err != nil {
		return nil, err
	}
	in := registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	set, err := s.Survival.Set(ctx, &pb.SetSurvivalRequest{
		Tenant: in.Tenant, Namespace: in.Namespace, Home: req.GetTo(), DryRun: req.GetDryRun(), Id: uint64(req.GetId()),
	}, core.CallFrom(ctx).Principal.Name)
	if err != nil {
		return nil, err
	}
	group := cmp.Or(set.GetProgress().GetPlacements()...).GetFrom()
	set.Progress.Placements = []*pb.MovedPlacement{
		{Tenant: in.Tenant, Namespace: in.Namespace, From: group, To: group, Id: int64(set.GetId())},
	}
	return &pb.MoveHomeResponse{Progress: set.GetProgress()}, nil
}

// SetSurvival begins a change of the setting or waits for it.
func (s *Service) SetSurvival(ctx context.Context, req *pb.SetSurvivalRequest) (*pb.SetSurvivalResponse, error) {
	c, resp := core.CallFrom(ctx), &pb.SetSurvivalResponse{}
	if _, err := s.Namespace(ctx, access.VerbPut, registry.NamespaceOf(req.GetTenant(), req.GetNamespace()), ""); err != nil {
		return nil, err
	}
	// All tenants share the group's members and its leader.
	if err := s.Decide(ctx, access.Request{Verb: access.VerbAdmin, Kind: access.KindRegion}); err != nil {
		return nil, err
	}
	if s.Survival == nil {
		return nil, errNoSurvival
	}
	if asked, err := s.AskLeader(ctx, c, req, resp); asked || err != nil {
		return resp, err
	}
	return s.Survival.Set(ctx, req, c.Principal.Name)
}

// ReleaseNamespace lets this region begin an empty store for a namespace.
func (s *Service) ReleaseNamespace(ctx context.Context, req *pb.ReleaseNamespaceRequest) (*pb.ReleaseNamespaceResponse, error) {
	if _, err := s.Namespace(ctx, access.VerbPut, registry.NamespaceOf(req.GetTenant(), req.GetNamespace()), ""); err != nil {
		return nil, err
	}
	if s.Survival == nil {
		return nil, errNoSurvival
	}
	return s.Survival.Release(ctx, req, core.CallFrom(ctx).Principal.Name)
}

// DestroyKeptReplica deletes a replica with writes that the group has lost.
func (s *Service) DestroyKeptReplica(ctx context.Context, req *pb.DestroyKeptReplicaRequest) (*pb.DestroyKeptReplicaResponse, error) {
	if err := s.Decide(ctx, access.Request{Verb: access.VerbAdmin, Kind: access.KindRegion}); err != nil {
		return nil, err
	}
	if s.Survival == nil {
		return nil, errNoSurvival
	}
	return s.Survival.DestroyKept(ctx, req, core.CallFrom(ctx).Principal.Name)
}

// AdoptRegion takes over a lost region.
func (s *Service) AdoptRegion(ctx context.Context, req *pb.AdoptRegionRequest) (_ *pb.AdoptRegionResponse, err error) {
	c, resp := core.CallFrom(ctx), &pb.AdoptRegionResponse{}
	o := adoption.RegionOrder{Principal: c.Principal.Name, Force: req.GetForce(), DryRun: req.GetDryRun()}
	if o.Region, err = s.authorizeRegion(ctx, req.GetRegion()); fault.Is(err, fault.NotFound) {
		o.Region, err = s.Adopter.FormerPeer(req.GetRegion())
	}
	if err != nil {
		return nil, err
	}
	if asked, err := s.AskLeader(ctx, c, req, resp); asked || err != nil {
		return resp, err
	}
	resp.Progress, err = s.Adopter.TakeOver(ctx, o)
	if p := resp.GetProgress(); p != nil {
		p.Warnings = append(p.Warnings, notAdopted(req.GetRegion()))
	}
	hideNames(c, resp.GetProgress())
	return resp, err
}

// RetireRegion retires this region.
func (s *Service) RetireRegion(ctx context.Context, req *pb.RetireRegionRequest) (*pb.RetireRegionResponse, error) {
	c, resp := core.CallFrom(ctx), &pb.RetireRegionResponse{}
	retiring, err := s.authorizeRegion(ctx, req.GetRegion())
	if err != nil {
		return nil, err
	}
	o := adoption.RegionOrder{Principal: c.Principal.Name, Force: req.GetForce(), DryRun: req.GetDryRun(), MoveData: req.GetMoveData()}
	if o.Region, err = s.Region(ctx, "to", req.GetTo()); err != nil {
		return nil, err
	}
	if o.MoveData && !c.Principal.Administers(access.AllTenants) { // the data of every tenant leaves, including its secrets
		return nil, fault.Deny(c.Principal.Name, "moving the data of a region requires the role admin for all tenants")
	}
	if asked, err := s.AskLeader(ctx, c, req, resp); asked || err != nil {
		return resp, err
	}
	o.Inventory = newInventory(s.Views.View(), s.Engines, &c.Principal, o.MoveData)
	resp.Progress, err = s.Adopter.Retire(ctx, retiring, o)
	hideNames(c, resp.GetProgress())
	return resp, err
}

// authorizeRegion authorizes a change to all placements of a region, and finds that region.
func (s *Service) authorizeRegion(ctx context.Context, name string) (id [16]byte, err error) {
	if err := s.Decide(ctx, access.Request{Verb: access.VerbAdmin, Kind: access.KindRegion, Name: name}); err != nil {
		return id, err
	}
	if err := s.Decide(ctx, access.Request{Verb: access.VerbPut, Kind: access.KindPlacement, Match: access.MatchPrefix}); err != nil {
		return id, err
	}
	return s.Region(ctx, "region", name)
}

// hideNames removes the names of the secrets that the caller may not list.
func hideNames(c *core.Call, p *pb.MoveProgress) {
	hideAccessNames(&c.Principal, p)
	for _, n := range slices.Concat(p.GetRemaining(), p.GetSecrets(), p.GetPausedRotations()) {
		secrets := n.GetKind() == record.KindSecret.Name()
		if secrets && !c.Principal.Allows(core.On(access.VerbList, record.KindSecret, n.GetTenant(), n.GetNamespace(), "")) {
			n.Names = nil
		}
	}
}
