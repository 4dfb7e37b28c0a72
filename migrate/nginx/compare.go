package nginx

import (
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// A comparison is a test of a value: against a regular expression, or for equality with one of some texts.
type comparison struct {
	regex string
	texts []string
	fold  bool
	// negative is set if the directive acts on the requests that do not match.
	negative bool
}

// isTrue matches the values that `if` treats as true.
const isTrue = "^(?:[^0]|..+)$"

func (t comparison) source() string {
	if t.texts == nil {
		return t.regex
	}
	var quoted []string
	for _, s := range t.texts {
		quoted = append(quoted, regexp.QuoteMeta(s))
	}
	if len(quoted) == 1 {
		return "^" + quoted[0] + "$"
	}
	return "^(?:" + strings.Join(quoted, "|") + ")$"
}

// patternFor returns the pattern of a comparison with a value, or nil.
func (c *converter) patternFor(t comparison, v value) *pattern {
	source := t.source()
	if t.texts != nil && t.fold && v.name() == "host" {
		source, t.fold = strings.ToLower(source), false
	}
	isPath := !v.isRequestURI() && slices.ContainsFunc(v, func(p part) bool { return p.kind == groupPart || p.is("path") })
	p, _ := c.compile(source, t.fold, isPath) // the caller reports a test that is undecided
	return p
}

func (v value) isRequestURI() bool {
	return len(v) == 3 && v[0].is("path") && v[1].is("is_args") && v[2].is("query")
}

var (
	methodWord   = lazy.Regexp(`[A-Z]{3,}`)
	knownMethods = strings.Fields("GET HEAD POST PUT PATCH DELETE OPTIONS CONNECT TRACE COPY MOVE MKCOL PROPFIND PROPPATCH LOCK UNLOCK")
)

// fork tests a value of the directive n.
func (c *converter) fork(w condition, n *node, v value, t comparison) []branch {
	if v.name() == "path" {
		t.regex = c.withFinalLineFeed(t.regex, t.fold)
	}
	p, name := c.patternFor(t, v), v.name()
	if p == nil {
		return w.always(undecided)
	}
	if s, ok := v.constant(); ok {
		return w.always(answerOf(p.matches(s)))
	}
	switch kind, field, _ := strings.Cut(name, "."); {
	case v.isRequestURI():
		return c.forkURI(w, n, p, t)
	case name == "" || name == "path":
		return c.forkPath(w, v, p, t.negative)
	case strings.Contains(name, "|"):
	case name == "query":
		return c.forkQuery(w, p, t)
	case name == "scheme":
		return w.forkListeners(func(l *listener) bool { return p.matches(l.scheme()) })
	case name == "tls_version" && (t.regex == isTrue || slices.Equal(t.texts, []string{""})):
		return w.forkListeners(func(l *listener) bool { return l.isSecure() == (t.regex == isTrue) })
	case name == "listener_port":
		return w.forkListeners(func(l *listener) bool { return p.matches(strconv.Itoa(int(l.GetPort()))) })
	case name == "host":
		return c.forkHost(w, p, t.negative)
	case name == "authority" && !strings.Contains(strings.ReplaceAll(t.source(), "?:", ""), ":"):
		n.Differs("The host is compared in lower case and without its port.")
		return c.forkHost(w, p, t.negative)
	case name == "method":
		return forkMethod(w, p, t)
	case name == "client_ip" && t.texts != nil:
		return forkAddresses(w, t.texts)
	case name == "authority":
		return c.forkPattern(w, "header.:authority", p, t.negative)
	case kind == "cookie":
		return c.forkCookie(w, field, t)
	case name == "header.x-forwarded-for" || name == "header.x-request-id": // the gateway changes them
	case name == "header.x-forwarded-proto" && slices.ContainsFunc(w.listeners, func(l *listener) bool { return !l.trustsProto() }):
		n.Manual("The gateway replaces X-Forwarded-Proto unless it trusts the sender. Set `trusted_networks` on the listener to the addresses of your load balancer.")
		fallthrough
	case kind == "header":
		return c.forkOptional(w, name, p, t.negative)
	case kind == "query":
		n.Differs("The name of the query parameter is case-sensitive.")
		return c.forkOptional(w, name, p, t.negative)
	}
	return w.always(undecided)
}

// forkMethod tests $request_method. If the pattern matches methods that nobody has named, the routes list the others.
func forkMethod(w condition, p *pattern, t comparison) []branch {
	methods := slices.Concat(knownMethods, methodWord().FindAllString(strings.ToUpper(t.source()), maxMatched))
	slices.Sort(methods)
	matching, others := partition(slices.Compact(methods), p.matches)
	if !p.matches("UNNAMED") {
		return w.forkMethods(matching, t.negative)
	}
	return inverted(w.forkMethods(others, false))
}

// inverted exchanges the results of a test.
func inverted(all []branch) []branch {
	for i, b := range all {
		if b.result != undecided {
			all[i].result = answerOf(b.result == no)
		}
	}
	return all
}

func forkAddresses(w condition, texts []string) []branch {
	var networks []netip.Prefix
	for _, s := range texts {
		if a, err := netip.ParseAddr(s); err == nil {
			networks = append(networks, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	return w.forkClients(networks)
}

// forkOptional tests a header or a query parameter, which NGINX treats as empty if it is absent.
func (c *converter) forkOptional(w condition, subject string, p *pattern, negative bool) []branch {
	if !p.matches("") || p.prefix {
		return c.forkPattern(w, subject, p, negative)
	}
	present, _ := c.compile("^.+$", false, false)
	var all []branch
	for _, b := range c.forkPattern(w, subject, present, !negative) {
		switch b.result {
		case yes:
			all = append(all, c.forkPattern(b.when, subject, p, negative)...)
		case no:
			all = append(all, branch{b.when, yes})
		default:
			all = append(all, b)
		}
	}
	return all
}

// forkCookie tests whether a cookie is true, is empty, or has a given value.
func (c *converter) forkCookie(w condition, name string, t comparison) []branch {
	wanted, isEmpty := "", slices.Equal(t.texts, []string{""})
	switch {
	case isEmpty:
		wanted = "[^; ][^;]*"
	case t.regex == isTrue:
		wanted = "(?:[^0; ]|[^; ][^;]+)"
	case t.texts == nil || slices.Contains(t.texts, ""):
		return w.always(undecided)
	default:
		wanted = strings.TrimSuffix(strings.TrimPrefix(t.source(), "^"), "$")
	}
	p, err := c.compile(`^(?:.*; *)?(?i:`+regexp.QuoteMeta(name)+") *= *"+wanted+"(?:;.*)?$", t.fold, false)
	if err != nil {
		return w.always(undecided)
	}
	all := c.forkPattern(w, "header.cookie", p, t.negative != isEmpty)
	if isEmpty {
		return inverted(all)
	}
	return all
}

// requestTarget is the subject for the path and the query string together.
const requestTarget = "header.:path"

// forkURI tests $request_uri.
func (c *converter) forkURI(w condition, n *node, p *pattern, t comparison) []branch {
	if p.prefix && p.isPlain() && !strings.Contains(p.lead, "//") {
		return c.forkPattern(w, "path", p, t.negative)
	}
	n.Differs("The gateway normalizes the path before it compares the URI.")
	return c.forkPattern(w, requestTarget, p, t.negative)
}

// forkQuery tests $args.
func (c *converter) forkQuery(w condition, p *pattern, t comparison) []branch {
	// In the first alternative, the match starts with the query, so `^` holds. In the second, it never does.
	all := conversion.Tokens(t.source())
	atStart := strings.Join(slices.DeleteFunc(slices.Clone(all), func(token string) bool { return token == "^" }), "")
	source := `^[^?]*\?(?:(?:` + atStart + ")|.+(?:" + t.source() + "))"
	if !slices.Contains(all, "^") {
		source = `^[^?]*\?.*(?:` + t.source() + ")"
	} else if all[0] == "^" && !slices.Contains(all[1:], "^") && !scan(t.source(), false).alternates {
		source = `^[^?]*\?` + atStart
	}
	if p.matches("") {
		source = "^[^?]*$|" + source
	}
	whole, err := c.compile(source, t.fold, false)
	if err != nil {
		return w.always(undecided)
	}
	return c.forkPattern(w, requestTarget, whole, t.negative)
}

// forkPath tests a path that may have been rewritten, in terms of the original path.
func (c *converter) forkPath(w condition, v value, p *pattern, negative bool) []branch {
	if v.name() == "path" {
		return c.forkPattern(w, "path", p, negative)
	}
	if head, _ := v.head(); !strings.HasPrefix(head, p.lead) && !strings.HasPrefix(p.lead, head) {
		return w.always(no)
	}
	c.spend(20)
	image := c.image(v)
	switch {
	case image == nil:
		return w.always(undecided)
	case c.possible([]*pattern{image, p}, nil) == no:
		return w.always(no)
	case p.unless != nil:
		return w.always(undecided)
	case c.possible([]*pattern{image}, []*pattern{p}) == no:
		return w.always(yes)
	}
	added, removed, ok := v.splice()
	if !ok {
		return w.always(undecided)
	}
	// Look for the rests of the path that make the value match.
	rest := p
	if after, ok := strings.CutPrefix(p.lead, added); ok && (p.exact || p.prefix) {
		rest, _ = c.literal(after, p.exact, true)
	} else if after, ok := strings.CutPrefix(p.whole, regexp.QuoteMeta(added)); ok && strings.HasPrefix(p.lead, added) {
		rest, _ = c.compile("^"+after+"$", false, false)
	}
	if rest == nil {
		return w.always(undecided)
	}
	rewritten, original := c.joined(added, rest), c.joined(removed, rest)
	if rewritten == nil || original == nil || c.possible([]*pattern{image, rewritten}, []*pattern{p}) != no ||
		c.possible([]*pattern{image, p}, []*pattern{rewritten}) != no {
		return w.always(undecided)
	}
	return c.forkPattern(w, "path", original, negative)
}
