package native

import (
	"context"
	"iter"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/ir"
)

func (r registryService) PutRoute(ctx context.Context, req *pb.PutRouteRequest) (*pb.PutRouteResponse, error) {
	in := req.GetRoute()
	ref := registry.RefTo(record.KindRoute, in.GetTenant(), in.GetNamespace(), in.GetName())
	header, answer, err := resourceService{api: r.api}.put(ctx, ref, &pb.Resource{Value: &pb.Resource_Route{Route: in}},
		registry.Condition{ExpectRevision: req.GetExpectRevision()}, req.GetOptions(), false)
	if err != nil {
		return nil, err
	}
	return &pb.PutRouteResponse{Header: header, Route: answer.GetRoute(), Warnings: r.api.warningsOf(ctx, r.api.cfg.Views.View(), answer)}, nil
}

// routesOf lists the routes of a namespace by name.
func routesOf(v *registry.View, ns registry.NamespaceKey) iter.Seq[*pb.Route] {
	return func(yield func(*pb.Route) bool) {
		for rv := range v.Routes(ns.Tenant, ns.Namespace) {
			if !yield(rv.Route) {
				return
			}
		}
	}
}

// targetsIn tells what a view knows of the services that routes of a namespace name.
func targetsIn(v *registry.View, ns registry.NamespaceKey) ir.Targets {
	return func(namespace, service string) ir.Target {
		if namespace == "" {
			namespace = ns.Namespace
		}
		var t ir.Target
		for region := range v.Regions() {
			if region.Name != v.Region() {
				t.Region = v.Region()
			}
		}
		if sv, ok := v.Service(registry.ServiceOf(ns.Tenant, namespace, service)); ok {
			t.Known, t.Instances, t.Ports, t.Protocol = true, len(sv.Instances), sv.Ports(), sv.Definition.GetProtocol()
		}
		return t
	}
}

func (r registryService) GetRoute(ctx context.Context, req *pb.GetRouteRequest) (*pb.GetRouteResponse, error) {
	ref := registry.RefTo(record.KindRoute, req.GetTenant(), req.GetNamespace(), req.GetName())
	v, header, rec, err := r.api.core.Records.Read(ctx, core.CallFrom(ctx).Caller, ref, 0, core.OrLocal(req.GetRead()))
	if e, ok := fault.As(err); ok && e.Kind == fault.NotFound && e.Hint == "" {
		err = e.WithHint("list the routes: supercluster route ls")
	}
	if err != nil {
		return nil, err
	}
	answer, err := resourceService{api: r.api}.answer(v, ref, &rec)
	return &pb.GetRouteResponse{Header: header, Route: answer.GetRoute()}, err
}

func (r registryService) ListRoutes(ctx context.Context, req *pb.ListRoutesRequest) (*pb.ListRoutesResponse, error) {
	ref := registry.RefTo(record.KindRoute, req.GetTenant(), req.GetNamespace(), "")
	p, err := pageOf(req.GetPageSize(), req.GetPageToken(), "routes", ref.Tenant, ref.Namespace)
	if err != nil {
		return nil, err
	}
	v, header, res, err := r.api.core.Records.List(ctx, core.CallFrom(ctx).Caller, p.listing(ref), core.OrLocal(req.GetRead()))
	if err != nil {
		return nil, err
	}
	resp := &pb.ListRoutesResponse{Header: header, NextPageToken: p.after(header, &res)}
	for i := range res.Records {
		answer, err := resourceService{api: r.api}.answer(v, ref, &res.Records[i])
		if err != nil {
			return nil, err
		}
		resp.Routes = append(resp.Routes, answer.GetRoute())
	}
	return resp, nil
}

func (r registryService) DeleteRoute(ctx context.Context, req *pb.DeleteRouteRequest) (*pb.DeleteRouteResponse, error) {
	ref := registry.RefTo(record.KindRoute, req.GetTenant(), req.GetNamespace(), req.GetName())
	header, err := resourceService{api: r.api}.delete(ctx, ref, req.GetExpectRevision(), req.GetOptions(), false)
	if err != nil {
		return nil, err
	}
	return &pb.DeleteRouteResponse{Header: header, Warnings: fault.Texts(r.api.leftBehind(ref))}, nil
}
