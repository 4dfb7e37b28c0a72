package resource

import (
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// gatewayUses describes the gateways that remain after a run.
type gatewayUses struct {
	// naming maps a certificate to one of the gateways that name it.
	naming map[registry.Ref]registry.Ref
	// denied are the namespaces whose gateways the caller may not list.
	denied map[registry.NamespaceKey]bool
}

func (u *gatewayUses) add(gateway registry.Ref, m *pb.Gateway) {
	for _, name := range registry.CertificatesOf(m) {
		u.naming[registry.CertificateRef(gateway.NamespaceKey, name)] = gateway
	}
}

func (p *pruner) reasonToKeepCertificate(ref registry.Ref) string {
	if gateway, ok := p.gateways.naming[ref]; ok {
		return p.title(gateway) + " still names it"
	}
	if p.gateways.denied[ref.NamespaceKey] {
		return "you may not list the gateways that may name it; use `supercluster delete certificate`"
	}
	return ""
}

// readGateways sets p.gateways. The files take precedence over stored gateways, so that a dry run has the same result.
func (p *pruner) readGateways(ctx context.Context) error {
	p.gateways = &gatewayUses{naming: map[registry.Ref]registry.Ref{}, denied: map[registry.NamespaceKey]bool{}}
	for i := range p.r.all {
		if m, ok := p.r.all[i].Message.(*pb.Gateway); ok {
			p.gateways.add(p.r.all[i].Item().Ref, m)
		}
	}
	namespaces, err := p.visibleNamespaces(ctx)
	if err != nil {
		return err
	}
	for _, in := range namespaces {
		stored, denied, err := p.list(ctx, record.KindGateway, in)
		if err != nil {
			return err
		}
		p.gateways.denied[in] = denied
		for _, r := range stored {
			ref := registry.Ref{NamespaceKey: in, Kind: record.KindGateway, Name: r.GetGateway().GetName()}
			pruned := p.isObsolete(ref) && !slices.ContainsFunc(p.exposed, func(x *candidate) bool { return x.Ref == ref })
			if !pruned && !p.documents[ref] {
				p.gateways.add(ref, r.GetGateway())
			}
		}
	}
	return nil
}

// visibleNamespaces returns the namespaces of obsolete certificates, and all that the caller may list.
func (p *pruner) visibleNamespaces(ctx context.Context) (all []registry.NamespaceKey, _ error) {
	tenants := map[string]bool{}
	for _, ref := range p.obsolete {
		if ref.Kind == record.KindCertificate {
			all, tenants[ref.Tenant] = append(all, ref.NamespaceKey), true
		}
	}
	listed, _, err := p.list(ctx, record.KindTenant, registry.NamespaceKey{})
	if err != nil {
		return nil, err
	}
	for _, r := range listed {
		tenants[r.GetTenant().GetName()] = true
	}
	for tenant := range tenants {
		if listed, _, err = p.list(ctx, record.KindNamespace, registry.NamespaceKey{Tenant: tenant}); err != nil {
			return nil, err
		}
		for _, r := range listed {
			all = append(all, registry.NamespaceOf(tenant, r.GetNamespace().GetName()))
		}
	}
	slices.SortFunc(all, registry.NamespaceKey.Compare)
	return slices.Compact(all), nil
}

func (p *pruner) list(ctx context.Context, kind record.Kind, in registry.NamespaceKey) (_ []*pb.Resource, denied bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, p.r.a.Flags.Timeout)
	defer cancel()
	all, _, err := cli.ListAll(ctx, p.r.c.Resources.ListResources, &pb.ListResourcesRequest{
		Kind: kind.Name(), Tenant: in.Tenant, Namespace: in.Namespace, PageSize: cli.PageSize,
		Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE},
	}, (*pb.ListResourcesResponse).GetResources)
	if fault.Is(err, fault.Denied) {
		return nil, true, nil
	}
	return all, false, unlessNotFound(err)
}
