package native

import (
	"context"
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/browse"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// registryService holds services, their instances and the routes to them.
type registryService struct {
	pb.UnimplementedRegistryServiceServer
	api *API
}

func (r registryService) RegisterInstance(ctx context.Context, req *pb.RegisterInstanceRequest) (*pb.RegisterInstanceResponse, error) {
	res, stored, err := r.api.core.Instances.Register(ctx, core.CallFrom(ctx).Caller, req.GetInstance(), req.GetOptions())
	if err != nil {
		return nil, err
	}
	return &pb.RegisterInstanceResponse{Header: core.WriteHeader(res), Instance: stored}, nil
}

func (r registryService) DeregisterInstance(ctx context.Context, req *pb.DeregisterInstanceRequest) (*pb.DeregisterInstanceResponse, error) {
	key := registry.ServiceOf(req.GetTenant(), req.GetNamespace(), req.GetService()).Instance(req.GetId())
	deregister := r.api.core.Instances.Deregister
	if req.GetHandover() {
		deregister = r.api.core.Instances.HandOver
	}
	res, err := deregister(ctx, core.CallFrom(ctx).Caller, key, req.GetDrain().AsDuration(), req.GetOptions())
	if err != nil {
		return nil, err
	}
	return &pb.DeregisterInstanceResponse{Header: core.WriteHeader(res)}, nil
}

func (r registryService) SetMaintenance(ctx context.Context, req *pb.SetMaintenanceRequest) (*pb.SetMaintenanceResponse, error) {
	key := registry.ServiceOf(req.GetTenant(), req.GetNamespace(), req.GetService()).Instance(req.GetId())
	change := registry.MaintenanceEdit{Key: key, Enable: req.GetEnable(), Reason: req.GetReason()}
	res, stored, err := r.api.core.Instances.SetMaintenance(ctx, core.CallFrom(ctx).Caller, change, req.GetOptions())
	if err != nil {
		return nil, err
	}
	return &pb.SetMaintenanceResponse{Header: core.WriteHeader(res), Instance: stored}, nil
}

func (r registryService) Heartbeat(ctx context.Context, req *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	unknown, err := r.api.core.Instances.Heartbeat(ctx, core.CallFrom(ctx).Caller, req.GetTargets())
	if err != nil {
		return nil, err
	}
	return &pb.HeartbeatResponse{Unknown: unknown}, nil
}

func (r registryService) PutService(ctx context.Context, req *pb.PutServiceRequest) (*pb.PutServiceResponse, error) {
	in := req.GetService()
	ref := registry.RefTo(record.KindService, in.GetTenant(), in.GetNamespace(), in.GetName())
	header, answer, err := resourceService{api: r.api}.put(ctx, ref, &pb.Resource{Value: &pb.Resource_Service{Service: in}},
		registry.Condition{ExpectRevision: req.GetExpectRevision()}, req.GetOptions(), false)
	return &pb.PutServiceResponse{Header: header, Service: answer.GetService(), Warnings: r.api.warningsOf(ctx, r.api.cfg.Views.View(), answer)}, err
}

func (r registryService) GetService(ctx context.Context, req *pb.GetServiceRequest) (*pb.GetServiceResponse, error) {
	if err := core.CallFrom(ctx).Decide(core.On(access.VerbGet, access.KindService, req.GetTenant(), req.GetNamespace(), req.GetName())); err != nil {
		return nil, err
	}
	v, header, err := r.api.core.Reads.View(ctx, req.GetRead())
	if err != nil {
		return nil, err
	}
	sv, err := core.FindKnown(v.View, req.GetTenant(), req.GetNamespace(), req.GetName())
	if err != nil {
		return nil, err
	}
	if err := v.Bounded(req.GetRead(), func(t core.Touched) { t.Known(sv) }); err != nil {
		return nil, err
	}
	resp := &pb.GetServiceResponse{
		Header: header, Service: serviceAnswer(v, sv), Defined: sv.Definition != nil, Summaries: summariesOf(v, sv),
	}
	show := instanceShower(ctx, v, sv.Key)
	if req.GetPageSize() > 0 || req.GetPageToken() != "" {
		p, err := pageOf(req.GetPageSize(), req.GetPageToken(), "service", sv.Key.Tenant, sv.Key.Namespace, sv.Key.Name)
		if err != nil {
			return nil, err
		}
		resp.Instances, resp.NextPageToken = collect(p, header.GetRevision(), slices.Values(sv.Instances), instancePlace, show)
		return resp, nil
	}
	left := maxAnswer - proto.Size(resp)
	for _, in := range sv.Instances {
		answer := show(in)
		if left -= proto.Size(answer); left < 0 {
			return nil, fault.New(fault.TooLarge, "the combined size of the %d instances of %q exceeds %s", len(sv.Instances), req.GetName(), fault.Size(maxAnswer)).
				WithHint("use the paginated list: GET /api/v1/services/%s/instances", req.GetName())
		}
		resp.Instances = append(resp.Instances, answer)
	}
	return resp, nil
}

// instanceShower returns the function that converts the instances of a service for the caller.
func instanceShower(ctx context.Context, v *core.Reading, service registry.ServiceKey) func(*registry.InstanceView) *pb.Instance {
	if seesCheckOutput(ctx, service.Tenant, service.Namespace, service.Name) {
		return v.InstanceMessage
	}
	return func(in *registry.InstanceView) *pb.Instance {
		m := v.InstanceMessage(in)
		for _, status := range m.GetCheckStatus() {
			status.Output = ""
		}
		return m
	}
}

func (r registryService) ListServices(ctx context.Context, req *pb.ListServicesRequest) (*pb.ListServicesResponse, error) {
	filter, err := browse.NewServiceFilter(core.CallFrom(ctx).Caller, r.api.cfg.Views.View(), req)
	if err != nil {
		return nil, err
	}
	p, err := pageOf(req.GetPageSize(), req.GetPageToken(), filter.Identity()...)
	if err != nil {
		return nil, err
	}
	v, header, err := r.api.core.Reads.View(ctx, req.GetRead())
	if err != nil {
		return nil, err
	}
	if _, err := v.Resolve("", filter.In.Tenant, filter.In.Namespace); err != nil {
		return nil, err
	}
	services := filter.Counted(v.View)
	if err := v.Bounded(req.GetRead(), func(t core.Touched) {
		for sv := range services {
			t.Known(sv)
		}
	}); err != nil {
		return nil, err
	}
	rows, next := collect(p, header.GetRevision(), where(services, filter.HasHealth), filter.Position,
		func(sv *registry.ServiceView) *pb.ServiceSummary { return serviceRow(v, sv) })
	return &pb.ListServicesResponse{
		Header: header, Services: rows, NextPageToken: next, Counts: browse.Count(services), Copies: browse.Copies(v, services),
	}, nil
}

func (r registryService) DeleteService(ctx context.Context, req *pb.DeleteServiceRequest) (*pb.DeleteServiceResponse, error) {
	ref := registry.RefTo(record.KindService, req.GetTenant(), req.GetNamespace(), req.GetName())
	header, err := resourceService{api: r.api}.delete(ctx, ref, req.GetExpectRevision(), req.GetOptions(), false)
	if err != nil {
		return nil, err
	}
	return &pb.DeleteServiceResponse{Header: header, Warnings: fault.Texts(r.api.leftBehind(ref))}, nil
}

func (r registryService) ListInstances(ctx context.Context, req *pb.ListInstancesRequest) (*pb.ListInstancesResponse, error) {
	ns := registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	need := core.InstancesOf(ns.Tenant, ns.Namespace, req.GetService())
	if req.GetId() != "" && !core.CallFrom(ctx).Principal.Allows(need) { // the response to a write also shows the instance
		need = core.On(access.VerbPut, access.KindInstance, ns.Tenant, ns.Namespace, registry.InstanceName(req.GetService(), req.GetId()))
	}
	if err := core.CallFrom(ctx).Decide(need); err != nil {
		return nil, err
	}
	p, err := pageOf(req.GetPageSize(), req.GetPageToken(), "instances", ns.Tenant, ns.Namespace, req.GetService(),
		req.GetTag(), req.GetZone(), req.GetHealth().String(), req.GetRegion())
	if err != nil {
		return nil, err
	}
	v, header, err := r.api.core.Reads.View(ctx, req.GetRead())
	if err != nil {
		return nil, err
	}
	if _, err := core.FindService(v.View, ns.Tenant, ns.Namespace, "service", req.GetService()); err != nil {
		return nil, err
	}
	scope, err := core.FindRegion(v.View, req.GetRegion())
	if err != nil {
		return nil, err
	}
	selected := v.Instances(ns.Tenant, ns.Namespace, registry.Filter{
		Service: req.GetService(), Tag: req.GetTag(), Zone: req.GetZone(), Health: req.GetHealth(), Scope: scope,
	})
	if req.GetId() != "" {
		selected = where(selected, func(in *registry.InstanceView) bool { return in.Key.IsLocal() && in.Key.ID == req.GetId() })
	}
	if err := v.Bounded(req.GetRead(), func(t core.Touched) {
		t.Scope(scope)
		for in := range selected {
			t.Scope(in.Key.Scope)
		}
	}); err != nil {
		return nil, err
	}
	instances, next := collect(p, header.GetRevision(), selected,
		instancePlace,
		func(in *registry.InstanceView) *pb.Instance { return v.InstanceMessage(in) })
	return &pb.ListInstancesResponse{Header: header, Instances: instances, NextPageToken: next}, nil
}

// instancePlace orders the instances of a service as its view does: those of this region by id, then the others. No id
// has the byte FF.
func instancePlace(in *registry.InstanceView) string {
	if in.Key.IsLocal() {
		return in.Key.ID
	}
	return string(binary.BigEndian.AppendUint32([]byte{0xff}, in.Key.Scope)) + in.Key.ID
}

// serviceAnswer gives the definition as the API shows it: the defaults where a service has none.
func serviceAnswer(v *core.Reading, sv *registry.ServiceView) *pb.Service {
	if sv.Definition == nil {
		protocol, _ := sv.Protocol("")
		return &pb.Service{Tenant: sv.Key.Tenant, Namespace: sv.Key.Namespace, Name: sv.Key.Name, Protocol: protocol}
	}
	answer := proto.CloneOf(sv.Definition)
	answer.Tenant, answer.Namespace, answer.Name = sv.Key.Tenant, sv.Key.Namespace, sv.Key.Name
	answer.Meta = sv.DefinitionMeta.Answer(v.HomeOf(sv.DefinitionOrigin))
	answer.Source = v.Placed(sv.DefinitionOrigin, sv.DefinitionMeta.ModifyRevision)
	return answer
}
