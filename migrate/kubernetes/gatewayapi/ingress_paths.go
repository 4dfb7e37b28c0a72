package gatewayapi

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
)

// acmeChallenge starts the paths that must answer plain HTTP before a host can have a certificate.
const acmeChallenge = "/.well-known/acme-challenge/"

// ingressPath is a path of a rule, or a default backend, which has no spec.
type ingressPath struct {
	in            *ingress
	spec, backend *field
	text, kind    string
	// canary is the same path of a canary.
	canary *ingressPath
}

func defaultPath(in *ingress) ingressPath {
	return ingressPath{in: in, backend: in.spec.get("defaultBackend"), text: "/", kind: "Prefix"}
}

// rewrites reports whether rewrite-target applies. ingress-nginx ignores it for a path that equals it, and without rules.
func (p ingressPath) rewrites() bool {
	target := p.in.settings.rewrite
	return target != "" && target != p.text && len(p.in.spec.get("rules").items()) > 0
}

// isExpression reports whether a path makes all paths of its host expressions.
func (p ingressPath) isExpression() bool {
	return p.spec != nil && (p.in.settings.regex || p.rewrites() || p.isSplit() && p.below().rewrites())
}

// isSplit reports whether ingress-nginx makes two locations of a path: the path itself, and what is below it.
func (p ingressPath) isSplit() bool {
	return p.kind == "Prefix" && !p.in.settings.regex && !p.rewrites() && !strings.HasSuffix(p.text, "/")
}

func (p ingressPath) below() ingressPath {
	p.text += "/"
	return p
}

// location is a match for a path.
type location struct {
	ingressPath
	*match
	// expression is the text of the match, if that is one, and place orders those of the same length.
	expression string
	place      int
}

func (l location) takesAll() bool { return l.text == "/" && (l.kind != "Exact" || l.expression != "") }

func (c *cluster) defaultLocation(p ingressPath) location {
	return location{ingressPath: p, match: &match{checker: c.checker, conditions: &pb.RouteMatch{}, rank: rankDefaultBackend}}
}

// expressions returns the namespaces whose paths are expressions. That of the oldest Ingress decides for all, and any other for itself.
func (h *ingressHost) expressions() map[string]bool {
	asking, all := map[string]bool{}, map[string]bool{}
	for _, p := range h.paths {
		asking[p.in.Namespace] = asking[p.in.Namespace] || p.isExpression()
	}
	owner := h.ingresses[0].Namespace
	for _, p := range h.paths {
		all[p.in.Namespace] = asking[p.in.Namespace] || asking[owner]
		if p.isExpression() && !asking[owner] {
			p.in.note(IngressDiffers, "AnnotationDiffers", "use-regex and rewrite-target make only the paths of this namespace expressions, "+
				"because the oldest Ingress of the host %s is in another", h.name)
		}
	}
	return all
}

// locations converts the paths of a host. With expressions, ingress-nginx ignores the types of all its paths, and tries
// the longer text first, and then the one that sorts last.
func (h *ingressHost) locations(c *cluster) (all []location) {
	expressions, exact, byLength := h.expressions(), map[string]bool{}, map[int][]string{}
	for _, p := range h.paths {
		exact[p.text] = exact[p.text] || p.kind == "Exact"
	}
	add := func(p ingressPath) {
		all = append(all, location{ingressPath: p, match: c.expressionMatch(p), expression: p.text})
		byLength[len(p.text)] = append(byLength[len(p.text)], p.text)
	}
	for _, p := range h.paths {
		switch {
		case p.spec == nil:
			all = append(all, c.defaultLocation(p))
		case !expressions[p.in.Namespace]:
			all = append(all, location{ingressPath: p, match: c.acceptEscapes(p, h.literalMatch(c, p))})
		case p.isSplit():
			add(p.below())
			if !exact[p.text] {
				add(p)
			}
		default:
			add(p)
		}
	}
	for length, texts := range byLength {
		slices.Sort(texts)
		byLength[length] = slices.Compact(texts)
	}
	for i, l := range all {
		if at, found := slices.BinarySearch(byLength[len(l.expression)], l.expression); found {
			all[i].place = len(byLength[len(l.expression)]) - 1 - at
		}
	}
	return all
}

// pathMatch converts a path as one of an HTTPRoute.
func (c *cluster) pathMatch(p ingressPath, kind, value string) *match {
	m := c.convertMatch(fieldOf(map[string]any{"path": map[string]any{"type": kind, "value": value}}), false)
	if m.closed {
		p.spec.get("path").manual("the path is not valid, or is not an RE2 expression")
	}
	return m
}

func (h *ingressHost) literalMatch(c *cluster, p ingressPath) *match {
	switch p.kind {
	case "Exact":
		return c.pathMatch(p, "Exact", escapeSpaces(p.text))
	case "Prefix":
		m := c.pathMatch(p, "PathPrefix", p.text)
		m.rank = min(len(strings.TrimRight(p.text, "/")+"/"), maxPath)
		return m
	}
	m := &match{checker: c.checker, conditions: &pb.RouteMatch{StartsWith: escapeSpaces(p.text)}, rank: min(len(p.text), maxPath)}
	if start, _, starred := strings.Cut(p.text, "*"); starred && literalPath().MatchString(p.text) && h.canIgnore(c, p, start) {
		m.conditions = &pb.RouteMatch{Regex: regexp.QuoteMeta(p.text) + ".*"}
		p.in.note(IngressDiffers, "LiteralPath", "The * in the path %s is not a wildcard. As in ingress-nginx, it only matches itself", p.text)
	}
	if !m.check(p.spec.get("path"), m.conditions) {
		m.closePath(p.text)
	}
	return m
}

var literalPath = lazy.Regexp(`^/[\w/.~*()|$+-]*$`)

// canIgnore reports whether the requests that a path with `*` was probably meant for can go to other paths without losing a protection.
func (h *ingressHost) canIgnore(c *cluster, p ingressPath, start string) bool {
	return !c.isProtected(p.in) || slices.ContainsFunc(h.paths, func(other ingressPath) bool {
		return other.in == p.in && other.spec != nil && other.kind != "Exact" && (other.text == start || other.text+"/" == start)
	})
}

// startingWith returns an expression for the paths whose start matches another, in any case.
func startingWith(expression string) string { return "(?i)(?:" + expression + ").*" }

func (c *cluster) expressionMatch(p ingressPath) *match {
	m := c.pathMatch(p, "RegularExpression", c.expressionFor(p))
	if m.closed { // the literal start keeps other paths open
		start := plainStart().FindString(literalStart(p.text))
		m = c.pathMatch(p, "RegularExpression", "(?i)"+regexp.QuoteMeta(start)+".*")
		m.closed, m.anyPath = true, len(start) <= len("/")
	}
	m.rank = min(len(p.text), maxPath)
	return m
}

// addLocation writes the routes for a location: a redirect to HTTPS, and one for each branch.
func (c *cluster) addLocation(g *ingressGateway, h *ingressHost, l location) {
	in, a := l.in, l.in.settings
	l.conditions.HostPattern = h.pattern()
	branches, ok := l.branches()
	if !ok {
		branches = []branch{{conditions: l.conditions}}
		h.close(in, "NotServed", "no routes can combine the conditions of the path %s and of its annotations", l.text)
	}
	rules, result, protected := make([]*rule, len(branches)), &in.result, a.closed || a.external != nil
	for i, b := range branches {
		rules[i] = c.branchRule(g, h, l, b)
		protected = protected || b.snippet != nil && b.snippet.action.GetAnswer().GetStatus() >= 400 ||
			slices.ContainsFunc(rules[i].guards, func(m proto.Message) bool { _, ok := m.(*pb.Access); return ok })
	}
	if a.closed || h.closed[in] {
		branches, result = []branch{{conditions: l.conditions}}, &outcome{} // the cause has its own event
		rules[0].closed = true
	}
	write := func(r *rule, m *match, variant string, ports []*portHosts) {
		e := in.add(r, m)
		e.variant, e.order = fmt.Sprint(h.name, " ", m.rank, variant), fmt.Sprintf("%04d %s %04d", l.place, in.age, len(in.entries))
		c.writeEntry(g.served, e, ports, result)
	}
	ports, redirected := g.portsFor(h, l.ingressPath)
	if len(redirected) > 0 {
		redirect := c.newRule(in.route, nil)
		redirect.action.Redirect = &pb.Redirect{Scheme: "https", Status: 308}
		plain, m := []*portHosts{{port: g.plain.port, hosts: redirected}}, l.match
		forwarded := g.trustsHeaders && !h.clients().rejects() // a load balancer cannot vouch for a certificate
		if forwarded {
			m = unlessScheme(m, "https")
		}
		write(redirect, m, " redirect", plain)
		if forwarded { // a load balancer that has terminated TLS sends HTTPS requests to the plain port
			direct := write
			write = func(r *rule, m *match, variant string, ports []*portHosts) {
				direct(r, m, variant, ports)
				direct(r, unlessScheme(m, "http"), variant+" forwarded", plain)
			}
		}
	}
	if protected && len(h.ingresses) > 1 && !h.shut && l.ingressPath.spec != nil {
		reject := c.newRule(in.route, nil)
		reject.action.Answer = &pb.Answer{Status: 400}
		for _, m := range c.evasions(l) {
			write(reject, m, " evasion", g.allPorts(h))
		}
	}
	if bare := h.withoutSlash(l); bare != "" && !rules[0].closed && a.redirect == nil {
		redirect := c.newRule(in.route, nil)
		redirect.action.Redirect = &pb.Redirect{Path: escapeSpaces(l.text), Status: 301}
		exact := &pb.RouteMatch{Path: escapeSpaces(bare), HostPattern: h.pattern()}
		write(redirect, &match{checker: c.checker, conditions: exact, rank: rankExact}, " slash", g.allPorts(h))
	}
	for i, b := range branches {
		part, scheme := *l.match, ""
		part.whole, part.conditions = l.match, b.conditions
		if b.snippet != nil {
			scheme = b.snippet.scheme
		}
		write(rules[i], &part, scheme, g.withScheme(ports, scheme))
	}
}

// withoutSlash returns the path that NGINX redirects to a location with a final slash, if any. A Prefix matches that path itself.
func (h *ingressHost) withoutSlash(l location) string {
	bare, cut := strings.CutSuffix(l.text, "/")
	taken := func(p ingressPath) bool { return p.text == bare || p.kind == "Prefix" && p.text == l.text }
	if !cut || l.kind != "ImplementationSpecific" || l.expression != "" || l.closed || slices.ContainsFunc(h.paths, taken) {
		return ""
	}
	return bare
}

func (g *ingressGateway) allPorts(h *ingressHost) (ports []*portHosts) {
	for _, l := range g.message.GetListeners() {
		ports = append(ports, &portHosts{port: l, hosts: []string{h.name}})
	}
	return ports
}

// portsFor returns the ports that serve a path, and the hosts for which plain HTTP is redirected instead.
func (g *ingressGateway) portsFor(h *ingressHost, p ingressPath) (ports []*portHosts, redirected []string) {
	ports = []*portHosts{{port: g.plain.port, hosts: []string{h.name}}}
	switch a := p.in.settings; {
	case strings.HasPrefix(p.text+"/", acmeChallenge):
	case a.redirects(g.secures(h)), h.clients().rejects():
		redirected, ports = []string{h.name}, nil
	case a.redirects(true) && strings.HasPrefix(h.name, "*"):
		redirected = slices.DeleteFunc(slices.Clone(p.in.secured), func(other string) bool {
			return !covers(h.name, other) || other != h.name && g.hosts[other] != nil // that host has its own paths
		})
	}
	if g.secure.port != nil {
		ports = append(ports, &portHosts{port: g.secure.port, hosts: []string{h.name}})
	}
	return ports, redirected
}

var (
	// capture matches what a target can take from the path. $uri is all of it.
	capture = lazy.Regexp(`\$(?:[1-9]|uri\b)`)
	// rewriteTarget matches the targets that are implemented. Its groups are the scheme, the host and the rest.
	rewriteTarget = lazy.Regexp(`^(?:(https?)://([a-z0-9.-]+))?((?:/|\$(?:[1-9]|uri\b))(?:[^$\\\s]|\$(?:[1-9]|uri\b))*)?$`)
)

// rewritePath applies rewrite-target, which replaces the whole path. A URL redirects, and a final `?` drops the query.
func (a *annotations) rewritePath(r *rule, p ingressPath) {
	parts, whole := rewriteTarget().FindStringSubmatch(a.rewrite), "^(?:"+a.cluster.expressionFor(p)+")$"
	expression, err := regexp.Compile(whole)
	if parts == nil || err != nil {
		r.closed = true // the backend must not receive the path as it is
		return
	}
	target, drop := strings.CutSuffix(parts[3], "?")
	target = capture().ReplaceAllStringFunc(target, func(group string) string {
		switch {
		case group == "$uri":
			return `\0`
		case int(group[1]-'0') > expression.NumSubexp():
			return "" // one target serves all paths of an Ingress
		}
		return `\` + group[1:]
	})
	switch {
	case !strings.HasPrefix(target, `\`):
		target = "/" + strings.TrimPrefix(target, "/")
	case !a.builtin && !startsWithSlash(p.text, int(target[1]-'0')): // the built-in proxy adds a missing one
		r.close(p.spec.get("path"), "with Envoy, the group at the start of rewrite-target must start with a slash")
		return
	}
	if parts[1] != "" {
		redirect := &pb.Redirect{Scheme: parts[1], Host: parts[2], Regex: whole, Substitution: target, DropQuery: drop, Status: 302}
		r.action = &pb.Route{Redirect: redirect}
	} else if r.action.GetAnswer() == nil {
		r.action.Rewrite = &pb.Rewrite{Host: a.host, Regex: whole, Substitution: target, DropQuery: drop}
	}
	if a.forwardedPrefix != nil {
		r.transform.Request = a.forwardedPrefix
	}
}

// startsWithSlash reports whether a group of a path's expression always does.
func startsWithSlash(expression string, group int) bool {
	whole, err := syntax.Parse(expression, syntax.Perl)
	return group == 0 || err == nil && whole.Op == syntax.OpConcat && slices.ContainsFunc(whole.Sub, func(part *syntax.Regexp) bool {
		program, err := syntax.Compile(part.Simplify())
		if err != nil || part.Cap != group {
			return false
		}
		start, _ := program.Prefix()
		return strings.HasPrefix(start, "/")
	})
}
