package gatewayapi

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/kubeport"
	registrypolicy "supercluster/registry/policy"
	"supercluster/registry/valid"
)

// namedPort points to the fields in which a policy names a service of its namespace.
type namedPort struct{ service, port *string }

func namedPorts(m proto.Message) (all []namedPort) {
	switch m := m.(type) {
	case *pb.Access:
		if x := m.GetExternal(); x != nil {
			all = append(all, namedPort{&x.Service, &x.Port})
		}
		if k := m.GetJwt().GetKeys(); k != nil {
			all = append(all, namedPort{&k.Service, &k.Port})
		}
	case *pb.Transform:
		if x := m.GetExtProc(); x != nil {
			all = append(all, namedPort{&x.Service, &x.Port})
		}
	case *pb.Telemetry:
		if t := m.GetTracing(); t != nil {
			all = append(all, namedPort{&t.Service, &t.Port})
		}
		if o := m.GetAccessLog().GetOtlp(); o != nil {
			all = append(all, namedPort{&o.Service, &o.Port})
		}
	case *pb.Waf:
		if name, _, own := strings.Cut(m.GetService(), "."); own { // `waf` alone is the tenant's
			all = append(all, namedPort{&name, new(string)})
		}
	}
	return all
}

// registerNamed registers the Services that a policy names, and returns a copy with the registry's names for their ports.
// A name that belongs to another service of the registry keeps meaning that one, so that no endpoint can take over its checks.
func (c *cluster) registerNamed(p Policy) proto.Message {
	m := proto.Clone(p.Message)
	for _, named := range namedPorts(m) {
		if *named.service == "" || valid.UnreservedLabel("", p.Namespace) != nil {
			continue
		}
		service := c.find(Reference{Kind: "Service", Namespace: p.Namespace, Name: *named.service})
		if port := namedServicePort(service, *named.port); port != 0 {
			b := Backend{Namespace: p.Namespace, Name: *named.service, Port: port}
			if names := c.ownServiceOf(b); names[0] == b.Name {
				c.backends[b], *named.port = true, names[1]
			}
		}
	}
	return m
}

// namedServicePort returns the number of a TCP port, or 0. Without a name, it is the default port. service can be nil.
func namedServicePort(service *object, name string) uint32 {
	if service == nil || service.spec.get("type").value() == "ExternalName" {
		return 0
	}
	ports := slices.DeleteFunc(slices.Clone(service.spec.get("ports").items()), func(f *field) bool {
		return f.get("protocol").or("TCP") != "TCP" || name != "" && f.get("name").value() != name
	})
	if len(ports) == 0 {
		return 0
	}
	rank := func(f *field) int { return kubeport.Rank(f.get("name").value(), "") }
	return slices.MinFunc(ports, func(a, b *field) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.get("port").number(0), b.get("port").number(0)))
	}).get("port").number(0)
}

// messageFor returns a policy as it is written in the namespace of a gateway. It keeps the service and the consumers of its own.
func (c *cluster) messageFor(s *served, p *policy) proto.Message {
	m := c.registerNamed(p.Policy)
	if access, ok := m.(*pb.Access); ok && p.Namespace != s.out.Namespace {
		if access.GetExternal().GetService() != "" {
			access.External.Namespace = p.Namespace
		}
		if registrypolicy.TakesConsumers(access) {
			access.ConsumerNamespace = p.Namespace
		}
	}
	return m
}

// withoutPortable returns a policy without the fields that messageFor keeps pointing to its own namespace.
func withoutPortable(m proto.Message) proto.Message {
	access, ok := m.(*pb.Access)
	if !ok {
		return m
	}
	return &pb.Access{Jwt: access.GetJwt(), Login: access.GetLogin()}
}

// registerForRecords registers the Services of the policies that are not written with a gateway. Its proxies enforce them too.
func (c *cluster) registerForRecords() {
	for _, p := range c.Policies {
		if p.isRecord() && p.Message != nil && len(c.out.Gateways) > 0 {
			c.registerNamed(p)
		}
	}
}

// consumerNamespaces returns Gateway.ConsumerNamespaces.
func (c *cluster) consumerNamespaces(s *served) (all []string) {
	for _, d := range s.policies {
		if registrypolicy.TakesConsumers(d.GetAccess()) {
			all = append(all, registrypolicy.ConsumerNamespace(d.GetAccess()))
		}
	}
	for _, d := range s.routes {
		for _, b := range d.GetRoute().GetBackends() {
			if c.takesConsumers[Reference{Kind: "Service", Namespace: b.GetNamespace(), Name: b.GetService()}] {
				all = append(all, b.GetNamespace())
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
