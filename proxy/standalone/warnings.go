package standalone

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
)

// warnings lists what is valid but probably not intended.
func warnings(v *registry.View, docs []docfile.Document, p Proxy) []string {
	routes, exists := map[registry.NamespaceKey][]*pb.Route{}, map[registry.Ref]bool{}
	for _, d := range docs {
		if exists[d.Ref] = true; d.Kind == record.KindRoute {
			routes[d.NamespaceKey] = append(routes[d.NamespaceKey], d.Resource().GetRoute())
		}
	}
	overlaps := map[registry.NamespaceKey]ir.Overlaps{}
	for in, all := range routes {
		overlaps[in] = ir.OverlapsOf(all, neighbors(v, in, all))
	}
	served := []registry.NamespaceKey{p.Namespace}
	if g, ok := v.Gateway(registry.GatewayKey{NamespaceKey: p.Namespace, Name: p.Gateway}); ok {
		served = append(served, registry.ServedNamespaces(p.Namespace, g.Message)...)
	}
	all, used := []string{}, usedServices(docs)
	for _, d := range docs {
		found, in := d.Warnings, d.NamespaceKey
		switch m := d.Message.(type) {
		case *pb.Route:
			o := overlaps[in]
			found = slices.Concat(found, forBuiltin(o.WarningsWithReasons(m, targets(v, in))), fault.Texts(o.Unguarded(v, m)),
				v.NotServed(in, m.GetHosts()))
			if !slices.Contains(served, in) {
				found = append(found, fmt.Sprintf("this proxy does not serve namespace %q: use --namespace, or a gateway with `serves`", in.Namespace))
			}
		case *pb.Service:
			bare := proto.Equal(m, &pb.Service{Tenant: m.GetTenant(), Namespace: m.GetNamespace(), Name: m.GetName()})
			if !bare && !used[serviceTarget(in, "", d.Name)] && targets(v, in)("", d.Name).Instances == 0 {
				found = append(found, "no route uses it and it has no instances, so its settings have no effect: "+
					"if it belongs to a route with `to`, give it the name of that route")
			}
		case *pb.Gateway:
			if p.Gateway == "" {
				found = append(found, "its listeners and policies are not used with --listen: specify --gateway "+d.Name)
			}
		case *pb.TLSCertificate:
			found = append(found, registry.CertificateWarnings(m, time.Now())...)
		case registry.TrafficPolicy:
			found = append(found, forBuiltin(ir.PolicyWarnings(m, targets(v, in), func(kind record.Kind, name string) bool {
				return exists[registry.RefTo(kind, in.Tenant, in.Namespace, name)]
			}))...)
		}
		for _, text := range found {
			all = append(all, d.Describe(text))
		}
	}
	return bounded(all)
}

// forBuiltin omits the warnings about Envoy and gRPC clients, which cannot connect to this region.
func forBuiltin(all []fault.Warning) []string {
	return fault.Texts(slices.DeleteFunc(all, func(w fault.Warning) bool { return w.Reason == fault.OtherClients }))
}

// usedServices returns the services to which routes and listeners lead.
func usedServices(docs []docfile.Document) map[registry.TargetKey]bool {
	used := map[registry.TargetKey]bool{}
	for _, d := range docs {
		var all []registry.TargetKey
		switch m := d.Message.(type) {
		case *pb.Route:
			all = servicesOf(d.NamespaceKey, m.GetService(), m.GetBackends())
			for _, to := range policy.MirrorsOf(m) {
				all = append(all, serviceTarget(d.NamespaceKey, to.GetNamespace(), to.GetService()))
			}
		case *pb.Gateway:
			for _, l := range m.GetListeners() {
				for _, f := range l.GetForward() {
					all = append(all, servicesOf(d.NamespaceKey, f.GetService(), f.GetBackends())...)
				}
			}
		}
		for _, t := range all {
			used[t] = true
		}
	}
	return used
}

// neighbors returns the routes that can affect some. A redirect can lead to any host.
func neighbors(v *registry.View, in registry.NamespaceKey, some []*pb.Route) iter.Seq[*pb.Route] {
	if len(some) == 1 && some[0].GetRedirect() == nil {
		return v.RoutesOnHosts(in, some[0].GetHosts())
	}
	var all []*pb.Route
	for r := range v.Routes(in.Tenant, in.Namespace) {
		all = append(all, r.Route)
	}
	return slices.Values(all)
}

func targets(v *registry.View, in registry.NamespaceKey) ir.Targets {
	return func(namespace, name string) ir.Target {
		s, ok := v.Service(registry.ServiceOf(in.Tenant, cmp.Or(namespace, in.Namespace), name))
		if !ok {
			return ir.Target{}
		}
		return ir.Target{Known: true, Instances: len(s.Instances), Ports: s.Ports(), Protocol: s.Definition.GetProtocol()}
	}
}

// bounded shortens a list of errors or warnings.
func bounded(lines []string) []string {
	const limit = 50
	if more := len(lines) - limit; more > 0 {
		return append(lines[:limit], fmt.Sprintf("and %d more", more))
	}
	return lines
}
