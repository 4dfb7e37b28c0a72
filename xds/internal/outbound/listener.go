package outbound

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	originalv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/original_dst/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	earlyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"
	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/addressing"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// The kernel redirects connections to loopback. On any other address, other hosts could call with the sidecar's identity.
var (
	listen4 = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), resources.OutboundPort)
	listen6 = netip.AddrPortFrom(netip.IPv6Loopback(), resources.OutboundPort)
)

// Manager is the filter chain that all HTTP destinations share.
type Manager struct {
	chain *listenerv3.FilterChain
	// builtin takes the place of chain for the built-in proxy.
	builtin *pb.BuiltinListener
	missing resources.Features
	plain   *Manager // see resources.Resource.Plain
}

// NewManager derives the chain from that of a sidecar with a listen address.
func NewManager(d resources.Dialect, namespace string, o resources.Observed) (*Manager, error) {
	// A service that needs a PROXY header can appear at any time, which must not replace the chain.
	o.Source, o.ProxyProtocol = string(ir.RoleSidecar), true
	if d.Builtin {
		usual, err := resources.BuiltinSidecarListener(namespace, listen4, o)
		if err != nil {
			return nil, err
		}
		return builtinManagerOf(namespace, usual)
	}
	usual, err := d.Listener(resources.EnvoyListener(ir.RoleSidecar, namespace, listen4, 0, o))
	if err != nil {
		return nil, err
	}
	return managerOf(namespace, usual)
}

func managerOf(namespace string, usual *resources.Resource) (*Manager, error) {
	var l listenerv3.Listener
	var config hcmv3.HttpConnectionManager
	if err := proto.Unmarshal(usual.Message, &l); err != nil {
		return nil, err
	}
	filter := l.GetFilterChains()[0].GetFilters()[0]
	mutation, err := envoyconf.Pack(&earlyv3.HeaderMutation{Mutations: []*mutationv3.HeaderMutation{{
		Action: &mutationv3.HeaderMutation_Append{Append: &corev3.HeaderValueOption{
			Header:       &corev3.HeaderValue{Key: destinationHeader, Value: "%DOWNSTREAM_LOCAL_ADDRESS%"},
			AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
		}},
	}}})
	if err := errors.Join(err, filter.GetTypedConfig().UnmarshalTo(&config)); err != nil {
		return nil, err
	}
	config.EarlyHeaderMutationExtensions = append(config.EarlyHeaderMutationExtensions, &corev3.TypedExtensionConfig{Name: "destination", TypedConfig: mutation})
	config.GetRds().RouteConfigName, config.StripTrailingHostDot = resources.RouteName(Role, namespace), false
	filter, err = resources.NetworkFilter(filter.GetName(), &config)
	m := &Manager{chain: &listenerv3.FilterChain{Name: httpChain, Filters: []*listenerv3.Filter{filter}}, missing: usual.Missing}
	if err == nil && usual.Plain != nil {
		m.plain, err = managerOf(namespace, usual.Plain)
	}
	return m, err
}

// Equal reports whether two managers have the same configuration.
func (m *Manager) Equal(o *Manager) bool {
	return proto.Equal(m.chain, o.chain) && proto.Equal(m.builtin, o.builtin)
}

// Common is what the listeners of all callers with a policy share. Caller.Listener completes it.
type Common struct {
	version uint64
	// packed is the compressed message. Each namespace has its own, which repeats the same type URLs for every service.
	packed  []byte
	size    int
	builtin bool
	missing resources.Features
	plain   *Common // see resources.Resource.Plain
}

// common encodes a listener. Its address and filter chains are the fields with the lowest numbers, so rest follows them.
func (a *assembly) common(address *corev3.Address, m *Manager, rest *listenerv3.Listener) (*Common, error) {
	head, err := envoyconf.Pack(&listenerv3.Listener{Address: address, FilterChains: []*listenerv3.FilterChain{m.chain}})
	if err != nil {
		return nil, err
	}
	a.message = append(append(a.message[:0], head.GetValue()...), a.chains...)
	if a.message, err = (proto.MarshalOptions{Deterministic: true}).MarshalAppend(a.message, rest); err != nil {
		return nil, err
	}
	return a.pack(), nil
}

// pack returns the encoded message as the common part of listeners.
func (a *assembly) pack() *Common {
	//lint:ignore SA1019 The result stays in memory, and its successor would be another direct dependency.
	a.packed = s2.Encode(a.packed[:cap(a.packed)], a.message)
	sum := sha256.Sum256(a.message)
	return &Common{version: binary.BigEndian.Uint64(sum[:]), packed: slices.Clone(a.packed), size: len(a.message)}
}

// after returns the message behind a prefix.
func (c *Common) after(prefix []byte) []byte {
	message := make([]byte, len(prefix)+c.size)
	if _, err := s2.Decode(message[copy(message, prefix):], c.packed); err != nil {
		panic(err) // assembly.common has encoded it
	}
	return message
}

// Listener builds the common part of the listeners with a policy.
func (t *Table) Listener(m *Manager, policy addressing.Outbound) (*Common, error) {
	a := assemblies.Get().(*assembly)
	defer assemblies.Put(a)
	matcher, errMatch := a.match(t, policy)
	original, err := envoyconf.Pack(&originalv3.OriginalDst{})
	if err := errors.Join(err, errMatch); err != nil {
		return nil, err
	}
	l := resources.TCPListener("", listen4, corev3.TrafficDirection_OUTBOUND)
	address := l.GetAddress()
	l.Address, l.FilterChainMatcher = nil, matcher
	l.ListenerFilters = []*listenerv3.ListenerFilter{{
		Name: "envoy.filters.listener.original_dst", ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: original},
	}}
	r, err := a.common(address, m, l)
	if err != nil {
		return nil, err
	}
	r.missing = m.missing
	if m.plain != nil {
		r.plain, err = a.common(address, m.plain, l)
	}
	return r, err
}

// Caller identifies the sidecars that have the same listener. Each service has its own, because its policy
// can change, and a listener cannot be renamed without closing its connections.
type Caller struct {
	Namespace, Service string
	IPv6               bool
}

// IsListener reports whether a name is a result of Caller.ListenerName.
func IsListener(name string) bool { return strings.HasPrefix(name, string(Role)+".") }

// ListenerName returns the name of the caller's listener.
func (c Caller) ListenerName() string {
	name := string(Role) + "." + c.Namespace + "." + c.Service
	if !c.IPv6 {
		name += "@ipv4"
	}
	return name
}

// Listener returns the caller's listener, which refers to the bytes of shared instead of holding a copy.
//
// Everything but logs and traces counts as protection: a sidecar that kept an earlier version would let the
// connections to new addresses pass through.
func (c Caller) Listener(shared *Common) *resources.Resource {
	if shared == nil {
		return nil
	}
	name, marks := c.ListenerName(), resources.Marks{Security: cmp.Or(shared.plain, shared).version | 1}
	own := &listenerv3.Listener{Name: name}
	if c.IPv6 && !shared.builtin {
		own.AdditionalAddresses = []*listenerv3.AdditionalAddress{{Address: resources.SocketAddress(listen6)}}
		own.Freebind = wrapperspb.Bool(true) // a host can support IPv6 without having ::1
	}
	head := []byte(envoyconf.Deterministic(own))
	return &resources.Resource{
		Name: name, Version: shared.version, Marks: marks, Missing: shared.missing, Plain: c.Listener(shared.plain),
		Expand: func() *resources.Resource {
			return resources.Rewrap(resources.Listener, name, shared.version, marks, shared.after(head))
		},
	}
}
