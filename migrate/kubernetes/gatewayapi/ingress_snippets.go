package gatewayapi

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
	"supercluster/migrate/nginx"
)

const (
	serverSnippet   = "server-snippet"
	locationSnippet = "configuration-snippet"

	// snippetVariables defines those that ingress-nginx adds to NGINX. It has no line break, so that lines keep their numbers.
	snippetVariables = "set $req_id $request_id; set $best_http_host $http_host; set $pass_access_scheme $scheme; "

	maxSnippet       = 16 << 10
	maxSnippetRoutes = 32
)

// snippetRoute is what a snippet does with the requests that meet some conditions, and none of an earlier route.
type snippetRoute struct {
	conditions *pb.RouteMatch
	// scheme is empty for both.
	scheme string
	// action is a redirect or a refusal. If it is nil, the request is forwarded.
	action            *pb.Route
	host              *pb.Rewrite
	request, response *pb.MessageChange
	access            *pb.Access
}

func (s snippetRoute) restricts() bool { return s.action != nil || s.access != nil }

// apply changes a rule, and reports whether it still forwards its requests.
func (s *snippetRoute) apply(r *rule) bool {
	changeHeaders(&r.transform.Request, s.request)
	changeHeaders(&r.transform.Response, s.response)
	if s.action != nil {
		r.action = s.action
	} else if s.host != nil && r.action.GetAnswer() == nil && r.action.GetRedirect() == nil {
		r.action.Rewrite = cmp.Or(r.action.GetRewrite(), &pb.Rewrite{})
		r.action.Rewrite.Host, r.action.Rewrite.HostTemplate = s.host.GetHost(), s.host.GetHostTemplate()
	}
	return s.action == nil
}

type snippetKey struct {
	text     string
	ofServer bool
}

// convertedSnippet has the routes of a snippet, or why it has none. It is never modified.
type convertedSnippet struct {
	routes []snippetRoute
	why    string
	// differences describe how the routes deviate from the snippet.
	differences []string
}

func (a *annotations) readSnippets() {
	a.locationSnippet = a.snippet(locationSnippet, false)
	routes := a.snippet(serverSnippet, true)
	if len(routes) == 0 {
		return
	}
	routes, ok := withOneForward(routes)
	if !ok {
		a.reject(serverSnippet, "its conditions are too complex, or change the headers of only some requests")
		return
	}
	a.serverSnippet, a.hostWide[serverSnippet] = routes, a.values[serverSnippet]
}

var (
	addressRule = lazy.Regexp(`(?m)^(?:[^#\n]*[;{}])?\s*(?:allow|deny)\s`)
	denyAll     = lazy.Regexp(`(?m)^(?:[^#\n]*;)?\s*deny\s+all\s*;`)
)

// wantsAny reports whether either an allowed address or authentication is to admit a request.
func (a *annotations) wantsAny() bool {
	return a.values["satisfy"] == "any" && (a.basic != nil || a.external != nil)
}

// adoptAllowlist makes `allow ...; deny all;` in a snippet without conditions the source range of the Ingress. Without `deny all`, the
// allowed networks could include some that the snippet only fails to deny.
func (a *annotations) adoptAllowlist() {
	if len(a.locationSnippet) != 1 || a.access != nil || !denyAll().MatchString(a.values[locationSnippet]) {
		return
	}
	if s := a.locationSnippet[0]; len(s.access.GetAllow()) == 1 && len(s.access.GetDeny()) == 0 {
		a.access, s.access = s.access, nil
		a.locationSnippet, a.adopted = []snippetRoute{s}, true
	}
}

// reportSnippets notes where authentication changes the meaning of the snippets for a host, which the importer converts without it.
func (a *annotations) reportSnippets(h *ingressHost) {
	own, server := a.values[locationSnippet], h.settings[serverSnippet].value
	if a.basic != nil && strings.Contains(strings.ToLower(own+server), "http_authorization") {
		a.differs("A snippet", "basic authentication removes the Authorization header, so the backend does not receive it")
	}
	if a.wantsAny() && (!a.adopted && addressRule().MatchString(own) || addressRule().MatchString(server)) {
		a.differs("satisfy", "clients must both authenticate and pass the allow and deny rules of snippets. Use allowlist-source-range")
	}
}

// withOneForward prepares the routes of a server. Those that answer precede the paths of the host, so the conditions of an earlier
// one that forwards become their exceptions. There can only be one that forwards, because it changes all paths.
func withOneForward(routes []snippetRoute) (_ []snippetRoute, ok bool) {
	at := slices.IndexFunc(routes, func(r snippetRoute) bool { return r.action == nil })
	if at < 0 || at == len(routes)-1 {
		return routes, true
	}
	routes = slices.Clone(routes)
	forward := routes[at]
	except := exceptionFor(forward.conditions)
	ok = (except != nil) != (forward.scheme != "") && (except != nil || proto.Size(forward.conditions) == 0)
	for i := at + 1; i < len(routes); i++ {
		r := &routes[i]
		ok = ok && r.action != nil && r.conditions.GetExcept() == nil
		r.conditions = proto.CloneOf(r.conditions)
		r.conditions.Except = except
	}
	return routes, ok
}

// exceptionFor returns the exception for the requests that meet a single condition, or nil.
func exceptionFor(m *pb.RouteMatch) *pb.RouteExceptions {
	except := &pb.RouteExceptions{Methods: m.GetMethods(), Clients: m.GetClients(), HeaderPatterns: maps.Clone(m.GetHeaderPatterns())}
	for name, value := range m.GetHeaders() {
		except.HeaderPatterns = map[string]string{name: regexp.QuoteMeta(value)}
	}
	if m.GetHostPattern() != "" {
		except.HostPatterns = []string{m.GetHostPattern()}
	}
	if m.GetRegex() != "" {
		except.Paths = []string{m.GetRegex()}
	}
	fields := 0
	for range m.ProtoReflect().Range {
		fields++
	}
	if fields != 1 || len(m.GetHeaders())+len(m.GetHeaderPatterns()) > 1 || proto.Size(except) == 0 {
		return nil
	}
	return except
}

// snippet returns the routes for an annotation. It closes the Ingress if there are none.
func (a *annotations) snippet(name string, ofServer bool) []snippetRoute {
	key := snippetKey{a.text(name, ""), ofServer}
	if key.text == "" {
		return nil
	}
	s := a.converted(key)
	if s.why != "" {
		a.reject(name, "%s", s.why)
	}
	for _, how := range s.differences {
		a.differs(name, how)
	}
	return s.routes
}

// converted is convertSnippet with a cache.
func (a *annotations) converted(key snippetKey) *convertedSnippet {
	s := cmp.Or(a.snippets[key], a.earlierSnippets[key])
	if s == nil {
		s = convertSnippet(key)
	}
	a.snippets[key] = s
	return s
}

// convertSnippet accepts what the importer converts exactly into changes of headers, redirects and refusals.
func convertSnippet(key snippetKey) *convertedSnippet {
	if len(key.text) > maxSnippet {
		return &convertedSnippet{why: "it exceeds 16 KiB"}
	}
	result, err := nginx.ImportSnippet(snippetVariables+key.text, key.ofServer)
	if err != nil {
		return &convertedSnippet{why: err.Error()}
	}
	out := &convertedSnippet{}
	for _, d := range result.Directives {
		if !out.tolerates(d) {
			name, _, _ := strings.Cut(d.Text, " ")
			return &convertedSnippet{why: fmt.Sprintf("%s in line %d has no exact equivalent. %s", name, d.Line, strings.Join(d.Notes, " "))}
		}
	}
	var routes []*pb.Route
	schemes, policies := map[string]string{}, map[string][]proto.Message{}
	for _, d := range result.Documents {
		switch m := d.Message.(type) {
		case *pb.Route:
			routes = append(routes, m)
		case *pb.Gateway:
			for _, l := range m.GetListeners() {
				schemes[l.GetName()] = map[uint32]string{80: "http", 443: "https"}[l.GetPort()]
			}
		case interface{ GetTarget() *pb.Target }:
			route := "" // a policy of the gateway or the service applies to all routes
			if m.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_ROUTE {
				route = m.GetTarget().GetName()
			}
			policies[route] = append(policies[route], d.Message)
		}
	}
	slices.SortStableFunc(routes, func(a, b *pb.Route) int { return cmp.Compare(b.GetPriority(), a.GetPriority()) })
	for _, r := range routes {
		s, ok := snippetRouteOf(r, slices.Concat(policies[""], policies[r.GetName()]))
		if !ok || len(routes) > maxSnippetRoutes {
			return &convertedSnippet{why: "it does more than set headers, redirect or deny, or has too many conditions"}
		}
		if len(r.GetListeners()) == 1 {
			s.scheme = schemes[r.GetListeners()[0]]
		}
		if endAnchor().MatchString(key.text) {
			out.routes = append(out.routes, withFinalNewline(s)...)
		} else {
			out.routes = append(out.routes, s)
		}
	}
	return out
}

// ownVariable matches a directive that sets a variable of ingress-nginx's template.
var ownVariable = lazy.Regexp(`(?i)^set\s+["']?\$(pass_access_scheme|pass_port|pass_server_port|best_http_host|req_id|proxy_host|` +
	`proxy_upstream_name|proxy_alternative_upstream_name)\b`)

// tolerates reports whether a directive can be served, and records how its effect differs.
func (s *convertedSnippet) tolerates(d *conversion.Directive) bool {
	parts := ownVariable().FindStringSubmatch(d.Text)
	if parts != nil && !strings.Contains(snippetVariables, strings.TrimSuffix(d.Text, ";")+";") {
		s.differences = append(s.differences, "setting $"+parts[1]+" does not change the forwarded request. Use proxy_set_header")
		if strings.Contains(strings.ToLower(parts[1]), "upstream") {
			return false // it selects another backend
		}
	}
	if d.Verdict != conversion.Different {
		return d.Verdict != conversion.Manual
	}
	for _, note := range d.Notes {
		switch d.DifferenceOf(note) {
		case conversion.OwnServerHeader: // the backend's header stays hidden
			s.differences = append(s.differences, "responses always have the header `server: supercluster`")
		case conversion.OwnForwardedProto:
			s.differences = append(s.differences, "$http_x_forwarded_proto is the scheme of the connection, unless the peer is in trustedNetworks")
		default:
			return false
		}
	}
	return len(d.Notes) > 0
}

func snippetRouteOf(r *pb.Route, policies []proto.Message) (s snippetRoute, ok bool) {
	s.conditions = cmp.Or(proto.CloneOf(r.GetMatch()), &pb.RouteMatch{})
	if r.GetPrefix() != "/" {
		s.conditions.Prefix = r.GetPrefix()
	}
	if r.GetRedirect() != nil || r.GetAnswer() != nil {
		s.action = &pb.Route{Redirect: r.GetRedirect(), Answer: r.GetAnswer()}
	}
	if host := (&pb.Rewrite{Host: r.GetRewrite().GetHost(), HostTemplate: r.GetRewrite().GetHostTemplate()}); proto.Size(host) > 0 {
		s.host = host
	}
	ok = proto.Size(r.GetRewrite()) == proto.Size(s.host) && r.GetFiles() == nil && slices.Equal(r.GetHosts(), []string{"*"}) &&
		r.GetRedirect().GetPrefix() == "" && (r.GetAnswer() == nil || r.GetAnswer().GetStatus() >= 400)
	for _, m := range policies {
		switch m := m.(type) {
		case *pb.Transform:
			changeHeaders(&s.request, m.GetRequest())
			changeHeaders(&s.response, m.GetResponse())
		case *pb.Access:
			ok = ok && s.access == nil
			s.access = &pb.Access{Allow: m.GetAllow(), Deny: m.GetDeny(), LiteralPaths: true}
		}
	}
	if h := s.response.GetHeaders(); h != nil { // the importer hides these as NGINX does without a snippet
		h.Remove = slices.DeleteFunc(h.Remove, func(name string) bool { return strings.HasPrefix(name, "x-accel-") })
	}
	if proto.Size(s.response.GetHeaders()) == 0 {
		s.response = nil
	}
	return s, ok
}

// snippet returns the routes of the host's server-snippet.
func (h *ingressHost) snippet() []snippetRoute {
	if s, ok := h.settings[serverSnippet]; ok {
		return s.from.settings.serverSnippet
	}
	return nil
}

// forwarding returns the route of the host's server-snippet that applies to its paths, or nil.
func (h *ingressHost) forwarding() *snippetRoute {
	if at := slices.IndexFunc(h.snippet(), func(r snippetRoute) bool { return r.action == nil }); at >= 0 {
		return &h.snippet()[at]
	}
	return nil
}

// addServerSnippet writes the redirects and refusals of a host's server-snippet, which come before all its paths.
func (c *cluster) addServerSnippet(g *ingressGateway, h *ingressHost) {
	from, forwarded := h.settings[serverSnippet].from, ""
	for i, s := range h.snippet() {
		if s.action == nil {
			forwarded = s.scheme
			continue
		}
		r := proto.CloneOf(s.action)
		r.Match, r.Order = proto.CloneOf(s.conditions), fmt.Sprintf("%02d", i)
		for _, p := range g.withScheme(g.allPorts(h), s.scheme) {
			if forwarded == "" || len(g.withScheme([]*portHosts{p}, forwarded)) == 0 {
				r.Listeners = append(r.Listeners, p.port.GetName())
			}
		}
		if len(r.GetListeners()) == 0 || h.shut {
			continue
		}
		if s.conditions.GetHostPattern() != "" && h.pattern() != "" || !c.addHostRoute(g, h, from, rankSnippet, r) {
			h.shutDown("no route can have the conditions of its %s", serverSnippet)
			continue
		}
		if s.response != nil {
			target := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: r.GetName()}
			g.policies = append(g.policies, c.policyDocument(g.served, from.Reference, target, &pb.Transform{Response: s.response}))
		}
		own := location{match: &match{conditions: s.conditions}}
		if hasPath(s.conditions) && slices.ContainsFunc(h.paths, func(p ingressPath) bool { return p.text != "/" && own.has(p.text) }) {
			from.settings.differs(serverSnippet, "its locations take precedence over all paths of the host")
		}
	}
}

// withScheme returns the ports for a scheme, or all if it is empty.
func (g *ingressGateway) withScheme(ports []*portHosts, scheme string) []*portHosts {
	return slices.DeleteFunc(slices.Clone(ports), func(p *portHosts) bool {
		return scheme != "" && (p.port == g.plain.port) != (scheme == "http")
	})
}
