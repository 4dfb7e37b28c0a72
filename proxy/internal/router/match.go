package router

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"supercluster/xds/routing"
)

// The keys of the conditions on the connection.
const (
	listenerState = "supercluster.listener"
	clientState   = "supercluster.client"
)

// safeMethods is shared by most entries.
var safeMethods = []string{"GET", "HEAD", "OPTIONS"}

func (c *compiler) match(from *routev3.RouteMatch) routing.Match {
	m := routing.Match{
		Start: from.GetPrefix() + from.GetPath() + from.GetPathSeparatedPrefix(),
		Exact: from.GetPath() != "", Segments: from.GetPathSeparatedPrefix() != "",
	}
	if regex := from.GetSafeRegex(); regex != nil {
		m.Pattern = c.whole(regex.GetRegex())
		m.Start, _ = c.regexp(strings.TrimPrefix(regex.GetRegex(), "^")).LiteralPrefix()
	}
	for _, h := range from.GetHeaders() {
		name := strings.ToLower(h.GetName())
		if method := h.GetStringMatch().GetExact(); name == ":method" && h.GetInvertMatch() && method != "" {
			m.ExceptMethods = append(m.ExceptMethods, method)
		} else {
			accepts, options := c.header(h)
			m.Conditions = append(m.Conditions, routing.Header(name, accepts, options))
		}
	}
	if slices.Equal(m.ExceptMethods, safeMethods) {
		m.ExceptMethods = safeMethods
	}
	for _, p := range from.GetQueryParameters() {
		m.Conditions = append(m.Conditions, routing.Query(p.GetName(), c.text(p.GetStringMatch())))
	}
	for _, state := range from.GetFilterState() {
		m.Conditions = append(m.Conditions, c.state(state))
	}
	return m
}

func (c *compiler) header(h *routev3.HeaderMatcher) (accepts func(string) bool, options routing.HeaderOptions) {
	invert, missingIsEmpty := h.GetInvertMatch(), h.GetTreatMissingHeaderAsEmpty()
	if h.GetStringMatch() == nil {
		present := h.GetPresentMatch() || h.GetHeaderMatchSpecifier() == nil
		options = routing.HeaderOptions{Invert: invert, IfMissing: (missingIsEmpty == present) != invert}
		return func(string) bool { return present }, options
	}
	holds := c.text(h.GetStringMatch())
	return holds, routing.HeaderOptions{Invert: invert, IfMissing: missingIsEmpty && holds("") != invert}
}

func (c *compiler) text(m *matcherv3.StringMatcher) func(string) bool {
	text := m.GetExact() + m.GetPrefix() + m.GetContains()
	switch m.GetMatchPattern().(type) {
	case *matcherv3.StringMatcher_SafeRegex:
		return c.whole(m.GetSafeRegex().GetRegex()).MatchString
	case *matcherv3.StringMatcher_Prefix:
		return func(s string) bool { return strings.HasPrefix(s, text) }
	case *matcherv3.StringMatcher_Contains:
		return func(s string) bool { return strings.Contains(s, text) }
	}
	return func(s string) bool { return s == text }
}

func (c *compiler) state(m *matcherv3.FilterStateMatcher) routing.Condition {
	if m.GetKey() == listenerState && m.GetStringMatch() != nil {
		return routing.Listener(c.text(m.GetStringMatch()))
	}
	if m.GetKey() != clientState || m.GetAddressMatch() == nil {
		c.fail(fmt.Errorf("the built-in proxy does not support the condition %s", m.GetKey()))
	}
	var clients routing.Networks
	for _, r := range m.GetAddressMatch().GetRanges() {
		addr, err := netip.ParseAddr(r.GetAddressPrefix())
		c.fail(err)
		clients = append(clients, netip.PrefixFrom(addr, int(r.GetPrefixLen().GetValue())))
	}
	return routing.Client(clients, m.GetAddressMatch().GetInvertMatch())
}

// whole compiles an expression that must match an entire text.
func (c *compiler) whole(regex string) *regexp.Regexp {
	return c.regexp(routing.Whole(regex))
}

// regexp compiles an expression of RE2.
func (c *compiler) regexp(regex string) *regexp.Regexp {
	if re := c.patterns[regex]; re != nil {
		return re
	}
	re, err := routing.Compile(regex)
	if err != nil {
		c.fail(err)
		return regexp.MustCompile("")
	}
	c.patterns[regex] = re
	return re
}
