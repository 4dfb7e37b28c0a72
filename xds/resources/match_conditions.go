package resources

import (
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	statev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/set_filter_state/v3"
	setstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/set_filter_state/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/registry/policy"
	regexes "supercluster/registry/policy/pattern"
	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

const (
	// listenerState is the filter state with the name of the gateway listener. It belongs to the
	// connection, so no request can influence it.
	listenerState = "supercluster.listener"
	// clientHeader has the address of the client. An edge overwrites it before it selects a route.
	clientHeader = "x-envoy-external-address"
)

// nameListener makes the HTTP filter chains of a listener record its name. Listeners do this whether
// or not a route names them: connections that are open when such a route arrives would otherwise bypass it.
func (w gatewayListener) nameListener(m *listenerv3.Listener) error {
	if w.listener.GetRedirectHttps() { // it serves no routes
		return nil
	}
	name := w.listener.GetName()
	filter, err := NetworkFilter("listener", &setstatev3.Config{OnNewConnection: []*statev3.FilterStateValue{{
		Key: &statev3.FilterStateValue_ObjectKey{ObjectKey: listenerState}, FactoryKey: "envoy.string",
		Value: &statev3.FilterStateValue_FormatString{FormatString: &corev3.SubstitutionFormatString{
			Format: &corev3.SubstitutionFormatString_TextFormatSource{TextFormatSource: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: name}}},
		}},
	}}})
	for _, chain := range m.GetFilterChains() {
		if at := slices.IndexFunc(chain.GetFilters(), func(f *listenerv3.Filter) bool { return f.GetName() == hcmName }); at >= 0 {
			chain.Filters = slices.Insert(slices.Clone(chain.GetFilters()), at, filter)
		}
	}
	return err
}

// onListeners restricts a match to some listeners, if there are any.
func onListeners(m *routev3.RouteMatch, names []string) {
	if len(names) > 0 {
		m.FilterState = append(m.FilterState, &matcherv3.FilterStateMatcher{Key: listenerState, Matcher: &matcherv3.FilterStateMatcher_StringMatch{StringMatch: oneOf(names)}})
	}
}

// completeEntries adds to the entries of a route the conditions that all of them share, even those
// for preflights, and the edits of the route.
func completeEntries(entries []*routev3.Route, r ir.Route) (all []*routev3.Route, err error) {
	conditions := sharedConditions(r, true)
	for _, entry := range entries {
		if err := httpfilters.AddEdits(entry, r); err != nil {
			return nil, err
		}
		all = append(all, withConditions(entry, r, conditions)...)
	}
	return all, nil
}

// withConditions restricts an entry to the listeners, the shared conditions and the exceptions of its route.
func withConditions(entry *routev3.Route, r ir.Route, conditions []*routev3.HeaderMatcher) []*routev3.Route {
	onListeners(entry.GetMatch(), r.Rule.GetListeners())
	entry.Match.Headers = slices.Concat(entry.GetMatch().GetHeaders(), conditions, exceptMethods(entry, r))
	return exceptHeaders(entry, r.Rule.GetMatch().GetExcept().GetHeaderPatterns())
}

// sharedConditions returns the header conditions for all entries of a route, optionally with those on clientHeader.
func sharedConditions(r ir.Route, withClients bool) (all []*routev3.HeaderMatcher) {
	m := r.Rule.GetMatch()
	if p := m.GetHostPattern(); p != "" {
		all = append(all, envoyconf.Header(":authority", envoyconf.Pattern(regexes.Host(p))))
	}
	if withClients && len(m.GetClients()) > 0 {
		all = append(all, fromClients(r, m.GetClients()))
	}
	for _, p := range m.GetExcept().GetPaths() {
		all = append(all, unless(":path", envoyconf.Pattern(regexes.Path(p))))
	}
	for _, p := range m.GetExcept().GetHostPatterns() {
		all = append(all, unless(":authority", envoyconf.Pattern(regexes.Host(p))))
	}
	if clients := m.GetExcept().GetClients(); withClients && len(clients) > 0 {
		all = append(all, unless(clientHeader, envoyconf.Pattern(clientPattern(r, clients))))
	}
	return all
}

// exceptMethods excludes methods. The entry for preflights excludes the method that they ask about.
func exceptMethods(entry *routev3.Route, r ir.Route) (all []*routev3.HeaderMatcher) {
	name := methodName
	if slices.ContainsFunc(entry.GetMatch().GetHeaders(), func(h *routev3.HeaderMatcher) bool { return h.GetName() == "access-control-request-method" }) {
		name = "access-control-request-method"
	}
	for _, method := range r.Rule.GetMatch().GetExcept().GetMethods() {
		all = append(all, unless(name, envoyconf.Exactly(method)))
	}
	return all
}

// exceptHeaders returns the entries for the requests in which no header matches its pattern. A pattern
// that matches the empty value needs one entry for a missing header and one for other values.
func exceptHeaders(entry *routev3.Route, patterns map[string]string) []*routev3.Route {
	all := []*routev3.Route{entry}
	envoyconf.EachSorted(patterns, func(name, regex string) {
		missing := &routev3.HeaderMatcher{Name: name, HeaderMatchSpecifier: &routev3.HeaderMatcher_PresentMatch{}}
		var more []*routev3.Route
		for _, e := range all {
			condition := unless(name, envoyconf.Pattern(regex))
			if regex == ".*" {
				condition = missing
			} else if policy.MatchesEmpty(regex) {
				other := proto.CloneOf(e)
				other.Match.Headers = append(other.Match.Headers, missing)
				more = append(more, other)
			}
			e.Match.Headers = append(e.Match.Headers, condition)
		}
		all = append(all, more...)
	})
	return all
}

// unless holds if a header does not match. A missing header counts as empty.
func unless(name string, value *matcherv3.StringMatcher) *routev3.HeaderMatcher {
	not := envoyconf.Header(name, value)
	not.InvertMatch, not.TreatMissingHeaderAsEmpty = true, true
	return not
}
