package ir

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/naming"
)

// ExtProcCluster returns the name of the cluster of the service that looks at requests and responses; empty if a policy names
// none.
func ExtProcCluster(t *pb.Transform) string {
	if x := t.GetExtProc(); x.GetService() != "" {
		return naming.Name(x.GetService(), t.GetNamespace(), x.GetPort())
	}
	return ""
}

// keepExtProc lets a merged policy be in the namespace of the one whose service it names, since that is where the service is.
func keepExtProc(merged, general, special registry.TrafficPolicy, locked []string) {
	to, ok := merged.(*pb.Transform)
	if !ok || special.(*pb.Transform).GetExtProc().GetService() != "" && !slices.Contains(locked, "ext_proc") {
		return
	}
	of := general.(*pb.Transform)
	to.Tenant, to.Namespace = of.GetTenant(), of.GetNamespace()
}

// addFilter notes the services that look at requests of a route, so that Envoys have their clusters.
func (m *Mesh) addFilter(r *Route, p Policies) {
	for _, name := range filterClusters(p) {
		r.Filters = append(r.Filters, Backend{Target: name, Cluster: m.clusters[name].Name})
	}
}

// filterClusters returns the names of the clusters of all services that look at requests.
func filterClusters(p Policies) []string {
	all := []string{ExtProcCluster(p.Transform), naming.WAFCluster(p.WAF)}
	all = slices.Concat(all, p.accessClusters(), pageClusters(p.Transform))
	return slices.DeleteFunc(all, func(name string) bool { return name == "" })
}

func extProcWarnings(x *pb.ExtProc, targets Targets) []string {
	if x.GetService() == "" {
		return nil
	}
	without := "requests are rejected"
	if x.GetOnError() == pb.OnError_ON_ERROR_ALLOW {
		without = "requests bypass the service"
	}
	t := targets("", x.GetService())
	all := missing(x.GetService(), x.GetPort(), t, without)
	if t.Known && x.GetPort() == "" && t.Protocol != pb.Protocol_PROTOCOL_GRPC && t.Protocol != pb.Protocol_PROTOCOL_HTTP2 {
		all = append(all, fmt.Sprintf("ext_proc requires gRPC, but service %q is not defined as a gRPC service, so %s: run supercluster service put %s --protocol grpc", x.GetService(), without, x.GetService()))
	}
	return all
}

func wafWarnings(p *pb.Waf, targets Targets) []string {
	without := "requests are rejected"
	if p.GetMode() == pb.WafMode_WAF_MODE_DETECT || p.GetOnError() == pb.OnError_ON_ERROR_ALLOW {
		without = "requests are not inspected"
	}
	service, namespace, _ := strings.Cut(cmp.Or(p.GetService(), "waf"), ".")
	all := missing(service, "", targets(cmp.Or(namespace, registry.DefaultNamespace), service), without)
	if len(all) > 0 {
		all[0] = "for Envoy only, " + all[0] + ": start supercluster waf, which the built-in proxy does not need"
	}
	return all
}

// ImplicitFilters returns the clusters that look at the requests of the implicit route to a service of the proxy's
// own namespace, whether they exist or not. Other routes have them in Filters.
func (r Route) ImplicitFilters() []string {
	if r.Name != "" || r.Rule != nil || r.Foreign {
		return nil
	}
	return filterClusters(r.Policies)
}
