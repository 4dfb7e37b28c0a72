package outbound

import (
	"bytes"
	"errors"
	"maps"
	"net/netip"
	"slices"

	matcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	networkv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/xds/envoyconf"
)

// part is what a target adds to a listener, validated and encoded. It is built once for the tables that share the port.
type part struct {
	to        target
	addresses []netip.AddrPort
	// namespace is that of the table which built it.
	namespace string
	// portable is set if it also serves other namespaces with names of the same length, which keeps the lengths in the encoding.
	portable bool
	// name is the name of the target's cluster, if that ends with the namespace.
	name []byte
	// chains are fields of a Listener.
	chains []byte
	rules  []rule
}

// rule is an encoded field of a MatchMap, or of a MatcherList if it has no key.
type rule struct {
	port    uint16
	key     string
	encoded []byte
	of      *part
}

// partOf returns the part for some addresses of a target.
func (t *Table) partOf(to target, addresses []netip.AddrPort) (*part, error) {
	p := t.ports[to.cluster]
	if p == nil {
		return t.buildPart(to, addresses)
	}
	at := slices.IndexFunc(p.parts, func(k *part) bool {
		return k.to == to && (k.namespace == t.namespace || k.portable && (k.name == nil || len(k.namespace) == len(t.namespace)))
	})
	if at >= 0 && slices.Equal(p.parts[at].addresses, addresses) {
		return p.parts[at], nil
	}
	built, err := t.buildPart(to, addresses)
	if err != nil {
		return nil, err
	}
	if at >= 0 {
		p.parts[at] = built
	} else {
		p.parts = append(p.parts, built)
	}
	return built, nil
}

func (t *Table) buildPart(to target, addresses []netip.AddrPort) (*part, error) {
	var c chains
	action := c.target(t, to)
	p := &part{to: to, addresses: addresses, namespace: t.namespace, portable: true, chains: c.take()}
	if len(p.chains) > 0 && to.way != balanced {
		// The chain of a plaintext target names PassCluster as well.
		p.name, p.portable = []byte(t.clusterName(to)), to.way == mutual
	}
	byPort := map[uint16][]netip.Prefix{}
	for _, a := range addresses {
		byPort[a.Port()] = append(byPort[a.Port()], netip.PrefixFrom(a.Addr(), a.Addr().BitLen()))
	}
	for _, number := range slices.Sorted(maps.Keys(byPort)) {
		p.addRules(&c, number, ipRule{byPort[number], action})
	}
	return p, c.err
}

func (p *part) addRules(c *chains, port uint16, r ipRule) {
	m := c.byIP(&networkv3.DestinationIPInput{}, []ipRule{r}, nil).GetMatcher()
	if list := m.GetMatcherList(); list != nil {
		p.rules = append(p.rules, rule{port, "", c.encode(list), p})
	}
	for ip, action := range m.GetMatcherTree().GetExactMatchMap().GetMap() {
		p.rules = append(p.rules, rule{port, ip, c.encode(&matcherv3.Matcher_MatcherTree_MatchMap{Map: map[string]*onMatch{ip: action}}), p})
	}
}

// appendFor appends some of the part's bytes as they are for a namespace.
func (p *part) appendFor(namespace string, b, encoded []byte) []byte {
	b = append(b, encoded...)
	if p.name == nil || p.namespace == namespace {
		return b
	}
	for rest := b[len(b)-len(encoded):]; ; {
		at := bytes.Index(rest, p.name)
		if at < 0 {
			return b
		}
		end := at + len(p.name)
		copy(rest[end-len(namespace):], namespace)
		rest = rest[end:]
	}
}

// take removes the collected chains, and returns them as fields of a Listener.
func (c *chains) take() []byte {
	l := &listenerv3.Listener{FilterChains: c.list}
	c.list = nil
	return c.encode(l)
}

func (c *chains) encode(m proto.Message) []byte {
	packed, err := envoyconf.Pack(m)
	c.err = errors.Join(c.err, err)
	return packed.GetValue()
}
