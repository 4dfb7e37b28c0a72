package router

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"supercluster/proxy/internal/message"
)

// The keys of the conditions on the connection.
const (
	listenerState = "supercluster.listener"
	clientState   = "supercluster.client"
)

// match is the conditions of an entry. The zero value matches every request.
type match struct {
	// start is the text with which all matching paths start.
	start           string
	exact, segments bool
	pattern         *regexp.Regexp
	// exceptMethods saves a condition for the entries that only separate the safe methods from the others.
	exceptMethods []string
	conditions    []func(*message.Request) bool
}

func (m *match) matches(q *message.Request) bool {
	if slices.Contains(m.exceptMethods, q.Method) {
		return false
	}
	rest, ok := strings.CutPrefix(q.Path, m.start)
	if !ok || rest != "" && (m.exact || m.segments && rest[0] != '/') {
		return false
	}
	for _, holds := range m.conditions {
		if !holds(q) {
			return false
		}
	}
	return m.pattern == nil || m.pattern.MatchString(q.Path)
}

// safeMethods is shared by most entries.
var safeMethods = []string{"GET", "HEAD", "OPTIONS"}

func (c *compiler) match(from *routev3.RouteMatch) match {
	m := match{
		start: from.GetPrefix() + from.GetPath() + from.GetPathSeparatedPrefix(),
		exact: from.GetPath() != "", segments: from.GetPathSeparatedPrefix() != "",
	}
	if regex := from.GetSafeRegex(); regex != nil {
		m.pattern = c.whole(regex.GetRegex())
		m.start, _ = c.regexp(strings.TrimPrefix(regex.GetRegex(), "^")).LiteralPrefix()
	}
	for _, h := range from.GetHeaders() {
		name, holds := strings.ToLower(h.GetName()), c.header(h)
		if method := h.GetStringMatch().GetExact(); name == ":method" && h.GetInvertMatch() && method != "" {
			m.exceptMethods = append(m.exceptMethods, method)
		} else {
			m.conditions = append(m.conditions, byLine(name, holds, h.GetInvertMatch()))
		}
	}
	if slices.Equal(m.exceptMethods, safeMethods) {
		m.exceptMethods = safeMethods
	}
	for _, p := range from.GetQueryParameters() {
		name, holds := p.GetName(), c.text(p.GetStringMatch())
		m.conditions = append(m.conditions, func(q *message.Request) bool {
			value, found := message.Parameter(q.Target, name)
			return found && holds(value)
		})
	}
	for _, state := range from.GetFilterState() {
		m.conditions = append(m.conditions, c.state(state))
	}
	return m
}

// byLine returns the condition on a header. If the header is repeated, one line must meet the condition, or
// every line if it is inverted. Otherwise a client could avoid a route by adding a line.
func byLine(name string, holds func(value string, found bool) bool, inverted bool) func(*message.Request) bool {
	return func(q *message.Request) bool {
		present := false
		for _, f := range q.Header {
			if f.Name != name {
				continue
			}
			if present = true; holds(f.Value, true) != inverted {
				return !inverted
			}
		}
		if present {
			return inverted
		}
		return holds(q.Lookup(name))
	}
}

func (c *compiler) header(h *routev3.HeaderMatcher) func(value string, found bool) bool {
	invert, missingIsEmpty := h.GetInvertMatch(), h.GetTreatMissingHeaderAsEmpty()
	if h.GetStringMatch() == nil {
		present := h.GetPresentMatch() || h.GetHeaderMatchSpecifier() == nil
		return func(_ string, found bool) bool { return ((found || missingIsEmpty) == present) != invert }
	}
	holds := c.text(h.GetStringMatch())
	return func(value string, found bool) bool { return (found || missingIsEmpty) && holds(value) != invert }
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

func (c *compiler) state(m *matcherv3.FilterStateMatcher) func(*message.Request) bool {
	if m.GetKey() == listenerState && m.GetStringMatch() != nil {
		holds := c.text(m.GetStringMatch())
		return func(q *message.Request) bool { return holds(q.Listener) }
	}
	if m.GetKey() != clientState || m.GetAddressMatch() == nil {
		c.fail(fmt.Errorf("the built-in proxy does not support the condition %s", m.GetKey()))
	}
	var clients networks
	for _, r := range m.GetAddressMatch().GetRanges() {
		addr, err := netip.ParseAddr(r.GetAddressPrefix())
		c.fail(err)
		clients = append(clients, netip.PrefixFrom(addr, int(r.GetPrefixLen().GetValue())))
	}
	invert := m.GetAddressMatch().GetInvertMatch()
	return func(q *message.Request) bool { return clients.contain(q.Client.Addr()) != invert }
}

// whole compiles an expression that must match an entire text.
func (c *compiler) whole(regex string) *regexp.Regexp {
	return c.regexp(`^(?:` + fromRE2(regex) + `)$`)
}

// regexp compiles an expression of RE2.
func (c *compiler) regexp(regex string) *regexp.Regexp {
	if re := c.patterns[regex]; re != nil {
		return re
	}
	re, err := regexp.Compile(fromRE2(regex))
	if err != nil {
		c.fail(err)
		return regexp.MustCompile("")
	}
	c.patterns[regex] = re
	return re
}

// fromRE2 replaces `\C`, which Go lacks, and `\Q`, which need not be closed. Go's `.` also matches invalid UTF-8.
func fromRE2(regex string) string {
	var b strings.Builder
	for {
		at := strings.IndexByte(regex, '\\')
		if at < 0 || at == len(regex)-1 {
			return b.String() + regex
		}
		b.WriteString(regex[:at])
		escape := regex[at : at+2]
		switch regex = regex[at+2:]; escape {
		case `\C`:
			escape = `(?s:.)`
		case `\Q`:
			escape, regex, _ = strings.Cut(regex, `\E`)
			escape = regexp.QuoteMeta(escape)
		}
		b.WriteString(escape)
	}
}
