package resources

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/internal/callmatch"
	"supercluster/xds/ir"
)

// GRPCRoutes returns the route configuration for a gRPC client's target, which is the name of a cluster.
func GRPCRoutes(c ir.Cluster, routes []ir.Route) (*Resource, error) {
	return callTable{target: c.Name, standIn: c.Name}.encode(c.Name, routes)
}

// callTable translates the routes of a host for gRPC clients, with only the fields of gRFC A28 and its successors.
type callTable struct {
	target string
	// standIn is an existing cluster for the calls that a fault ends. Clients have no other way to respond with a
	// status, and they make no call until they have every cluster that a route names.
	standIn string
}

func (t callTable) encode(name string, routes []ir.Route) (*Resource, error) {
	config, err := t.build(name, routes)
	if err != nil {
		return nil, err
	}
	return Encode(Route, name, config)
}

func (t callTable) build(name string, routes []ir.Route) (*routev3.RouteConfiguration, error) {
	var reversed []*routev3.Route // an exception depends on the entries after its route
	for _, r := range slices.Backward(routes) {
		if !callmatch.Used(r.Rule) || !callmatch.MatchesTarget(r.Rule, t.target) {
			continue
		}
		shared, err := t.action(r)
		if err != nil {
			return nil, err
		}
		if r.MatchesAll() { // clients would wait for the clusters of later entries
			reversed = nil
		}
		exempt := exemptions(callmatch.Of(r.Rule).ExceptPaths, reversed)
		for _, m := range slices.Backward(callMatches(r)) {
			reversed = append(reversed, withMatch(shared, m))
		}
		reversed = append(reversed, exempt...)
	}
	slices.Reverse(reversed)
	vh := &routev3.VirtualHost{Name: name, Domains: []string{"*"}, Routes: reversed}
	return &routev3.RouteConfiguration{Name: name, VirtualHosts: []*routev3.VirtualHost{vh}}, nil
}

func withMatch(entry *routev3.Route, m *routev3.RouteMatch) *routev3.Route {
	return &routev3.Route{Name: entry.GetName(), Match: m, Action: entry.GetAction(), TypedPerFilterConfig: entry.GetTypedPerFilterConfig()}
}

// action returns an entry without a match.
func (t callTable) action(r ir.Route) (out *routev3.Route, err error) {
	action := &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: r.Cluster}}
	out = &routev3.Route{Action: &routev3.Route_Route{Route: action}}
	if r.Name != "" && callmatch.Refuses(r.Rule) {
		out.Name = refusalName
	}
	if status := localStatus(r); status != 0 {
		action.ClusterSpecifier = &routev3.RouteAction_Cluster{Cluster: t.standIn}
		out.TypedPerFilterConfig, err = httpfilters.Enabled(failWith(status), true)
		return out, err
	}
	if len(r.Backends) > 0 {
		all := &routev3.WeightedCluster{}
		for _, b := range r.Backends {
			if b.Weight == 0 {
				continue
			}
			if b.Cluster == "" {
				b.Cluster, b.Policies = t.standIn, failWith(cmp.Or(b.Status, envoyconf.StatusUnavailable))
			}
			filters, err := httpfilters.Enabled(b.Policies, true)
			if err != nil {
				return nil, err
			}
			all.Clusters = append(all.Clusters, &routev3.WeightedCluster_ClusterWeight{
				Name: b.Cluster, Weight: wrapperspb.UInt32(b.Weight), TypedPerFilterConfig: filters,
			})
		}
		action.ClusterSpecifier = &routev3.RouteAction_WeightedClusters{WeightedClusters: all}
	}
	tryGRPC(action, r)
	out.TypedPerFilterConfig, err = httpfilters.Enabled(r.Policies, true)
	return out, err
}

// localStatus returns the HTTP status that ends all calls of a route without a backend, or 0.
func localStatus(r ir.Route) uint32 {
	switch answer := r.Rule.GetAnswer(); {
	case answer.GetStatus() >= 400:
		return answer.GetStatus()
	case answer != nil || r.Rule.GetRedirect() != nil:
		return 500 // UNKNOWN, as through a proxy. Some clients would turn 200 into a successful call without a response
	case r.Rule.GetFiles() != nil && r.Rule.GetService() == "":
		return 404
	case len(r.Backends) == 0 && r.Cluster == "":
		return envoyconf.StatusUnavailable
	}
	return 0
}

func failWith(status uint32) ir.Policies { return ir.Policies{Fault: &pb.Fault{Status: status}} }

// callMatches returns the matches of a route, of which a call must meet one.
func callMatches(r ir.Route) (all []*routev3.RouteMatch) {
	c := callmatch.Of(r.Rule)
	for _, headers := range metadataMatchers(c) {
		for _, m := range callPaths(r, c) {
			m.Headers = headers
			all = append(all, m)
		}
	}
	return all
}

func callPaths(r ir.Route, c callmatch.Conditions) []*routev3.RouteMatch {
	switch {
	case c.Path != "":
		return pathsLike(c.Path)
	case r.Compare == ir.CompareRegex:
		return pathsLike(r.Prefix)
	case separated(r): // only Envoy has path_separated_prefix
		return []*routev3.RouteMatch{{PathSpecifier: &routev3.RouteMatch_Path{Path: r.Prefix}}, prefix(r.Prefix + "/")}
	case r.Compare == ir.ComparePrefix && r.Prefix == "/":
		return []*routev3.RouteMatch{prefix("")}
	}
	return []*routev3.RouteMatch{matchPath(r)}
}

// pathsLike returns the matches for an expression. Clients ignore a path that cannot be that of a method (gRFC A28), which no call has.
func pathsLike(regex string) (all []*routev3.RouteMatch) {
	for _, l := range callmatch.Literals(regex) {
		switch {
		case l.AnyBefore || l.Text == "" && !l.AnyAfter:
			return []*routev3.RouteMatch{callPattern(regex)}
		case l.AnyAfter:
			all = append(all, prefix(l.Text))
		default:
			all = append(all, &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Path{Path: l.Text}})
		}
	}
	if all == nil {
		return []*routev3.RouteMatch{callPattern(regex)}
	}
	return all
}

func callPattern(regex string) *routev3.RouteMatch {
	matcher := &matcherv3.RegexMatcher{Regex: callmatch.Portable(regex)}
	return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_SafeRegex{SafeRegex: matcher}}
}

// metadataMatchers returns alternative lists of matchers. An excepted header is either missing or has another value.
// That takes two lists, because only in Node does an inverted matcher accept a missing header.
func metadataMatchers(c callmatch.Conditions) [][]*routev3.HeaderMatcher {
	matching := func(name, regex string) *routev3.HeaderMatcher {
		return envoyconf.Header(name, envoyconf.Pattern(callmatch.Portable(regex)))
	}
	all := [][]*routev3.HeaderMatcher{nil}
	requireOne := func(alternatives ...*routev3.HeaderMatcher) {
		var next [][]*routev3.HeaderMatcher
		for _, list := range all {
			for _, m := range alternatives {
				next = append(next, append(slices.Clip(list), m))
			}
		}
		all = next
	}
	requirePattern := func(name, regex string) {
		if literal := literalMatchers(name, regex, c.AnyValue); literal != nil && len(all)*len(literal) <= maxMatcherLists {
			requireOne(literal...)
		} else if c.AnyValue {
			requireOne(matching(name, "(?:.*,)?"+callmatch.Portable(regex)+"(?:,.*)?"))
		} else {
			requireOne(matching(name, regex))
		}
	}
	envoyconf.EachSorted(c.Headers, func(name, value string) {
		if c.AnyValue {
			requirePattern(name, regexp.QuoteMeta(value))
		} else {
			requireOne(envoyconf.Header(name, envoyconf.Exactly(value)))
		}
	})
	envoyconf.EachSorted(c.Patterns, requirePattern)
	envoyconf.EachSorted(c.ExceptPatterns, func(name, regex string) {
		present := &routev3.HeaderMatcher_PresentMatch{PresentMatch: true} // Node reads false as true
		missing, other := &routev3.HeaderMatcher{Name: name, HeaderMatchSpecifier: present, InvertMatch: true}, matching(name, regex)
		other.InvertMatch = true
		if callmatch.AcceptsGenerated(name, regex) {
			requireOne(&routev3.HeaderMatcher{Name: name, HeaderMatchSpecifier: present})
			requireOne(other)
		} else {
			requireOne(missing, other)
		}
	})
	return all
}

// maxMatcherLists bounds the entries into which the expressions for the metadata of a route are expanded.
const maxMatcherLists = 32

// literalMatchers returns alternatives that replace an expression, or nil. With anyValue, they match it anywhere in a list, which is
// how clients see repeated metadata.
func literalMatchers(name, regex string, anyValue bool) (all []*routev3.HeaderMatcher) {
	for _, l := range callmatch.Literals(regex) {
		if l.Text == "" {
			return nil
		}
		forms := []callmatch.Literal{l}
		if anyValue && !l.AnyAfter {
			forms = append(forms, callmatch.Literal{Text: l.Text + ",", AnyBefore: l.AnyBefore, AnyAfter: true})
		}
		if anyValue && !l.AnyBefore {
			for _, first := range forms {
				forms = append(forms, callmatch.Literal{Text: "," + first.Text, AnyBefore: true, AnyAfter: first.AnyAfter})
			}
		}
		for _, form := range forms {
			all = append(all, envoyconf.Header(name, literalMatcher(form)))
		}
	}
	return all
}

func literalMatcher(l callmatch.Literal) *matcherv3.StringMatcher {
	switch {
	case l.AnyBefore && l.AnyAfter:
		return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Contains{Contains: l.Text}}
	case l.AnyBefore:
		return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Suffix{Suffix: l.Text}}
	case l.AnyAfter:
		return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: l.Text}}
	}
	return envoyconf.Exactly(l.Text)
}

// maxExemptedEntries bounds the entries that exemptions copies, which could otherwise multiply with each route.
const maxExemptedEntries = 256

// exemptions returns the entries that let the excepted paths of a refusing route pass it: the later entries, restricted to
// those paths. Both lists are in reverse order. At an entry that cannot be restricted, the remaining calls stay refused.
func exemptions(excepted []string, later []*routev3.Route) (all []*routev3.Route) {
	for _, regex := range excepted {
		re, err := regexp.Compile(regex)
		if err != nil || len(later) > maxExemptedEntries {
			continue
		}
		start, _ := re.LiteralPrefix()
		for _, entry := range slices.Backward(later) {
			m := entry.GetMatch()
			if m.GetPath() != "" {
				if callmatch.Matches(regex, m.GetPath()) {
					all = append(all, entry)
				}
			} else if m.GetSafeRegex() == nil && strings.HasPrefix(start, m.GetPrefix()) {
				restricted := proto.CloneOf(m)
				restricted.PathSpecifier = callPattern(regex).GetPathSpecifier()
				all = append(all, withMatch(entry, restricted))
			} else if m.GetSafeRegex() != nil || strings.HasPrefix(m.GetPrefix(), start) {
				break
			}
		}
	}
	slices.Reverse(all)
	return all
}
