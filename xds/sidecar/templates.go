package sidecar

import (
	"net/netip"
	"slices"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/anypb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// maxTemplates bounds the shapes that Templates keep. A mesh usually has a few.
const maxTemplates = 64

// Templates build inbound resources from parts that are encoded once: those of most instances differ only in names,
// addresses and intentions. The zero value is ready to use. It is not safe for concurrent use.
type Templates struct{ byShape map[shape]*template }

// shape is all that the resources of an instance with only HTTP ports depend on, apart from its values.
type shape struct {
	dialect         resources.Dialect
	proxyProtocol   pb.ProxyProtocol
	strict, private bool
	transparent     bool
	byRequest       bool // intentions have HTTP rules
	http            ir.HTTPOptions
	protocols       string // a byte for each port
}

type template struct {
	listener *resources.Template
	clusters []*resources.Template
	// host is the virtual host of any port. Its values are the name of the cluster, the encoded rules and the cluster for gRPC.
	host *resources.Template
	// allowListHosts are used instead for the policies that they fit, by allowList.rest.
	allowListHosts map[string]*resources.Template
}

// hostFor returns the template of the virtual hosts of an instance, and its second value.
func (t *template) hostFor(s shape, g *Guards) (*resources.Template, string, error) {
	list := g.allowList()
	if list.callers == "" {
		rules, err := g.requests()
		return t.host, string(rules.GetValue()), err
	}
	if host := t.allowListHosts[list.rest]; host != nil {
		return host, list.callers, nil
	}
	host, err := allowListHost(s.sample(), g.policy)
	if err != nil {
		return nil, "", err
	}
	if t.allowListHosts == nil || len(t.allowListHosts) >= maxTemplates {
		t.allowListHosts = map[string]*resources.Template{}
	}
	t.allowListHosts[list.rest] = host
	return host, list.callers, nil
}

// Build is like the function Build, but the listener and clusters may have Resource.Expand instead of bytes.
func (all *Templates) Build(i *Instance) (Inbound, error) {
	s, regular := i.shape()
	values := i.values()
	if !regular || i.Dialect.Builtin || slices.ContainsFunc(values.names, func(v string) bool { return v == "" || !utf8.ValidString(v) }) {
		return Build(i)
	}
	t, err := all.of(s)
	if err != nil {
		return Inbound{}, err
	}
	host, rules, err := t.hostFor(s, i.Guards)
	if err != nil {
		return Inbound{}, err
	}
	list := values.list()
	out := Inbound{Listener: t.listener.With(i.listenerName(), list)}
	for _, p := range i.Ports {
		out.Routes = append(out.Routes, host.ProtectedRoutes(i.routeName(p), []string{i.clusterName(p), rules, i.grpcClusterName(p)}))
		for _, to := range i.upstreamsOf(p) {
			out.Clusters = append(out.Clusters, t.clusters[len(out.Clusters)].With(i.clusterName(to), list))
		}
	}
	return out, nil
}

func (all *Templates) of(s shape) (*template, error) {
	if t := all.byShape[s]; t != nil {
		return t, nil
	}
	sample := s.sample()
	built, err := Build(sample)
	if err != nil {
		return nil, err
	}
	t, placeholders := &template{clusters: make([]*resources.Template, len(built.Clusters))}, sample.values().list()
	if t.listener, err = resources.NewTemplate(resources.Listener, built.Listener, placeholders); err != nil {
		return nil, err
	}
	for n, cluster := range built.Clusters {
		if t.clusters[n], err = resources.NewTemplate(resources.Cluster, cluster, placeholders); err != nil {
			return nil, err
		}
	}
	if t.host, err = hostTemplate(sample); err != nil {
		return nil, err
	}
	if all.byShape == nil || len(all.byShape) >= maxTemplates {
		all.byShape = map[shape]*template{}
	}
	all.byShape[s] = t
	return t, nil
}

func hostTemplate(sample *Instance) (*resources.Template, error) {
	const placeholder = "sample-rules"
	rules, err := requestRules(sample.Policy)
	if err != nil {
		return nil, err
	}
	rules.Value = []byte(placeholder)
	return hostWith(sample, rules, placeholder)
}

// hostWith returns the template of a virtual host whose rules contain a placeholder.
func hostWith(sample *Instance, rules *anypb.Any, placeholder string) (*resources.Template, error) {
	p := Port{Protocol: pb.Protocol_PROTOCOL_HTTP}
	m := sample.host(p, rules)
	sample.addGRPCRoutes(m, p)
	host, err := resources.Encode(resources.VirtualHost, "inbound", m)
	if err != nil {
		return nil, err
	}
	return resources.NewTemplate(resources.VirtualHost, host, []string{sample.clusterName(p), placeholder, sample.grpcClusterName(p)})
}

// shape returns false if no template fits. In particular, the filters of a TCP port contain its intentions.
func (i *Instance) shape() (shape, bool) {
	protocols := make([]byte, len(i.Ports))
	for n, p := range i.Ports {
		isHTTP := p.Protocol == pb.Protocol_PROTOCOL_HTTP || p.Protocol == pb.Protocol_PROTOCOL_HTTP2 || p.Protocol == pb.Protocol_PROTOCOL_GRPC
		if !isHTTP || (p.Name == "") != (n == 0) {
			return shape{}, false
		}
		protocols[n] = byte(p.Protocol)
	}
	s := shape{i.Dialect, i.ProxyProtocol, i.Policy.Strict, i.Private, i.Transparent, i.Guards.readRequests(), i.HTTP, string(protocols)}
	return s, i.TLS == nil && i.Guards != nil && len(i.Others)+len(i.Policy.Ports)+len(i.Access) == 0
}

// sample returns an instance of the shape whose values are distinct, and occur nowhere else in its resources.
func (s shape) sample() *Instance {
	address := netip.AddrFrom4([4]byte{192, 0, 2, 1})
	i := &Instance{
		Service: registry.ServiceOf("", "sample-namespace", "sample-service"), ID: "sample", Listen: netip.AddrPortFrom(address, 1),
		Dialect: s.dialect, ProxyProtocol: s.proxyProtocol, Private: s.private, Transparent: s.transparent, HTTP: s.http,
	}
	i.Policy.Strict = s.strict
	i.Guards = &Guards{policy: i.Policy, byRequest: &s.byRequest}
	name := ""
	for n, protocol := range []byte(s.protocols) {
		i.Ports = append(i.Ports, Port{Name: name, Addr: netip.AddrPortFrom(address, uint16(2+n)), Protocol: pb.Protocol(protocol)})
		name = "port-" + strconv.Itoa(n)
	}
	return i
}

// fieldValues are what differs between the instances of a shape. The addresses are encoded messages.
type fieldValues struct{ names, addresses []string }

func (v fieldValues) list() []string { return slices.Concat(v.names, v.addresses) }

func (i *Instance) values() fieldValues {
	v := fieldValues{
		names:     []string{i.listenerName(), i.Service.Name, i.Service.Namespace},
		addresses: []string{envoyconf.Deterministic(resources.SocketAddress(i.Listen))},
	}
	for _, p := range i.Ports {
		v.names = append(v.names, i.routeName(p), i.clusterName(p), i.grpcClusterName(p), ir.ServerName(i.Service, p.Name))
		v.addresses = append(v.addresses, envoyconf.Deterministic(resources.SocketAddress(p.Addr)))
	}
	return v
}
