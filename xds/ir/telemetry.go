package ir

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/merging"
	"supercluster/xds/naming"
)

// TelemetryOf returns what a listener logs and traces; nil: nothing. Envoys without a gateway have no name for theirs. Collectors are
// named as clusters, since each is in the namespace of its policy.
func TelemetryOf(v *registry.View, in registry.NamespaceKey, gateway, listener string) *pb.Telemetry {
	var out *pb.Telemetry
	for _, t := range listenerTargets(in, gateway, listener) {
		p, ok := v.TrafficPolicyFor(record.KindTelemetry, t)
		if !ok {
			continue
		}
		next := proto.CloneOf(p.Policy.(*pb.Telemetry))
		nameCollectors(next, t.Namespace)
		if out == nil {
			out = next
		} else {
			merging.Override(out.ProtoReflect(), next.ProtoReflect(), slices.Clone(out.GetLocked()))
		}
	}
	return out
}

// ServedLog is the log of one of the namespaces that a gateway serves. Its collector is named as the gateway's proxies call the cluster.
type ServedLog struct {
	registry.NamespaceKey
	Log *pb.AccessLog
}

// ServedLogs returns those of a gateway. One that another region wrote serves no other tenants here.
func ServedLogs(g *registry.GatewayView) (all []ServedLog) {
	own := g.Message.GetTenant()
	for _, s := range g.Message.GetServes() {
		in := registry.NamespaceOf(cmp.Or(s.GetTenant(), own), s.GetNamespace())
		if s.GetAccessLog() == nil || in.Tenant != own && g.Origin != nil {
			continue
		}
		log := proto.CloneOf(s.GetAccessLog())
		nameCollectors(&pb.Telemetry{AccessLog: log}, in.Namespace)
		if o := log.GetOtlp(); o.GetService() != "" && in.Tenant != own {
			o.Service = naming.OfTenant(in.Tenant, o.GetService())
		}
		all = append(all, ServedLog{in, log})
	}
	return all
}

// listenerTargets returns what the policies for a listener are for, the most general first.
func listenerTargets(in registry.NamespaceKey, gateway, listener string) []registry.TargetKey {
	if gateway == "" {
		return general(in)
	}
	return append(general(in), in.Target(pb.TargetKind_TARGET_KIND_GATEWAY, gateway), in.Target(pb.TargetKind_TARGET_KIND_LISTENER, gateway+"/"+listener))
}

// nameCollectors names the collectors of a policy as clusters.
func nameCollectors(m *pb.Telemetry, namespace string) {
	if o := m.GetAccessLog().GetOtlp(); o.GetService() != "" {
		o.Service, o.Port = naming.Name(o.GetService(), namespace, o.GetPort()), ""
	}
	if t := m.GetTracing(); t.GetService() != "" {
		t.Service, t.Port = naming.Name(t.GetService(), namespace, t.GetPort()), ""
	}
}

// requestTelemetry returns what the policies for a service and a route say of their requests, unless a more general one locks it. What
// listeners do is no part of it.
func (m *Mesh) requestTelemetry(v *registry.View, targets []registry.TargetKey) *pb.Telemetry {
	special := slices.IndexFunc(targets, func(t registry.TargetKey) bool {
		return t.Kind == pb.TargetKind_TARGET_KIND_SERVICE || t.Kind == pb.TargetKind_TARGET_KIND_ROUTE
	})
	if special < 0 {
		return nil
	}
	out := merged[*pb.Telemetry](m, v, record.KindTelemetry, targets[special:])
	if out == nil {
		return nil
	}
	if locked := merged[*pb.Telemetry](m, v, record.KindTelemetry, targets[:special]).GetLocked(); len(locked) > 0 {
		out = proto.CloneOf(out)
		for _, name := range locked {
			out.ProtoReflect().Clear(out.ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(name)))
		}
	}
	return out
}

// Collectors returns the clusters that a listener needs for what it logs and traces.
func Collectors(t *pb.Telemetry) []string {
	return slices.DeleteFunc([]string{t.GetAccessLog().GetOtlp().GetService(), t.GetTracing().GetService()}, func(cluster string) bool { return cluster == "" })
}

// collectors notes the clusters that Envoys without a gateway need for what they log and trace.
func (s *step) collectors(c registry.Changes) {
	m, touched := s.mesh, map[string]bool{}
	all := c.All || c.Tenancy
	for t := range c.Targets {
		if t.Tenant == m.tenant {
			touched[t.Namespace] = true
			all = all || t.Kind == pb.TargetKind_TARGET_KIND_TENANT
		}
	}
	if all {
		for name := range m.namespaces {
			touched[name] = true
		}
		for ns := range s.view.Namespaces(m.tenant) {
			touched[ns.GetName()] = true
		}
		m.shared = Collectors(TelemetryOf(s.view, registry.NamespaceOf(m.tenant, ""), "", ""))
	}
	for name := range touched {
		s.collect(name, Collectors(TelemetryOf(s.view, registry.NamespaceOf(m.tenant, name), "", "")))
	}
	for _, cluster := range m.shared {
		if !s.clusters[cluster] {
			continue
		}
		for name := range m.namespaces {
			s.changeOf(name).clusters[cluster] = true // it may have come into being
		}
	}
}

func (s *step) collect(namespace string, now []string) {
	if s.mesh.namespaces[namespace] == nil && len(now) == 0 {
		return
	}
	ns := s.mesh.namespaceOf(namespace)
	if slices.Equal(ns.collectors, now) {
		return
	}
	for _, cluster := range slices.Concat(ns.collectors, now) {
		s.changeOf(namespace).clusters[cluster] = true
	}
	ns.collectors = now
}

func collectorWarnings(m *pb.Telemetry, targets Targets) []string {
	var all []string
	note := func(what, service, port string) {
		if service == "" {
			return
		}
		t := targets("", service)
		all = append(all, missing(service, port, t, what+" are dropped")...)
		if t.Known && port == "" && t.Protocol != pb.Protocol_PROTOCOL_GRPC && t.Protocol != pb.Protocol_PROTOCOL_HTTP2 {
			all = append(all, fmt.Sprintf("OTLP requires gRPC, but service %q is not defined as a gRPC service, so %s are dropped: run supercluster service put %s --protocol grpc", service, what, service))
		}
	}
	note("logs", m.GetAccessLog().GetOtlp().GetService(), m.GetAccessLog().GetOtlp().GetPort())
	note("spans", m.GetTracing().GetService(), m.GetTracing().GetPort())
	return all
}
