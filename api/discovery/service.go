// Package discovery serves DiscoveryProviderService. It authorizes each request and passes it to the
// runner of the providers. A Service is safe for concurrent use.
package discovery

import (
	"context"
	"log/slog"
	"slices"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Runner runs the providers. Package registry/discovery implements it.
type Runner interface {
	Status(ctx context.Context, req *pb.ListDiscoveryStatusRequest) (*pb.ListDiscoveryStatusResponse, error)
	Confirm(ctx context.Context, req *pb.ConfirmDiscoveryRemovalsRequest) (*pb.ConfirmDiscoveryRemovalsResponse, error)
}

// Service implements DiscoveryProviderService.
type Service struct {
	pb.UnimplementedDiscoveryProviderServiceServer
	Core  *core.Core
	Views core.Views
	// Runner is nil if no providers run.
	Runner Runner
}

// Describe returns the service with its routes and authorization rows.
func (s *Service) Describe() rpc.Service {
	return rpc.Service{
		Desc: &pb.DiscoveryProviderService_ServiceDesc, Impl: s,
		HTTP: rpc.Gateway(pb.RegisterDiscoveryProviderServiceHandlerClient, pb.NewDiscoveryProviderServiceClient),
		Methods: []rpc.Method{
			rpc.Row("ListDiscoveryStatus", access.VerbList, record.KindDiscovery, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ConfirmDiscoveryRemovals", access.VerbPut, record.KindDiscovery, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	}
}

// ListDiscoveryStatus returns the status of the providers of a namespace.
func (s *Service) ListDiscoveryStatus(ctx context.Context, req *pb.ListDiscoveryStatusRequest) (*pb.ListDiscoveryStatusResponse, error) {
	ref := registry.RefTo(record.KindDiscovery, req.GetTenant(), req.GetNamespace(), req.GetName())
	need := core.About(access.VerbList, ref)
	if ref.Name != "" {
		need = core.ListOne(ref)
	} else if req.GetAllowedOnly() {
		need = need.ForAnyName()
	}
	found, err := s.find(ctx, need, ref)
	if err != nil {
		return nil, err
	}
	if found == nil { // the leader may run a release without providers
		return &pb.ListDiscoveryStatusResponse{}, nil
	}
	if s.Runner == nil {
		return nil, errNoRunner()
	}
	resp, err := s.Runner.Status(ctx, req)
	if err == nil && req.GetAllowedOnly() {
		resp.Providers = slices.DeleteFunc(resp.Providers, func(status *pb.DiscoveryStatus) bool {
			return !core.CallFrom(ctx).Principal.Allows(need.ForName(status.GetName()))
		})
	}
	return resp, err
}

// ConfirmDiscoveryRemovals removes the instances that the guard of a provider holds.
func (s *Service) ConfirmDiscoveryRemovals(ctx context.Context, req *pb.ConfirmDiscoveryRemovalsRequest) (*pb.ConfirmDiscoveryRemovalsResponse, error) {
	ref := registry.RefTo(record.KindDiscovery, req.GetTenant(), req.GetNamespace(), req.GetName())
	found, err := s.find(ctx, core.About(access.VerbPut, ref), ref)
	if err != nil {
		return nil, err
	}
	err = core.CallFrom(ctx).Decide(access.Request{
		Verb: access.VerbDelete, Kind: access.KindInstance, Tenant: ref.Tenant, Namespace: ref.Namespace,
		Name: found.GetServicePrefix(), Match: access.MatchPrefix,
	})
	if err != nil {
		return nil, err
	}
	if s.Runner == nil {
		return nil, errNoRunner()
	}
	return s.Runner.Confirm(ctx, req)
}

func errNoRunner() error {
	return fault.New(fault.Unsupported, "this server does not run discovery providers")
}

// find authorizes a request and returns the resource that ref names, which must exist. If ref has no
// name, it returns any resource of the namespace, or nil.
func (s *Service) find(ctx context.Context, need access.Request, ref registry.Ref) (*pb.Discovery, error) {
	if err := core.CallFrom(ctx).Decide(need); err != nil {
		return nil, err
	}
	if err := s.Core.Reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	v := s.Views.View()
	if _, err := v.Resolve("", ref.Tenant, ref.Namespace); err != nil {
		return nil, err
	}
	for d := range v.Discoveries(ref.NamespaceKey) {
		if ref.Name == "" || ref.Name == d.Message.GetName() {
			return d.Message, nil
		}
	}
	if ref.Name != "" {
		return nil, ref.Missing(0)
	}
	return nil, nil
}
