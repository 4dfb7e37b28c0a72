package sidecar

import (
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"net/netip"
	"slices"
	"sync"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/anypb"
)

// errInvalid marks a response that Envoy would reject.
var errInvalid = errors.New("invalid response")

// Type is a type of resource.
type Type int

// The types, in the order in which Envoy first subscribes to them.
const (
	Clusters Type = iota
	Secrets
	Endpoints
	Listeners
	Routes
	VirtualHosts
	typeCount
)

var (
	messages = [typeCount]proto.Message{
		Clusters: &clusterv3.Cluster{}, Secrets: &tlsv3.Secret{}, Endpoints: &endpointv3.ClusterLoadAssignment{},
		Listeners: &listenerv3.Listener{}, Routes: &routev3.RouteConfiguration{}, VirtualHosts: &routev3.VirtualHost{},
	}
	typeURLs = func() (urls [typeCount]string) {
		for t, m := range messages {
			urls[t] = "type.googleapis.com/" + string(proto.MessageName(m))
		}
		return urls
	}()
)

// Endpoint is one endpoint of a cluster.
type Endpoint struct {
	Address netip.AddrPort
	Weight  uint32
}

// reference names a resource that another one needs. That of virtual hosts has no name, and means all.
type reference struct {
	typ  Type
	name string
}

// resource is one version of a resource. It is immutable, and shared by the sidecars that have it.
type resource struct {
	name, version string
	hash          uint64
	needs         []reference
	// endpoints are sorted by address.
	endpoints []Endpoint
}

// Decoder decodes a resource once for all sidecars. It keeps the latest version of each name.
type Decoder struct {
	seed maphash.Seed
	// latest maps names to resources. Thousands of goroutines would queue behind a lock whose holder is not scheduled.
	latest [typeCount]sync.Map
}

// NewDecoder returns an empty Decoder.
func NewDecoder() *Decoder { return &Decoder{seed: maphash.MakeSeed()} }

// response is a DeltaDiscoveryResponse.
type response struct {
	typ       Type
	nonce     string
	resources []*resource
	removed   []string
}

// fields calls visit with each length-delimited field of a message.
func fields(b []byte, visit func(field protowire.Number, value []byte)) error {
	for len(b) > 0 {
		field, kind, n := protowire.ConsumeField(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		if kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(b[protowire.SizeTag(field):])
			visit(field, value)
		}
		b = b[n:]
	}
	return nil
}

func (d *Decoder) response(message []byte) (response, error) {
	const fieldResources, fieldTypeURL, fieldNonce, fieldRemoved = 2, 4, 5, 6
	r := response{typ: -1}
	var encoded [][]byte
	err := fields(message, func(field protowire.Number, value []byte) {
		switch field {
		case fieldResources:
			encoded = append(encoded, value)
		case fieldTypeURL:
			r.typ = Type(slices.Index(typeURLs[:], string(value)))
		case fieldNonce:
			r.nonce = string(value)
		case fieldRemoved:
			r.removed = append(r.removed, string(value))
		}
	})
	if err != nil || r.typ < 0 {
		return r, cmp.Or(err, errors.New("unknown type"))
	}
	for _, b := range encoded {
		one, err := d.resource(r.typ, b)
		if err != nil {
			return r, err
		}
		if one != nil {
			r.resources = append(r.resources, one)
		}
	}
	return r, nil
}

// resource decodes a Resource message. It returns nil for one without content.
func (d *Decoder) resource(t Type, encoded []byte) (*resource, error) {
	const fieldVersion, fieldResource, fieldName, fieldAnyValue = 1, 2, 3, 2
	var name, version, packed, value []byte
	err := fields(encoded, func(field protowire.Number, b []byte) {
		switch field {
		case fieldVersion:
			version = b
		case fieldResource:
			packed = b
		case fieldName:
			name = b
		}
	})
	if err != nil || packed == nil {
		return nil, err
	}
	hash := maphash.Bytes(d.seed, packed)
	found, _ := d.latest[t].Load(string(name))
	if known, ok := found.(*resource); ok && known.hash == hash && known.version == string(version) {
		return known, nil
	}
	r := &resource{name: string(name), version: string(version), hash: hash}
	err = fields(packed, func(field protowire.Number, b []byte) {
		if field == fieldAnyValue {
			value = b
		}
	})
	if err = cmp.Or(err, r.decode(t, value)); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	d.latest[t].Store(r.name, r)
	return r, nil
}

func (r *resource) decode(t Type, value []byte) error {
	m := messages[t].ProtoReflect().New()
	if err := proto.Unmarshal(value, m.Interface()); err != nil {
		return err
	}
	switch m := m.Interface().(type) {
	case *endpointv3.ClusterLoadAssignment:
		return r.readEndpoints(m)
	case *routev3.RouteConfiguration:
		if m.GetVhds() != nil {
			r.need(VirtualHosts, "")
		}
	case *clusterv3.Cluster:
		if m.GetType() == clusterv3.Cluster_EDS {
			r.need(Endpoints, cmp.Or(m.GetEdsClusterConfig().GetServiceName(), m.GetName()))
		}
	}
	if t != Clusters && t != Listeners {
		return nil
	}
	return r.findReferences(m.Descriptor(), value)
}

// findReferences searches an encoded message and those in it. Decoding them all would cost more than the servers need to build them.
func (r *resource) findReferences(message protoreflect.MessageDescriptor, encoded []byte) error {
	var m proto.Message
	switch message.FullName() {
	case "google.protobuf.Any":
		m = &anypb.Any{}
	case "envoy.extensions.transport_sockets.tls.v3.SdsSecretConfig":
		m = &tlsv3.SdsSecretConfig{}
	case "envoy.extensions.filters.network.http_connection_manager.v3.Rds":
		m = &hcmv3.Rds{}
	default:
		var inner error
		err := fields(encoded, func(number protowire.Number, value []byte) {
			if field := message.Fields().ByNumber(number); inner == nil && field != nil && field.Message() != nil {
				inner = r.findReferences(field.Message(), value)
			}
		})
		return cmp.Or(err, inner)
	}
	if err := proto.Unmarshal(encoded, m); err != nil {
		return err
	}
	if packed, ok := m.(*anypb.Any); ok {
		if content, err := protoregistry.GlobalTypes.FindMessageByURL(packed.GetTypeUrl()); err == nil {
			return r.findReferences(content.Descriptor(), packed.GetValue())
		}
	}
	r.readReference(m)
	return nil
}

func (r *resource) readReference(m proto.Message) {
	switch m := m.(type) {
	case *tlsv3.SdsSecretConfig:
		if m.GetSdsConfig().GetAds() != nil {
			r.need(Secrets, m.GetName())
		}
	case *hcmv3.Rds:
		r.need(Routes, m.GetRouteConfigName())
	}
}

func (r *resource) need(t Type, name string) {
	if ref := (reference{t, name}); !slices.Contains(r.needs, ref) {
		r.needs = append(r.needs, ref)
	}
}

func (r *resource) readEndpoints(m *endpointv3.ClusterLoadAssignment) error {
	for _, locality := range m.GetEndpoints() {
		for _, e := range locality.GetLbEndpoints() {
			socket := e.GetEndpoint().GetAddress().GetSocketAddress()
			ip, err := netip.ParseAddr(socket.GetAddress())
			if err != nil {
				return err
			}
			r.endpoints = append(r.endpoints, Endpoint{netip.AddrPortFrom(ip, uint16(socket.GetPortValue())), e.GetLoadBalancingWeight().GetValue()})
		}
	}
	slices.SortFunc(r.endpoints, func(a, b Endpoint) int { return a.Address.Compare(b.Address) })
	return nil
}
