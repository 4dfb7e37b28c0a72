package consul

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/discovery"
)

// zoneKeys are the keys in the Meta of a service or node that give the zone if there is no locality.
var zoneKeys = []string{"zone", "availability-zone", "availability_zone"}

// entry has the fields of wire.ServiceEntry that are imported.
type entry struct {
	Node struct {
		listedNode
		Address  string
		Meta     map[string]string
		Locality wire.Locality
	}
	Service struct {
		definition
		ModifyIndex uint64
		Kind        string
		Ports       []wire.ServicePort
		Locality    wire.Locality
	}
	Checks []check
}

// definition has the fields of a service that every version of Consul accepts.
type definition struct {
	ID, Service, Address string
	Port                 int
	Tags                 []string
	Meta                 map[string]string
	Weights              wire.Weights
}

type checkKey struct{ Node, CheckID string }

type check struct {
	checkKey
	Status, ServiceName string
	ModifyIndex         uint64
}

// isImported is false for the proxies and gateways of Consul's mesh, and for what a provider has copied.
func (e *entry) isImported(tags []string) bool {
	return e.Service.Kind == "" && e.Service.Meta[wire.OriginKey] == "" && e.Node.Meta[wire.OriginKey] == "" && hasAll(e.Service.Tags, tags)
}

// hasAll ignores letter case, as Consul does for tags.
func hasAll(tags, required []string) bool {
	return !slices.ContainsFunc(required, func(want string) bool {
		return !slices.ContainsFunc(tags, func(tag string) bool { return strings.EqualFold(tag, want) })
	})
}

// endpointsOf converts the entries of one service. Consul's default weight of 1 becomes ours, unless the
// largest weight leaves no room for that.
func endpointsOf(entries []*entry) []discovery.Endpoint {
	scale := int(registry.DefaultWeight)
	for _, e := range entries {
		scale = min(scale, max(math.MaxUint16/max(e.Service.Weights.Passing, e.Service.Weights.Warning, 1), 1))
	}
	endpoints := make([]discovery.Endpoint, len(entries))
	for i, e := range entries {
		s := &e.Service
		out := discovery.Endpoint{
			Service: s.Service, ID: s.ID + "@" + e.Node.Node, Object: "node/" + e.Node.Node + "/service/" + s.ID,
			Address: cmp.Or(s.Address, e.Node.Address), Zone: e.zone(), Tags: s.Tags, Metadata: s.Meta, Health: e.health(),
		}
		out.Port, out.Ports = e.ports()
		weight := max(s.Weights.Passing, 1)
		if out.Health == pb.Health_HEALTH_WARNING && s.Weights.Passing > 0 {
			weight = s.Weights.Warning
		}
		out.Weight = uint32(min(max(weight*scale, 1), math.MaxUint16))
		endpoints[i] = out
	}
	return endpoints
}

// health is the worst status of the checks of the service and its node. Maintenance mode is a critical check.
func (e *entry) health() pb.Health {
	health := pb.Health_HEALTH_PASSING
	for _, c := range e.Checks {
		switch c.Status {
		case wire.Passing:
		case wire.Warning:
			health = pb.Health_HEALTH_WARNING
		default:
			return pb.Health_HEALTH_CRITICAL
		}
	}
	return health
}

func (e *entry) zone() string {
	zone := cmp.Or(e.Service.Locality.Zone, e.Node.Locality.Zone)
	for _, meta := range []map[string]string{e.Service.Meta, e.Node.Meta} {
		for _, key := range zoneKeys {
			zone = cmp.Or(zone, meta[key])
		}
	}
	return zone
}

func (e *entry) ports() (port uint32, named map[string]uint32) {
	port = portNumber(e.Service.Port)
	for _, p := range e.Service.Ports {
		if named == nil {
			named = map[string]uint32{}
		}
		if named[p.Name] = portNumber(p.Port); p.Default {
			port = cmp.Or(port, portNumber(p.Port))
		}
	}
	return port, named
}

// portNumber is 0 for an invalid port, which Consul's catalog accepts.
func portNumber(port int) uint32 {
	if port < 0 || port > math.MaxUint16 {
		return 0
	}
	return uint32(port)
}
