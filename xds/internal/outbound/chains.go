package outbound

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	matcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	networkv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"
	ipv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/input_matchers/ip/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/addressing"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/vip"
)

// These filter chains always exist. No cluster has such a name.
const (
	httpChain   = "_http"
	closedChain = "_closed" // it has no filters
	plainChain  = "_plain"
)

// unreachable are the networks that never pass through. A connection to the listener itself has a
// loopback address as its destination, and would loop.
var unreachable = []netip.Prefix{vip.IPv4, vip.IPv6, netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}

// once are the policies for connections to one address.
var once = ir.Forwarding{Resilience: &pb.Resilience{Retry: &pb.Retry{Attempts: new(uint32)}}}

type onMatch = matcherv3.Matcher_OnMatch

// ipRule is the action for some networks.
type ipRule struct {
	networks []netip.Prefix
	action   *onMatch
}

// chains collects filter chains, and the errors of building them.
type chains struct {
	list []*listenerv3.FilterChain
	err  error
}

// permitted returns the addresses of a target that an outbound policy lets a sidecar call. A service of another
// namespace is exempt from the policy only through an intention.
func (t *Table) permitted(to target, policy addressing.Outbound) []netip.AddrPort {
	if t.exempt(to, policy) {
		return t.addresses[to]
	}
	return slices.DeleteFunc(slices.Clone(t.addresses[to]), func(a netip.AddrPort) bool { return !allows(policy, a) })
}

func (t *Table) exempt(to target, policy addressing.Outbound) bool {
	p := t.ports[to.cluster]
	return !policy.Deny || p == nil || !p.direct.Uninvited
}

func allows(policy addressing.Outbound, a netip.AddrPort) bool {
	return slices.ContainsFunc(policy.Networks, func(n netip.Prefix) bool { return n.Contains(a.Addr()) })
}

// forwarding returns the cluster for the connections to a target, and the policies apart from those for clients. chain is
// set if the target shares one of the chains that always exist.
func (t *Table) forwarding(to target) (cluster string, policies ir.Forwarding, chain string) {
	switch p := t.ports[to.cluster]; {
	case p.parses(to):
		return "", once, httpChain
	case to.way == refused || p.closed():
		return "", once, closedChain
	case to.way == balanced:
		return t.clusterName(to), ir.Forwarding{Resilience: p.forwarding.Resilience}, ""
	case to.way == plaintext && !p.forwarding.Restricted:
		return t.PassName(), once, plainChain
	case to.way == plaintext:
		return t.PassName(), once, ""
	}
	return t.clusterName(to), once, ""
}

// target returns the action for the addresses of a target.
func (c *chains) target(t *Table, to target) *onMatch {
	cluster, policies, chain := t.forwarding(to)
	if chain != "" {
		return c.named(chain)
	}
	p, name := t.ports[to.cluster], t.clusterName(to)
	if !p.forwarding.Restricted {
		return c.forward(name, cluster, policies)
	}
	// The name changes with the clients, so that the connections of those that are no longer allowed end.
	name = fmt.Sprintf("%s/%.8x", name, sha256.Sum256(fmt.Append(nil, p.forwarding.Clients)))
	return c.byIP(&networkv3.SourceIPInput{}, []ipRule{{p.forwarding.Clients, c.forward(name, cluster, policies)}}, c.named(closedChain))
}

// outside returns the action for destinations that are not in the table. Each allowed network has its own
// chain, so that removing one ends only its connections.
func (c *chains) outside(t *Table, policy addressing.Outbound) *onMatch {
	if !policy.Deny {
		return c.forward("_pass", t.PassName(), once)
	}
	var rules []ipRule
	for _, network := range policy.Networks {
		rules = append(rules, ipRule{[]netip.Prefix{network}, c.forward("_pass/"+network.String(), t.PassName(), once)})
	}
	return c.byIP(&networkv3.DestinationIPInput{}, rules, c.named(closedChain))
}

// forward adds a chain that leads to a cluster, and returns the action that selects it.
func (c *chains) forward(name, cluster string, policies ir.Forwarding) *onMatch {
	chain, err := resources.UpstreamChain(cluster, policies)
	c.list, c.err = append(c.list, &listenerv3.FilterChain{Name: name, Filters: chain.GetFilters()}), errors.Join(c.err, err)
	return c.named(name)
}

func (c *chains) named(chain string) *onMatch {
	return &onMatch{OnMatch: &matcherv3.Matcher_OnMatch_Action{Action: c.extension("chain", wrapperspb.String(chain))}}
}

// byIP selects the rule for an address. If none matches and otherwise is nil, the enclosing matcher continues.
//
// The one or two addresses of a service go into a map. Other rules go into a list, which is slower to search but
// takes a quarter of the bytes. IPMatcher would do both, but Envoy logs a warning for each of its ranges.
func (c *chains) byIP(input proto.Message, rules []ipRule, otherwise *onMatch) *onMatch {
	ip, single, list := c.extension("ip", input), map[string]*onMatch{}, &matcherv3.Matcher_MatcherList{}
	for _, r := range rules {
		if len(r.networks) > 2 || slices.ContainsFunc(r.networks, func(n netip.Prefix) bool { return !n.IsSingleIP() }) {
			list.Matchers = append(list.Matchers, &matcherv3.Matcher_MatcherList_FieldMatcher{Predicate: c.within(ip, r.networks), OnMatch: r.action})
			continue
		}
		for _, n := range r.networks {
			single[n.Addr().String()] = r.action
		}
	}
	if len(list.GetMatchers()) > 0 {
		otherwise = inList(list, otherwise)
	}
	return exactly(ip, single, otherwise)
}

func (c *chains) within(input *xdscorev3.TypedExtensionConfig, networks []netip.Prefix) *matcherv3.Matcher_MatcherList_Predicate {
	ranges := &ipv3.Ip{StatPrefix: "outbound"}
	for _, n := range networks {
		ranges.CidrRanges = append(ranges.CidrRanges, &corev3.CidrRange{AddressPrefix: n.Addr().String(), PrefixLen: wrapperspb.UInt32(uint32(n.Bits()))})
	}
	return &matcherv3.Matcher_MatcherList_Predicate{MatchType: &matcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{
		SinglePredicate: &matcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
			Input: input, Matcher: &matcherv3.Matcher_MatcherList_Predicate_SinglePredicate_CustomMatch{CustomMatch: c.extension("networks", ranges)},
		},
	}}
}

func (c *chains) extension(name string, config proto.Message) *xdscorev3.TypedExtensionConfig {
	e, err := httpfilters.Extension(name, config)
	c.err = errors.Join(c.err, err)
	return e
}

// exactly selects an action by the value of an input.
func exactly(input *xdscorev3.TypedExtensionConfig, actions map[string]*onMatch, otherwise *onMatch) *onMatch {
	if len(actions) == 0 {
		return otherwise
	}
	return inMap(input, &matcherv3.Matcher_MatcherTree_MatchMap{Map: actions}, otherwise)
}

func inMap(input *xdscorev3.TypedExtensionConfig, actions *matcherv3.Matcher_MatcherTree_MatchMap, otherwise *onMatch) *onMatch {
	return nested(&matcherv3.Matcher{OnNoMatch: otherwise, MatcherType: &matcherv3.Matcher_MatcherTree_{MatcherTree: &matcherv3.Matcher_MatcherTree{
		Input: input, TreeType: &matcherv3.Matcher_MatcherTree_ExactMatchMap{ExactMatchMap: actions},
	}}})
}

func inList(list *matcherv3.Matcher_MatcherList, otherwise *onMatch) *onMatch {
	return nested(&matcherv3.Matcher{OnNoMatch: otherwise, MatcherType: &matcherv3.Matcher_MatcherList_{MatcherList: list}})
}

func nested(m *matcherv3.Matcher) *onMatch {
	return &onMatch{OnMatch: &matcherv3.Matcher_OnMatch_Matcher{Matcher: m}}
}
