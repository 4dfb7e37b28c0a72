package outbound

import (
	"net"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

const (
	// Role takes the place of the client's role in the names of listeners, route configurations and hosts.
	Role ir.Role = "outbound"
	// OtherHost is the host for the open connections to an address that no longer leads to an HTTP port.
	OtherHost = "*"

	hostPrefix = "service:" // see ir.ServiceHost
	// destinationHeader selects the virtual host instead of Host. The listener overwrites it with the original
	// destination, and policies cannot set it.
	destinationHeader = policy.ScratchHeaderPrefix + "destination"
	// reconnect makes the application open a new connection, for which the listener decides again.
	reconnect = `function envoy_on_response(handle) handle:streamInfo():drainConnectionUponCompletion() end`
)

// Routes builds the route configuration, which never changes.
func (t *Table) Routes() (*resources.Resource, error) {
	name := resources.RouteName(Role, t.namespace)
	return resources.Encode(resources.Route, name, &routev3.RouteConfiguration{
		Name: name, Vhds: &routev3.Vhds{ConfigSource: resources.ConfigSource()},
		VhostHeader: destinationHeader, RequestHeadersToRemove: []string{destinationHeader},
	})
}

// Host returns a virtual host, whose domains are addresses. It returns false if there is none with that name.
func (t *Table) Host(name string) (ir.Host, bool) {
	if name == OtherHost {
		r := ir.Route{Prefix: "/", Target: "at this address", Policies: ir.Policies{Transform: &pb.Transform{Lua: reconnect}}}
		return ir.Host{Name: name, Domains: []string{"*"}, Routes: []ir.Route{r}}, true
	}
	to, ok := t.hosts[name]
	if !ok {
		return ir.Host{}, false
	}
	p := t.ports[to.cluster]
	h := p.host
	if to.way != balanced {
		r := p.direct
		r.Cluster, r.Tiered, r.Backups = t.clusterName(to), false, false
		h = ir.Host{Routes: []ir.Route{r}}
	}
	h.Name, h.Domains = name, nil
	for _, addr := range t.addresses[to] {
		if addr.Port() == 0 {
			h.Domains = append(h.Domains, net.JoinHostPort(addr.Addr().String(), "*"))
		} else {
			h.Domains = append(h.Domains, addr.String())
		}
	}
	return h, true
}
