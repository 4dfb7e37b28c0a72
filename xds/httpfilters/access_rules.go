package httpfilters

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rbacconfigv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// allowing returns the filter with the rules of a policy.
func allowing(p *pb.Access, id identity) *rbacv3.RBAC {
	policies := map[string]*rbacconfigv3.Policy{}
	for n, r := range p.GetAllow() {
		if !id.canMatch(r) {
			continue
		}
		policies[fmt.Sprintf("%s-%d", p.GetName(), n)] = &rbacconfigv3.Policy{
			Permissions: []*rbacconfigv3.Permission{requested(r, p.GetLiteralPaths())}, Principals: []*rbacconfigv3.Principal{requester(r, id)},
		}
	}
	return &rbacv3.RBAC{Rules: &rbacconfigv3.RBAC{Action: rbacconfigv3.RBAC_ALLOW, Policies: policies}}
}

// canMatch reports whether some policy verifies the credentials that a rule refers to.
func (id identity) canMatch(r *pb.AccessRule) bool {
	return (len(r.GetClaims()) == 0 || id.claims != "") && (len(r.GetConsumers())+len(r.GetPlans()) == 0 || id.consumer != "")
}

// denying returns the filter with the deny rules of a policy.
func denying(p *pb.Access) *rbacv3.RBAC {
	policies := map[string]*rbacconfigv3.Policy{}
	for n, r := range p.GetDeny() {
		permissions := []*rbacconfigv3.Permission{requested(r, true)}
		if len(r.GetPaths()) > 0 && !p.GetLiteralPaths() { // the service may take //admin for /admin
			ambiguous := requested(&pb.AccessRule{Methods: r.GetMethods()}, true)
			ambiguous.GetAndRules().Rules = append(ambiguous.GetAndRules().Rules, pathIs(envoyconf.Pattern(ir.AmbiguousPath)))
			permissions = append(permissions, ambiguous)
		}
		policies[fmt.Sprintf("%s-%d", p.GetName(), n)] = &rbacconfigv3.Policy{Permissions: permissions, Principals: []*rbacconfigv3.Principal{requester(r, identity{})}}
	}
	return &rbacv3.RBAC{Rules: &rbacconfigv3.RBAC{Action: rbacconfigv3.RBAC_DENY, Policies: policies}}
}

func pathIs(m *matcherv3.StringMatcher) *rbacconfigv3.Permission {
	return &rbacconfigv3.Permission{Rule: &rbacconfigv3.Permission_UrlPath{UrlPath: &matcherv3.PathMatcher{Rule: &matcherv3.PathMatcher_Path{Path: m}}}}
}

// requested holds for the methods and paths of a rule.
func requested(r *pb.AccessRule, literal bool) *rbacconfigv3.Permission {
	var methods, paths []*rbacconfigv3.Permission
	for _, m := range r.GetMethods() {
		methods = append(methods, &rbacconfigv3.Permission{Rule: &rbacconfigv3.Permission_Header{Header: envoyconf.Header(":method", envoyconf.Exactly(m))}})
	}
	for _, path := range r.GetPaths() {
		for _, form := range ir.PathForms(path) {
			paths = append(paths, pathIs(envoyconf.Exactly(form)), pathIs(&matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: form + "/"}}))
		}
	}
	all := []*rbacconfigv3.Permission{{Rule: &rbacconfigv3.Permission_Any{Any: true}}}
	for _, some := range [][]*rbacconfigv3.Permission{methods, paths} {
		if len(some) > 0 {
			all = append(all, &rbacconfigv3.Permission{Rule: &rbacconfigv3.Permission_OrRules{OrRules: &rbacconfigv3.Permission_Set{Rules: some}}})
		}
	}
	if len(paths) > 0 && !literal { // /public/..%2Fadmin is not below /public
		all = append(all, &rbacconfigv3.Permission{Rule: &rbacconfigv3.Permission_NotRule{NotRule: pathIs(envoyconf.Pattern(ir.AmbiguousPath))}})
	}
	return &rbacconfigv3.Permission{Rule: &rbacconfigv3.Permission_AndRules{AndRules: &rbacconfigv3.Permission_Set{Rules: all}}}
}

// requester holds for the claims, consumers, plans and addresses of a rule.
func requester(r *pb.AccessRule, id identity) *rbacconfigv3.Principal {
	all := []*rbacconfigv3.Principal{{Identifier: &rbacconfigv3.Principal_Any{Any: true}}}
	oneOf := func(values []string, is func(string) *rbacconfigv3.Principal) {
		set := &rbacconfigv3.Principal_Set{}
		for _, v := range values {
			set.Ids = append(set.Ids, is(v))
		}
		if len(values) > 0 {
			all = append(all, &rbacconfigv3.Principal{Identifier: &rbacconfigv3.Principal_OrIds{OrIds: set}})
		}
	}
	envoyconf.EachSorted(r.GetClaims(), func(claim, value string) { all = append(all, claiming(id, claim, value)) })
	oneOf(r.GetConsumers(), func(name string) *rbacconfigv3.Principal {
		return verified(authMetadata, []string{id.consumer}, id.consumersOf+name)
	})
	oneOf(r.GetPlans(), func(plan string) *rbacconfigv3.Principal { return verified(authMetadata, []string{id.plan}, plan) })
	oneOf(r.GetClients(), comingFrom)
	return &rbacconfigv3.Principal{Identifier: &rbacconfigv3.Principal_AndIds{AndIds: &rbacconfigv3.Principal_Set{Ids: all}}}
}

// claiming holds if the claim has the value, in any reading of its name.
func claiming(id identity, claim, value string) *rbacconfigv3.Principal {
	var readings []*rbacconfigv3.Principal
	for _, path := range claimPaths(claim) {
		readings = append(readings, verified(id.claimsIn, append([]string{id.claims}, path...), value))
	}
	if len(readings) == 1 {
		return readings[0]
	}
	return &rbacconfigv3.Principal{Identifier: &rbacconfigv3.Principal_OrIds{OrIds: &rbacconfigv3.Principal_Set{Ids: readings}}}
}

// ruleNetwork parses an entry of `clients`.
func ruleNetwork(client string) netip.Prefix {
	network, err := netip.ParsePrefix(client)
	if err != nil {
		address, _ := netip.ParseAddr(client)
		network = netip.PrefixFrom(address, address.BitLen())
	}
	if network.Addr().Is4In6() && network.Bits() >= 96 { // Envoy compares IPv4 clients as such
		network = netip.PrefixFrom(network.Addr().Unmap(), network.Bits()-96)
	}
	return network
}

func comingFrom(client string) *rbacconfigv3.Principal {
	network := ruleNetwork(client)
	return &rbacconfigv3.Principal{Identifier: &rbacconfigv3.Principal_RemoteIp{RemoteIp: &corev3.CidrRange{
		AddressPrefix: network.Addr().String(), PrefixLen: wrapperspb.UInt32(uint32(network.Bits())),
	}}}
}

// verified holds if dynamic metadata says a text.
func verified(namespace string, path []string, text string) *rbacconfigv3.Principal {
	return &rbacconfigv3.Principal{Identifier: &rbacconfigv3.Principal_SourcedMetadata{SourcedMetadata: &rbacconfigv3.SourcedMetadata{
		MetadataMatcher: metadataIs(namespace, path, saying(text)),
	}}}
}

func metadataIs(namespace string, path []string, value *matcherv3.ValueMatcher) *matcherv3.MetadataMatcher {
	m := &matcherv3.MetadataMatcher{Filter: namespace, Value: value}
	for _, key := range path {
		m.Path = append(m.Path, &matcherv3.MetadataMatcher_PathSegment{Segment: &matcherv3.MetadataMatcher_PathSegment_Key{Key: key}})
	}
	return m
}

// saying matches a text, a list that has it, and the boolean or integer that it spells.
func saying(text string) *matcherv3.ValueMatcher {
	is := &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: envoyconf.Exactly(text)}}
	all := []*matcherv3.ValueMatcher{is, {MatchPattern: &matcherv3.ValueMatcher_ListMatch{ListMatch: &matcherv3.ListMatcher{
		MatchPattern: &matcherv3.ListMatcher_OneOf{OneOf: is},
	}}}}
	if text == "true" || text == "false" {
		all = append(all, &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_BoolMatch{BoolMatch: text == "true"}})
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && math.Abs(float64(n)) < 1<<53 { // larger ones are rounded in metadata
		all = append(all, &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_DoubleMatch{DoubleMatch: &matcherv3.DoubleMatcher{
			MatchPattern: &matcherv3.DoubleMatcher_Exact{Exact: float64(n)},
		}}})
	}
	return &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_OrMatch{OrMatch: &matcherv3.OrMatcher{ValueMatchers: all}}}
}

// A claim with n dots can be read in 2^n ways. Up to anyDots all readings are tried, up to
// oneNameDots those in which a single name has dots, and beyond that only claimPath.
const anyDots, oneNameDots = 6, 20

// maxCountedReadings bounds the descriptor entries for one claim, which each request evaluates.
const maxCountedReadings = 16

// claimPath splits the name of a nested claim. One that is a URL is a single name, whatever dots it has.
func claimPath(claim string) []string {
	if strings.Contains(claim, "://") {
		return []string{claim}
	}
	return strings.Split(claim, ".")
}

// claimPaths returns the readings of a claim's name, claimPath first: each dot either separates
// two levels or is part of a name.
func claimPaths(claim string) [][]string {
	usual, parts := claimPath(claim), strings.Split(claim, ".")
	var all [][]string
	switch dots := len(parts) - 1; {
	case dots <= anyDots:
		all = groupings(parts, len(parts))
	case dots <= oneNameDots:
		all = groupings(parts, 1)
	}
	return slices.Insert(slices.DeleteFunc(all, func(path []string) bool { return slices.Equal(path, usual) }), 0, usual)
}

// claimParts returns the parts of a limit's key for a claim: one for each reading of its name.
func claimParts(entry, claim string, who identity) (all []keyPart) {
	paths := claimPaths(claim)
	for n, path := range paths[:min(len(paths), maxCountedReadings)] {
		name := entry
		if n > 0 {
			name = strconv.Itoa(n)
		}
		all = append(all, fromMetadata(name, noValue, who.claimsIn, append([]string{who.claims}, path...)...))
	}
	return all
}

// groupings returns the ways to join adjacent parts with dots into at most `joined` longer names.
func groupings(parts []string, joined int) (all [][]string) {
	if len(parts) == 0 || joined == 0 {
		return [][]string{parts}
	}
	for n := 1; n <= len(parts); n++ {
		for _, rest := range groupings(parts[n:], joined-min(1, n-1)) {
			all = append(all, append([]string{strings.Join(parts[:n], ".")}, rest...))
		}
	}
	return all
}
