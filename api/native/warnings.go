package native

import (
	"context"
	"fmt"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/certstatus"
	"supercluster/registry/flagspec"
	"supercluster/registry/intention"
	"supercluster/registry/plan"
	"supercluster/registry/rbac"
	"supercluster/xds/addressing"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// warningsOf says of a record that was written what is probably not meant, or not honoured by all
// clients or on all paths.
func (api *API) warningsOf(ctx context.Context, v *registry.View, answer *pb.Resource) []string {
	return fault.Texts(api.warningsWithReasons(ctx, v, answer))
}

func (api *API) warningsWithReasons(ctx context.Context, v *registry.View, answer *pb.Resource) []fault.Warning {
	if ofGroup(v) {
		return nil
	}
	if m := answer.GetRoute(); m != nil {
		return api.routeWarnings(ctx, v, m, overlapsOf(v, m))
	}
	written := registry.ResourceRecord(answer)
	return append(policyWarnings(v, written), fault.Warnings(
		ownWarnings(ctx, v, answer), intention.InboundWarnings(v, answer), ir.CredentialWarnings(v, answer.GetAccess()),
		ir.GapWarnings(v, written), ir.BackendWarnings(v, written), api.regionWarnings(v, answer),
		api.missingKey(answer.GetGateway()), ir.DestinationWarnings(v, answer.GetAccess()),
		ir.Bounded(plan.FailoverWarnings(v, answer.GetFailover())))...)
}

// policyWarnings returns nothing unless the record is a traffic policy.
func policyWarnings(v *registry.View, written any) []fault.Warning {
	m, ok := written.(registry.TrafficPolicy)
	if !ok {
		return nil
	}
	ns := registry.NamespaceOf(m.GetTenant(), m.GetNamespace())
	return ir.PolicyWarnings(m, targetsIn(v, ns), func(kind record.Kind, name string) bool {
		if kind == record.KindGateway {
			_, ok := v.Gateway(registry.GatewayKey{NamespaceKey: ns, Name: name})
			return ok
		}
		_, ok := v.Route(ns.Tenant, ns.Namespace, name)
		return ok
	})
}

// routeWarnings is warningsOf for a route whose overlaps are known.
func (api *API) routeWarnings(ctx context.Context, v *registry.View, m *pb.Route, overlaps ir.Overlaps) []fault.Warning {
	ns := registry.NamespaceOf(m.GetTenant(), m.GetNamespace())
	written := registry.ResourceOf(record.KindRoute, m)
	notServed := v.NotServedNaming(ns, m.GetHosts(), mayName(ctx, ns.Tenant, record.KindGateway))
	return slices.Concat(
		overlaps.WarningsWithReasons(m, targetsIn(v, ns)),
		fault.Warnings(notServed, registry.RouteNotOrdered(v, m), ir.ScopeWarnings(v, m)),
		overlaps.Unguarded(v, m),
		fault.Warnings(overlaps.LoginWarnings(v, m), ir.GapWarnings(v, m), ir.BackendWarnings(v, m)),
		fault.Warnings(api.regionWarnings(v, written)))
}

// leftBehind names the policies whose target has been deleted.
func (api *API) leftBehind(deleted registry.Ref) []fault.Warning {
	return ir.LeftBehind(api.cfg.Views.View(), deleted)
}

// stillNamed warns of the gateways that name a deleted certificate.
func stillNamed(ctx context.Context, v *registry.View, deleted registry.Ref) (all []string) {
	if deleted.Kind != record.KindCertificate {
		return nil
	}
	for _, g := range certstatus.Uses(v)[deleted] {
		gateway := "a gateway of another tenant"
		if mayName(ctx, deleted.Tenant, record.KindGateway)(g.NamespaceKey) {
			gateway = fmt.Sprintf("gateway %q in %s/%s", g.Name, g.Tenant, g.Namespace)
		}
		all = append(all, gateway+" still names this certificate, so HTTPS for its hosts fails at the latest when a proxy restarts: apply the certificate again, or remove it from the gateway")
	}
	return ir.Bounded(slices.Compact(all))
}

// ownWarnings returns the warnings that depend on the kind of a record.
func ownWarnings(ctx context.Context, v *registry.View, answer *pb.Resource) []string {
	switch m := registry.ResourceRecord(answer).(type) {
	case *pb.Service:
		return append(resources.Warnings(m), registry.ProxylessWarnings(v, m)...)
	case *pb.Gateway:
		return slices.Concat(missingCertificates(ctx, v, m), missingNamespaces(ctx, v, m),
			registry.ACMEWarnings(v, m), registry.NotOrdered(v, m))
	case *pb.TLSCertificate:
		return registry.CertificateWarnings(m, time.Now())
	case *pb.Frontend:
		return addressing.FrontendWarnings(v, m)
	case *pb.Flag:
		return flagspec.Warnings(m)
	case *pb.Secret:
		return registry.SecretWarnings(v, m)
	case *pb.Consumer:
		return registry.ConsumerWarnings(m)
	default: // kinds without a source, which include roles and bindings
		return append(bindingWarnings(v, answer.GetBinding()), rbac.RoleWarnings(answer.GetRole())...)
	}
}

// missingKey warns of a listener with `acme` if the servers cannot store private keys.
func (api *API) missingKey(g *pb.Gateway) []string {
	if !registry.HasACME(g) {
		return nil
	}
	if key, err := api.cfg.Secrets.Resolve(""); key != nil || err != nil {
		return nil
	}
	return []string{"`acme` obtains no certificate until secrets.key is set to the same key file on every server"}
}

// missingNamespaces says which namespaces a gateway serves that are not there.
func missingNamespaces(ctx context.Context, v *registry.View, g *pb.Gateway) (all []string) {
	own := registry.NamespaceOf(g.GetTenant(), g.GetNamespace())
	named := mayName(ctx, own.Tenant, record.KindRoute)
	for _, in := range registry.ServedNamespaces(own, g) {
		if _, ok := v.Namespace(in.Tenant, in.Namespace); !ok && named(in) {
			all = append(all, fmt.Sprintf("tenant %q has no namespace %q: requests for its hosts get 404 until it has routes", in.Tenant, in.Namespace))
		}
	}
	return all
}

// missingCertificates says which certificates a gateway names that this region does not have, or that it must not use.
func missingCertificates(ctx context.Context, v *registry.View, g *pb.Gateway) (all []string) {
	key := registry.GatewayKey{NamespaceKey: registry.NamespaceOf(g.GetTenant(), g.GetNamespace()), Name: g.GetName()}
	for _, name := range registry.CertificatesOf(g) {
		ref := registry.CertificateRef(key.NamespaceKey, name)
		if !mayName(ctx, key.Tenant, record.KindCertificate)(ref.NamespaceKey) {
			continue
		}
		forBackends := name == g.GetBackendCertificate() || slices.Contains(g.GetBackendCertificates(), name)
		if _, ok := v.Certificate(ref.NamespaceKey, ref.Name); !ok && forBackends {
			all = append(all, fmt.Sprintf("certificate %q does not exist in this region: connections to backends with connection.tls fail", name))
		} else if !ok {
			all = append(all, fmt.Sprintf("certificate %q does not exist in this region: its hosts are served without it", name))
		} else if why := registry.WhyUnused(v, key, name); why != "" {
			all = append(all, fmt.Sprintf("certificate %q is not used: %s", name, why))
		}
	}
	return all
}

// bindingWarnings reports names in a binding that are probably mistyped. A missing token is not one
// of them, because a token is often created after its binding.
func bindingWarnings(v *registry.View, b *pb.Binding) (all []string) {
	tenant := registry.NamespaceOf(b.GetTenant(), "").Tenant
	for _, name := range b.GetNamespaces() {
		if _, ok := v.Namespace(tenant, name); !ok {
			all = append(all, fmt.Sprintf("tenant %q has no namespace %q", tenant, name))
		}
	}
	return append(all, v.Policy().SubjectWarnings(b)...)
}

// hasLocalBackends reports whether a service was created for a route in a federated namespace.
func (api *API) hasLocalBackends(v *registry.View, s *pb.Service) bool {
	in := registry.NamespaceOf(s.GetTenant(), s.GetNamespace())
	return api.cfg.Federation != nil && s.GetMetadata()[registry.RouteMark] != "" && api.exportsOf(v, in.Tenant).federates(in.Namespace)
}
