package fakeserver

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	pb "supercluster/api/gen/supercluster/v1"
)

// Registry stores instances and counts their heartbeats.
type Registry struct {
	pb.UnimplementedRegistryServiceServer
	pb.UnimplementedTenantServiceServer
	// Instances holds a *pb.Instance by ID.
	Instances  sync.Map
	Heartbeats atomic.Int64
	// Deregistered is the last request to deregister an instance.
	Deregistered atomic.Pointer[pb.DeregisterInstanceRequest]
}

// ListTenants implements the RPC that precedes a write.
func (*Registry) ListTenants(context.Context, *pb.ListTenantsRequest) (*pb.ListTenantsResponse, error) {
	return &pb.ListTenantsResponse{}, nil
}

// RegisterInstance implements the RPC. The default ID is the address.
func (r *Registry) RegisterInstance(_ context.Context, request *pb.RegisterInstanceRequest) (*pb.RegisterInstanceResponse, error) {
	in := request.GetInstance()
	in.Id = cmp.Or(in.GetId(), in.GetAddress())
	r.Instances.Store(in.GetId(), in)
	return &pb.RegisterInstanceResponse{Instance: in}, nil
}

// DeregisterInstance implements the RPC.
func (r *Registry) DeregisterInstance(_ context.Context, request *pb.DeregisterInstanceRequest) (*pb.DeregisterInstanceResponse, error) {
	r.Instances.Delete(request.GetId())
	r.Deregistered.Store(request)
	return &pb.DeregisterInstanceResponse{}, nil
}

// Heartbeat implements the RPC.
func (r *Registry) Heartbeat(_ context.Context, request *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	response := &pb.HeartbeatResponse{}
	for i, target := range request.GetTargets() {
		if _, ok := r.Instances.Load(target.GetInstance()); ok {
			r.Heartbeats.Add(1)
		} else {
			response.Unknown = append(response.Unknown, uint32(i))
		}
	}
	return response, nil
}
