package convert

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/consulname"
	"supercluster/registry/valid"
)

// maxNativePorts is the number of named ports that an instance can have.
const maxNativePorts = 32

// serviceFields is the content of ConsulService.fields.
type serviceFields struct {
	// IPTags stands for the tagged addresses that IPAddresses returns.
	IPTags bool `json:"IP,omitempty"`
	// Server is the address of the node, if that is a server and the service has its own address. Other
	// regions cannot learn it otherwise, because a server's node usually has no record.
	Server            string                         `json:",omitempty"`
	Kind              string                         `json:",omitempty"`
	TaggedAddresses   map[string]wire.ServiceAddress `json:",omitempty"`
	Port              *int                           `json:",omitempty"`
	Ports             []wire.ServicePort             `json:",omitempty"`
	SocketPath        string                         `json:",omitempty"`
	Weights           *wire.Weights                  `json:",omitempty"`
	EnableTagOverride bool                           `json:",omitempty"`
	Proxy             *wire.Proxy                    `json:",omitempty"`
	Native            bool                           `json:",omitempty"`
	Locality          *wire.Locality                 `json:",omitempty"`
	// EmptyMeta tells `"Meta": {}` from no metadata, which reads back as null.
	EmptyMeta bool `json:",omitempty"`
}

// The most common values of the fields are read without parsing. onlyIPTags is also shared.
const (
	onlyIPTags     = `{"IP":true}`
	ipTagsOnServer = `{"IP":true,"Server":"`
)

func decodeService(stored string) serviceFields {
	if stored == onlyIPTags {
		return serviceFields{IPTags: true}
	}
	if rest, ok := strings.CutPrefix(stored, ipTagsOnServer); ok {
		if server, ok := strings.CutSuffix(rest, `"}`); ok && !strings.ContainsAny(server, `"\`) {
			return serviceFields{IPTags: true, Server: server}
		}
	}
	f := decode[serviceFields](stored)
	if f.Proxy != nil {
		_ = f.Proxy.Normalize() // stored instances can have parts that clients cannot decode
	}
	return f
}

// AddressOfNode returns the address of an instance's node, if the instance itself tells it.
func AddressOfNode(in *pb.Instance) (string, bool) {
	form := in.GetConsul()
	if form.GetNodeAddress() {
		return unless(in.GetAddress(), NoAddress), true
	}
	if !strings.Contains(form.GetFields(), `"Server":`) {
		return "", false
	}
	server := decodeService(form.GetFields()).Server
	return server, server != ""
}

// IPAddresses returns the tagged addresses that an agent adds to a service with an IP address, or nil.
func IPAddresses(address string, port int) map[string]wire.ServiceAddress {
	addr, err := netip.ParseAddr(address)
	if err != nil {
		return nil
	}
	at := wire.ServiceAddress{Address: address, Port: port}
	if addr.Unmap().Is4() {
		return map[string]wire.ServiceAddress{"lan_ipv4": at, "wan_ipv4": at}
	}
	return map[string]wire.ServiceAddress{"lan_ipv6": at, "wan_ipv6": at}
}

// Defined returns the service of a normalized definition.
func Defined(d *wire.ServiceDefinition) *wire.Service {
	s := &wire.Service{
		Kind: d.Kind, ID: d.ID, Service: d.Name, Tags: d.Tags, Address: d.Address, TaggedAddresses: d.TaggedAddresses,
		Meta: d.Meta, Port: d.Port, Ports: d.Ports, SocketPath: d.SocketPath, Weights: d.Weights,
		EnableTagOverride: d.EnableTagOverride, Locality: d.Locality,
	}
	if d.Proxy != nil {
		s.Proxy = *d.Proxy
	}
	if d.Connect != nil {
		s.Connect.Native = d.Connect.Native
	}
	return s
}

// Instance returns the instance for a service on a node, without checks.
func Instance(ns registry.NamespaceKey, s *wire.Service, nodeName, nodeAddress string) *pb.Instance {
	return instance(ns, s, nodeName, nodeAddress, "")
}

// InstanceOnServer is like Instance for the node of a server.
func InstanceOnServer(ns registry.NamespaceKey, s *wire.Service, nodeName, nodeAddress string) *pb.Instance {
	if s.Address == "" {
		return Instance(ns, s, nodeName, nodeAddress)
	}
	return instance(ns, s, nodeName, nodeAddress, nodeAddress)
}

func instance(ns registry.NamespaceKey, s *wire.Service, nodeName, nodeAddress, server string) *pb.Instance {
	node := consulname.Node(nodeName)
	in := &pb.Instance{
		Tenant: ns.Tenant, Namespace: ns.Namespace, Service: consulname.Service(s.Service), Id: consulname.Instance(s.ID, node),
		Node: node, Address: nativeAddress(cmp.Or(s.Address, nodeAddress)), Ports: nativePorts(s.Ports),
		Weight: nativeWeight(s.Weights), Tags: nativeTags(s.Tags), Metadata: s.Meta, SidecarPort: uint32(s.SidecarPort()),
	}
	if port := defaultPort(s); port > 0 && port <= math.MaxUint16 && in.Address != NoAddress {
		in.Port = uint32(port)
	} else {
		in.Ports = nil
	}
	if s.Locality != nil && valid.Zone("", s.Locality.Zone) == nil {
		in.Zone = s.Locality.Zone
	}
	in.Consul = &pb.ConsulService{
		Name: unless(s.Service, in.Service), Id: s.ID, Address: unless(s.Address, in.Address), NodeAddress: s.Address == "",
		Fields: encodeService(s, in, server),
	}
	if !slices.Equal(s.Tags, in.Tags) {
		in.Consul.Tags = s.Tags
	}
	return in
}

func encodeService(s *wire.Service, in *pb.Instance, server string) string {
	f := serviceFields{
		Server: server, Kind: s.Kind, TaggedAddresses: s.TaggedAddresses, Ports: s.Ports, SocketPath: s.SocketPath,
		EnableTagOverride: s.EnableTagOverride, Native: s.Connect.Native, Locality: s.Locality, EmptyMeta: isEmpty(s.Meta),
	}
	if len(s.TaggedAddresses) == 2 && maps.Equal(s.TaggedAddresses, IPAddresses(s.Address, s.Port)) {
		f.IPTags, f.TaggedAddresses = true, nil
	}
	if s.Port != int(in.GetPort()) {
		f.Port = &s.Port
	}
	if s.Weights != nil && *s.Weights != (wire.Weights{Passing: 1, Warning: 1}) {
		f.Weights = s.Weights
	}
	if !reflect.ValueOf(&s.Proxy).Elem().IsZero() {
		f.Proxy = &s.Proxy
	}
	if stored := encode(&f); stored != onlyIPTags {
		return stored
	}
	return onlyIPTags
}

// isEmpty reports whether a map was written as {}.
func isEmpty(m map[string]string) bool { return m != nil && len(m) == 0 }

func defaultPort(s *wire.Service) int {
	if at := slices.IndexFunc(s.Ports, func(p wire.ServicePort) bool { return p.Default }); at >= 0 && s.Port == 0 {
		return s.Ports[at].Port
	}
	return s.Port
}

// nativePorts returns the named ports that proxies can use.
func nativePorts(ports []wire.ServicePort) map[string]uint32 {
	if len(ports) == 0 {
		return nil
	}
	native := map[string]uint32{}
	for _, p := range ports {
		name := strings.ReplaceAll(strings.ToLower(p.Name), "_", "-")
		if valid.IsLabel(name) && p.Port > 0 && p.Port <= math.MaxUint16 && native[name] == 0 && len(native) < maxNativePorts {
			native[name] = uint32(p.Port)
		}
	}
	return native
}

// nativeWeight scales a weight so that Consul's default of 1 equals the native default.
func nativeWeight(w *wire.Weights) uint32 {
	if w == nil || w.Passing < 1 {
		return registry.DefaultWeight
	}
	return uint32(min(min(w.Passing, math.MaxUint16)*registry.DefaultWeight, math.MaxUint16))
}

// nativeTags returns the tags that the registry accepts, sorted and without repetitions.
func nativeTags(tags []string) []string {
	native := slices.DeleteFunc(slices.Clone(tags), func(tag string) bool { return tag == "" || valid.Line("", tag, len(tag)) != nil })
	slices.Sort(native)
	return slices.Compact(native)
}

// ServiceName returns the name of an instance's service as it was written.
func ServiceName(in *pb.Instance) string { return cmp.Or(in.GetConsul().GetName(), in.GetService()) }

// ServiceID returns the service ID of an instance.
func ServiceID(in *pb.Instance) string { return cmp.Or(in.GetConsul().GetId(), in.GetId()) }

// Tags returns the tags of an instance as they were written. The result is never nil.
func Tags(in *pb.Instance) []string {
	if tags := in.GetConsul().GetTags(); len(tags) > 0 {
		return tags
	}
	if tags := in.GetTags(); len(tags) > 0 {
		return tags
	}
	return []string{}
}

// Service returns the service that an instance stands for.
func Service(in *registry.InstanceView) *wire.Service {
	s := ServiceOf(in.Instance)
	s.Partition, s.Namespace = tenancy(in)
	s.Indexes = wire.Indexes{CreateIndex: in.CreateRevision, ModifyIndex: in.ModifyRevision}
	return s
}

// ServiceOf is like Service, but omits the indexes and the namespace.
func ServiceOf(in *pb.Instance) *wire.Service {
	s := &wire.Service{
		ID: ServiceID(in), Service: ServiceName(in), Tags: Tags(in), Address: in.GetAddress(), Meta: in.GetMetadata(),
		Port: int(in.GetPort()), Weights: &wire.Weights{Passing: 1, Warning: 1},
	}
	form := in.GetConsul()
	if form == nil {
		describeNative(s, in)
		return s
	}
	if form.GetNodeAddress() || form.GetAddress() != "" {
		s.Address = form.GetAddress()
	}
	f := decodeService(form.GetFields())
	s.Kind, s.TaggedAddresses, s.Ports, s.SocketPath = f.Kind, f.TaggedAddresses, f.Ports, f.SocketPath
	s.EnableTagOverride, s.Connect.Native, s.Locality, s.Weights = f.EnableTagOverride, f.Native, f.Locality, cmp.Or(f.Weights, s.Weights)
	if f.EmptyMeta && len(s.Meta) == 0 {
		s.Meta = map[string]string{}
	}
	if f.Port != nil {
		s.Port = *f.Port
	}
	if f.IPTags {
		s.TaggedAddresses = IPAddresses(s.Address, s.Port)
	}
	if f.Proxy != nil {
		s.Proxy = *f.Proxy
	}
	return s
}

// describeNative adds the weight, zone and named ports of an instance that was registered natively.
func describeNative(s *wire.Service, in *pb.Instance) {
	s.Weights.Passing = max(int(in.GetWeight()+registry.DefaultWeight/2)/registry.DefaultWeight, 1) // the inverse of nativeWeight
	// A provider that follows this API must not import the instance again.
	if origin := in.GetOrigin(); origin.GetProvider() == "consul" {
		s.Meta = map[string]string{wire.OriginKey: origin.GetDiscovery()}
		maps.Copy(s.Meta, in.GetMetadata())
	}
	if in.GetZone() != "" {
		s.Locality = &wire.Locality{Region: in.GetRegion(), Zone: in.GetZone()}
	}
	if len(in.GetPorts()) == 0 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(in.GetPorts())) {
		s.Ports = append(s.Ports, wire.ServicePort{Name: name, Port: int(in.GetPorts()[name])})
	}
	if at := slices.IndexFunc(s.Ports, func(p wire.ServicePort) bool { return p.Port == s.Port }); at >= 0 {
		s.Ports[at].Default = true
	} else if in.GetPorts()["default"] == 0 {
		s.Ports = append(s.Ports, wire.ServicePort{Name: "default", Port: s.Port, Default: true})
	}
}
