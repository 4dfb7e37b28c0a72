package native

import (
	"context"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// tenantService administers tenants and namespaces.
type tenantService struct {
	pb.UnimplementedTenantServiceServer
	api *API
}

func (t tenantService) CreateTenant(ctx context.Context, req *pb.CreateTenantRequest) (*pb.CreateTenantResponse, error) {
	in := req.GetTenant()
	header, answer, err := resourceService{api: t.api}.put(ctx, registry.RefTo(record.KindTenant, "", "", in.GetName()),
		&pb.Resource{Value: &pb.Resource_Tenant{Tenant: in}}, registry.Condition{CreateOnly: true}, req.GetOptions(), false)
	return &pb.CreateTenantResponse{Header: header, Tenant: answer.GetTenant()}, err
}

func (t tenantService) ListTenants(ctx context.Context, req *pb.ListTenantsRequest) (*pb.ListTenantsResponse, error) {
	if err := core.CallFrom(ctx).Decide(access.Request{Verb: access.VerbList, Kind: access.KindTenant}); err != nil {
		return nil, err
	}
	p, err := pageOf(req.GetPageSize(), req.GetPageToken(), "tenants")
	if err != nil {
		return nil, err
	}
	v, header, err := t.api.core.Reads.View(ctx, req.GetRead())
	if err != nil {
		return nil, err
	}
	tenants, next := collect(p, header.GetRevision(), v.Tenants(), (*pb.Tenant).GetName,
		func(t *pb.Tenant) *pb.Tenant { return t })
	return &pb.ListTenantsResponse{Header: header, Tenants: tenants, NextPageToken: next}, nil
}

func (t tenantService) DeleteTenant(ctx context.Context, req *pb.DeleteTenantRequest) (*pb.DeleteTenantResponse, error) {
	ref := registry.RefTo(record.KindTenant, "", "", req.GetName())
	header, err := resourceService{api: t.api}.delete(ctx, ref, 0, req.GetOptions(), false)
	return &pb.DeleteTenantResponse{Header: header}, err
}

func (t tenantService) CreateNamespace(ctx context.Context, req *pb.CreateNamespaceRequest) (*pb.CreateNamespaceResponse, error) {
	in := req.GetNamespace()
	header, answer, err := resourceService{api: t.api}.put(ctx, registry.RefTo(record.KindNamespace, in.GetTenant(), "", in.GetName()),
		&pb.Resource{Value: &pb.Resource_Namespace{Namespace: in}}, registry.Condition{CreateOnly: true}, req.GetOptions(), false)
	return &pb.CreateNamespaceResponse{Header: header, Namespace: answer.GetNamespace()}, err
}

func (t tenantService) ListNamespaces(ctx context.Context, req *pb.ListNamespacesRequest) (*pb.ListNamespacesResponse, error) {
	tenant := registry.NamespaceOf(req.GetTenant(), "").Tenant
	if err := core.CallFrom(ctx).Decide(access.Request{Verb: access.VerbList, Kind: access.KindNamespace, Tenant: tenant}); err != nil {
		return nil, err
	}
	p, err := pageOf(req.GetPageSize(), req.GetPageToken(), "namespaces", tenant)
	if err != nil {
		return nil, err
	}
	v, header, err := t.api.core.Reads.View(ctx, req.GetRead())
	if err != nil {
		return nil, err
	}
	if _, err := v.Resolve("", tenant, ""); err != nil {
		return nil, err
	}
	namespaces, next := collect(p, header.GetRevision(), v.Namespaces(tenant), (*pb.Namespace).GetName,
		func(n *pb.Namespace) *pb.Namespace { return n })
	return &pb.ListNamespacesResponse{Header: header, Namespaces: namespaces, NextPageToken: next}, nil
}

func (t tenantService) DeleteNamespace(ctx context.Context, req *pb.DeleteNamespaceRequest) (*pb.DeleteNamespaceResponse, error) {
	ref := registry.RefTo(record.KindNamespace, req.GetTenant(), "", req.GetName())
	header, err := resourceService{api: t.api}.delete(ctx, ref, 0, req.GetOptions(), false)
	return &pb.DeleteNamespaceResponse{Header: header}, err
}
