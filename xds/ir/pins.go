package ir

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/registry/policy"
	"supercluster/xds/naming"
)

// pin is a port of a service in one region, as a backend of a route asks for it. It has a cluster of its own, with the
// endpoints of that region alone. A backend with `connection` has one too, a variant, and may name no region.
type pin struct {
	service      registry.ServiceKey
	port, region string
	hashed       bool // it asks for the hashed copy, and may name no region
	protocol     pb.Protocol
	tls          string // an encoded ConnectionTLS
	timeout      time.Duration
}

// variantMark precedes the digest of the connection in the name of a variant. It follows `@` and the region, if any.
const variantMark = "_via"

// IsVariant reports whether a cluster is that of a backend with `connection`, or a copy of one.
func IsVariant(name string) bool { return strings.Contains(name, variantMark) }

// cutVariant returns the cluster of which a name is a variant. Other names are returned unchanged.
func cutVariant(name string) string {
	name, _, _ = strings.Cut(name, variantMark)
	return strings.TrimSuffix(name, "@")
}

// with returns the pin for the same endpoints and a connection.
func (p pin) with(c *pb.BackendConnection) pin {
	p.protocol, p.tls, p.timeout = policy.ConnectionProtocol(c), "", c.GetTimeout().AsDuration()
	if c.GetTls() != nil {
		encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(c.GetTls()) // it was decoded, so it encodes
		p.tls = "\x00" + string(encoded)                                            // never empty
	}
	return p
}

func (p pin) connects() bool {
	return p.protocol != pb.Protocol_PROTOCOL_UNSPECIFIED || p.tls != "" || p.timeout != 0
}

// plain returns the name of the plain cluster.
func (p pin) plain() string { return naming.Name(p.service.Name, p.service.Namespace, p.port) }

// connectionTLS returns nil if the pin does not ask for TLS.
func (p pin) connectionTLS() *pb.ConnectionTLS {
	if p.tls == "" {
		return nil
	}
	t := &pb.ConnectionTLS{}
	_ = proto.Unmarshal([]byte(p.tls[1:]), t) // it was encoded by with
	return t
}

// effective drops a connection that changes nothing. One with TLS is kept even if the service has its own, so that
// no request is sent in plaintext when the service loses that.
func (m *Mesh) effective(p pin) pin {
	if p.tls == "" && p.timeout == 0 && p.connects() && m.clusters[p.plain()].Protocol == p.protocol {
		return p.with(nil)
	}
	return p
}

// choices returns the clusters that decide where a backend with the pin leads.
func (p pin) choices() []string {
	names := []string{p.name()}
	if p.connects() {
		names = append(names, p.with(nil).name(), p.plain())
	}
	return names
}

// secure makes a cluster use the TLS of a connection, unless its service has its own.
func (c *Cluster) secure(t *pb.ConnectionTLS) {
	if c.Connection = nil; t != nil && c.TLS == nil {
		c.Connection, c.TLS = t, &pb.BackendTLS{Ca: cmp.Or(t.GetCa(), policy.SystemCA), Name: t.GetSni(), Sni: t.GetSni()}
		if t.GetInsecureSkipVerify() {
			c.TLS = &pb.BackendTLS{Sni: t.GetSni(), InsecureSkipVerify: true}
		}
	}
}

// lacksTunnel reports whether a connection has through_sidecars, and the clients do not implement it.
func (m *Mesh) lacksTunnel(t *pb.ConnectionTLS) bool {
	return t.GetThroughSidecars() && m.resolver != ResolverBuiltin
}

// Variant is a cluster with the TLS that a listener asks for.
type Variant struct {
	Of  string // the plain cluster
	TLS *pb.ConnectionTLS
}

// Variant returns the cluster and the endpoints of a variant, still under the name of the plain cluster.
func (m *Mesh) Variant(v *registry.View, x Variant) (Cluster, Endpoints, bool) {
	c, ok := m.clusters[x.Of]
	if !ok {
		return c, Endpoints{}, false
	}
	c.secure(x.TLS)
	e := *m.endpoints[x.Of]
	if m.trust == nil && c.Sidecars || m.lacksTunnel(x.TLS) { // see plan.Query.TLS
		q := m.query(c.Service, c.Port, c.Policies)
		q.TLS, q.EndToEnd = true, m.lacksTunnel(x.TLS)
		p, _ := plan.For(v, m.reach, m.client, q)
		e = *endpointsOf(c, &p)
		e.Near = m.endpoints[x.Of].Near
		c.Resolved = e.toResolve(m.resolver)
	}
	return c, e, true
}

func (p pin) name() string {
	name := p.plain()
	if p.region != "" || p.connects() {
		name += "@" + p.region
	}
	if p.connects() {
		settings := p.protocol.String()
		if p.timeout != 0 {
			settings += " " + p.timeout.String()
		}
		sum := sha256.Sum256([]byte(settings + p.tls))
		name += variantMark + hex.EncodeToString(sum[:12])
	}
	if p.hashed {
		return HashedName(name)
	}
	return name
}

// pinOf returns the pin for a backend of a route in a namespace.
func (m *Mesh) pinOf(b *pb.Backend, namespace string) pin {
	return pin{service: m.service(cmp.Or(b.GetNamespace(), namespace), b.GetService()), port: b.GetPort(), region: b.GetRegion()}.with(b.GetConnection())
}

// pinsOf returns what a route asks for in one region, or with a connection.
func (m *Mesh) pinsOf(r *pb.Route, namespace string) []pin {
	var all []pin
	for _, b := range slices.Concat(r.GetBackends(), mirrorBackends(r)) {
		if b.GetRegion() != "" || b.GetConnection() != nil {
			all = append(all, m.pinOf(b, namespace))
		}
	}
	return all
}

// mirrorBackends returns the mirrors of a route that have a connection, in the form of backends.
func mirrorBackends(r *pb.Route) (all []*pb.Backend) {
	for _, to := range policy.MirrorsOf(r) {
		if c := to.GetConnection(); c != nil {
			all = append(all, &pb.Backend{Service: to.GetService(), Namespace: to.GetNamespace(), Port: to.GetPort(), Connection: c})
		}
	}
	return all
}

// pin adds n to the number of routes that ask for each pin. It notes the services that have to be planned again, since
// that is the first such route or was the last.
func (s *step) pin(pins []pin, n int) {
	m := s.mesh
	for _, p := range pins {
		if m.pins[p.service] == nil {
			m.pins[p.service] = map[pin]int{}
		}
		was := m.pins[p.service][p]
		if m.pins[p.service][p] = was + n; was == 0 || was+n == 0 {
			s.pinned[p.service] = struct{}{}
		}
		if was+n == 0 {
			delete(m.pins[p.service], p)
		}
		if len(m.pins[p.service]) == 0 {
			delete(m.pins, p.service)
		}
	}
}

// pins plans the clusters that the pins of a service ask for, and returns their names.
func (s *step) pins(k registry.ServiceKey, policies Policies) []string {
	m := s.mesh
	all := map[string]pin{}
	for p := range m.pins[k] {
		if p = m.effective(p); p.name() != p.plain() {
			all[p.name()] = p
		}
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		policies := policies
		if all[name].hashed {
			if HashOf(policies.Resilience) != nil {
				continue
			}
			policies = policies.Hashed()
		}
		q := m.query(k, all[name].port, policies)
		tls := all[name].connectionTLS()
		q.Region, q.TLS, q.EndToEnd = all[name].region, tls != nil, m.lacksTunnel(tls)
		if p, ok := plan.For(s.view, m.reach, m.client, q); ok {
			names = append(names, name)
			protocol := cmp.Or(all[name].protocol, p.Protocol)
			s.cluster(Cluster{
				Name: name, Service: k, Port: q.Port, Region: q.Region, Protocol: protocol, Policies: policies,
				Connection: tls, ConnectTimeout: all[name].timeout,
			}, p)
		}
	}
	return names
}
