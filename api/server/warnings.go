package server

import (
	"fmt"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// warningsOf says of a record that was written what is probably not meant, or not honoured by all clients.
func warningsOf(v *registry.View, answer *pb.Resource) []string {
	switch m := registry.ResourceRecord(answer).(type) {
	case *pb.Service:
		return resources.Warnings(m)
	case *pb.Route:
		ns := registry.NamespaceOf(m.GetTenant(), m.GetNamespace())
		return append(ir.OverlapsOf([]*pb.Route{m}, routesOf(v, ns)).Warnings(m, targetsIn(v, ns)), v.NotServed(ns, m.GetHosts())...)
	case registry.TrafficPolicy:
		ns := registry.NamespaceOf(m.GetTenant(), m.GetNamespace())
		return ir.PolicyWarnings(m, targetsIn(v, ns), func(kind record.Kind, name string) bool {
			if kind == record.KindGateway {
				_, ok := v.Gateway(registry.GatewayKey{NamespaceKey: ns, Name: name})
				return ok
			}
			_, ok := v.Route(ns.Tenant, ns.Namespace, name)
			return ok
		})
	case *pb.Gateway:
		return append(missingCertificates(v, m), missingNamespaces(v, m)...)
	case *pb.TLSCertificate:
		return registry.CertificateWarnings(m, time.Now())
	case *pb.Consumer:
		return registry.ConsumerWarnings(m)
	default:
		return nil
	}
}

// missingNamespaces says which namespaces a gateway serves that are not there.
func missingNamespaces(v *registry.View, g *pb.Gateway) (all []string) {
	for _, in := range registry.ServedNamespaces(registry.NamespaceOf(g.GetTenant(), g.GetNamespace()), g) {
		if _, ok := v.Namespace(in.Tenant, in.Namespace); !ok {
			all = append(all, fmt.Sprintf("tenant %q has no namespace %q: its hosts are answered with 404 until there are routes", in.Tenant, in.Namespace))
		}
	}
	return all
}

// missingCertificates says which certificates a gateway names that this region does not have.
func missingCertificates(v *registry.View, g *pb.Gateway) (all []string) {
	for _, name := range registry.CertificatesOf(g) {
		if _, ok := v.Certificate(registry.NamespaceOf(g.GetTenant(), g.GetNamespace()), name); !ok {
			all = append(all, fmt.Sprintf("there is no certificate %q in this region: its hosts are served without it", name))
		}
	}
	return all
}
