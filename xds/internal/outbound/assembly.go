package outbound

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	matcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	networkv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"

	"supercluster/xds/addressing"
)

// assembly joins parts to a listener. Its buffers are reused, since they are as large as the listener.
type assembly struct {
	targets []target
	rules   []rule
	// chains are the filter chains other than httpChain, as fields of a Listener.
	chains []byte
	// fields holds the rules that the matcher refers to.
	fields          []byte
	message, packed []byte
}

var assemblies = sync.Pool{New: func() any { return new(assembly) }}

// match sets the chains of a table, and returns the matcher that selects one. Envoy tries the port with
// the address, then the address alone, and then the policy for other destinations.
//
// The matcher has its rules as unknown fields, so it can be encoded but not validated.
func (a *assembly) match(t *Table, policy addressing.Outbound) (*matcherv3.Matcher, error) {
	c := chains{list: []*listenerv3.FilterChain{{Name: closedChain}}}
	c.forward(plainChain, t.PassName(), once)
	var closed part
	closed.addRules(&c, 0, ipRule{unreachable, c.named(closedChain)})
	a.chains, a.rules, a.fields = append(a.chains[:0], c.take()...), append(a.rules[:0], closed.rules...), a.fields[:0]
	a.targets = slices.AppendSeq(a.targets[:0], maps.Keys(t.addresses))
	slices.SortFunc(a.targets, target.compare)
	for _, to := range a.targets {
		addresses := t.permitted(to, policy)
		if len(addresses) == 0 {
			continue
		}
		p, err := t.partOf(to, addresses)
		if err != nil {
			return nil, err
		}
		a.chains, a.rules = p.appendFor(t.namespace, a.chains, p.chains), append(a.rules, p.rules...)
	}
	anyPort := c.outside(t, policy)
	err := anyPort.ValidateAll()
	a.chains = append(a.chains, c.take()...)
	byPort := map[uint16][]int32{}
	for n, r := range a.rules {
		byPort[r.port] = append(byPort[r.port], int32(n))
	}
	ip, ports := c.extension("ip", &networkv3.DestinationIPInput{}), map[string]*onMatch{}
	for number, rules := range byPort {
		if number == 0 {
			anyPort = a.byIP(t.namespace, ip, rules, anyPort)
		} else {
			ports[strconv.Itoa(int(number))] = a.byIP(t.namespace, ip, rules, nil)
		}
	}
	return exactly(c.extension("port", &networkv3.DestinationPortInput{}), ports, anyPort).GetMatcher(), errors.Join(err, c.err)
}

// byIP is chains.byIP for encoded rules, which are given by their indexes.
func (a *assembly) byIP(namespace string, ip *xdscorev3.TypedExtensionConfig, rules []int32, otherwise *onMatch) *onMatch {
	// A deterministic encoding has the keys of a map in order. The rules of the list come first, and keep theirs.
	slices.SortFunc(rules, func(i, j int32) int {
		return cmp.Or(strings.Compare(a.rules[i].key, a.rules[j].key), cmp.Compare(i, j))
	})
	listed := sort.Search(len(rules), func(n int) bool { return a.rules[rules[n]].key != "" })
	if listed > 0 {
		list := &matcherv3.Matcher_MatcherList{}
		list.ProtoReflect().SetUnknown(a.join(namespace, rules[:listed]))
		otherwise = inList(list, otherwise)
	}
	if listed == len(rules) {
		return otherwise
	}
	single := &matcherv3.Matcher_MatcherTree_MatchMap{}
	single.ProtoReflect().SetUnknown(a.join(namespace, rules[listed:]))
	return inMap(ip, single, otherwise)
}

func (a *assembly) join(namespace string, rules []int32) []byte {
	start := len(a.fields)
	for _, n := range rules {
		a.fields = a.rules[n].of.appendFor(namespace, a.fields, a.rules[n].encoded)
	}
	return a.fields[start:]
}
