package native

import (
	"context"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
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
	c := core.CallFrom(ctx)
	if !hasRoles(&c.Principal) {
		if err := c.Decide(access.Request{Verb: access.VerbList, Kind: access.KindTenant}); err != nil {
			return nil, err
		}
	}
	p, err := pageOf(req.GetPageSize(), req.GetPageToken(), "tenants")
	if err != nil {
		return nil, err
	}
	v, header, err := t.api.core.Reads.View(ctx, req.GetRead())
	if err != nil {
		return nil, err
	}
	listed := visibleTo(ctx, access.VerbList, access.KindTenant)
	own := where(v.Tenants(), func(t *pb.Tenant) bool {
		return c.Principal.Rights.Includes(t.GetName(), "") || listed.one(t.GetName(), "", t.GetName())
	})
	tenants, next := collect(p, header.GetRevision(), own, (*pb.Tenant).GetName,
		func(t *pb.Tenant) *pb.Tenant { return t })
	return &pb.ListTenantsResponse{Header: header, Tenants: tenants, NextPageToken: next}, nil
}

func (t tenantService) DeleteTenant(ctx context.Context, req *pb.DeleteTenantRequest) (*pb.DeleteTenantResponse, error) {
	ref := registry.RefTo(record.KindTenant, "", "", req.GetName())
	header, err := resourceService{api: t.api}.delete(ctx, ref, 0, req.GetOptions(), false)
	return &pb.DeleteTenantResponse{Header: header}, mentionMounts(err)
}

func (t tenantService) CreateNamespace(ctx context.Context, req *pb.CreateNamespaceRequest) (*pb.CreateNamespaceResponse, error) {
	in := req.GetNamespace()
	ref, resource := registry.RefTo(record.KindNamespace, in.GetTenant(), "", in.GetName()), &pb.Resource{Value: &pb.Resource_Namespace{Namespace: in}}
	header, answer, err := resourceService{api: t.api}.put(ctx, ref, resource, registry.Condition{CreateOnly: true}, req.GetOptions(), false)
	// Dev regions are members without having opted in, so a script that creates a namespace in each must
	// work although they copy it. Elsewhere, the error tells the caller that the namespace is not a local one.
	if t.api.cfg.Dev && fault.Is(err, fault.Exists) {
		if rec, _, failed := t.api.core.Records.Get(ctx, ref, 0, record.LevelLocal); failed == nil && rec.Attributes.Writer.Actor == "federation" {
			options := &pb.WriteOptions{Message: req.GetOptions().GetMessage()} // the creation has used the request ID
			header, answer, err = resourceService{api: t.api}.put(ctx, ref, resource, registry.Condition{ExpectRevision: rec.ModifyRevision}, options, false)
		}
	}
	return &pb.CreateNamespaceResponse{Header: header, Namespace: answer.GetNamespace()}, err
}

func (t tenantService) ListNamespaces(ctx context.Context, req *pb.ListNamespacesRequest) (*pb.ListNamespacesResponse, error) {
	tenant := registry.NamespaceOf(req.GetTenant(), "").Tenant
	c, all := core.CallFrom(ctx), access.Request{Verb: access.VerbList, Kind: access.KindNamespace, Tenant: tenant}
	filtered := !c.Principal.Allows(all) && c.Principal.Rights.Includes(tenant, "")
	if !filtered {
		if err := c.Decide(all); err != nil {
			return nil, err
		}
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
	own := where(v.Namespaces(tenant), func(n *pb.Namespace) bool { return !filtered || c.Principal.Rights.Includes(tenant, n.GetName()) })
	namespaces, next := collect(p, header.GetRevision(), own, (*pb.Namespace).GetName, t.api.withSurvival)
	return &pb.ListNamespacesResponse{Header: header, Namespaces: namespaces, NextPageToken: next}, nil
}

func (t tenantService) DeleteNamespace(ctx context.Context, req *pb.DeleteNamespaceRequest) (*pb.DeleteNamespaceResponse, error) {
	ref := registry.RefTo(record.KindNamespace, req.GetTenant(), "", req.GetName())
	header, err := resourceService{api: t.api}.delete(ctx, ref, 0, req.GetOptions(), false)
	return &pb.DeleteNamespaceResponse{Header: header}, mentionMounts(err)
}

// mentionMounts completes the error for a tenant or a namespace that is not empty. No native list shows mounts.
func mentionMounts(err error) error {
	if e, ok := fault.As(err); ok && e.Reason == fault.NotEmpty {
		return e.WithHint("%s, and disable the mounts that `vault secrets list` shows", e.Hint)
	}
	return err
}
