package ir

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/routing"
	"supercluster/xds/urlpath"
)

const (
	// maxRedirects is how many redirects in a row are followed. Browsers give up after some 20.
	maxRedirects = 20
	// maxRequests is about how many example requests of a route are tried.
	maxRequests    = 128
	forwardedProto = "x-forwarded-proto"
)

// address is what a client asks for.
type address struct {
	scheme, host string
	port         uint32
	path         string
}

func (a address) String() string {
	text := a.scheme + "://" + a.host
	if a.port != 0 {
		text += fmt.Sprintf(":%d", a.port)
	}
	return text + a.path
}

// addressOf returns the address of a request. Its scheme is that of x-forwarded-proto, or http.
func addressOf(q Request) address {
	a := address{scheme: cmp.Or(lowered(q.Headers)[forwardedProto], "http"), host: PlainHost(q.Host)}
	_, a.path = q.targets()
	if _, text := routing.SplitPort(q.Host); text != "" {
		port, _ := strconv.ParseUint(text[1:], 10, 32)
		a.port = uint32(port)
	}
	return a
}

// goesRound describes where clients end who follow a redirect that leads back to itself, alone or by way of other routes; empty if it
// leads somewhere. The overlaps must have all hosts.
func (v Overlaps) goesRound(r *pb.Route) string {
	for _, q := range v.requestsFor(r) {
		if text := v.follow(q); text != "" {
			return text
		}
	}
	return ""
}

// follow describes the redirects of a request if they never end.
func (v Overlaps) follow(q Request) string {
	type visit struct {
		address
		method, listener string
	}
	var way []address
	seen := map[visit]bool{}
	q.Headers = lowered(q.Headers)
	for at := addressOf(q); ; {
		if way = append(way, at); seen[visit{at, q.Method, q.Listener}] {
			hint := ""
			if len(way) == 3 && way[0].scheme != at.scheme && way[0].host == at.host && way[0].path == at.path {
				hint = "; use `redirect_https` on a gateway listener to redirect only clients that connect without TLS"
			}
			return fmt.Sprintf("redirect loop: %s redirects to %s%s", way[0], joined(way[1:]), hint)
		}
		if len(way) > maxRedirects {
			return fmt.Sprintf("too many redirects: %s redirects to %s and so on", way[0], joined(way[1:4]))
		}
		seen[visit{at, q.Method, q.Listener}] = true
		q.Host, q.Path, q.Headers[forwardedProto] = at.host, at.path, at.scheme
		next, found := v.first(q)
		if !found || q.Listener == "" && !next.serves("") { // it depends on the listener
			return ""
		}
		to, known := nextAddress(at, next, q)
		if !known {
			return ""
		}
		// The scheme of a listener is not known here, so a redirect that names one may leave it.
		if r := next.Rule.GetRedirect(); r.GetScheme() != "" || strings.HasPrefix(r.GetUrl(), "http") || to.port != at.port {
			q.Listener = ""
		}
		at, q.Method = to, methodAfter(q.Method, next.Rule.GetRedirect().GetStatus())
	}
}

// methodAfter returns the method with which a client follows a redirect. Only 303 makes all clients
// change it (RFC 9110, section 15.4).
func methodAfter(method string, status uint32) string {
	if status == 303 && method != "HEAD" {
		return "GET"
	}
	return method
}

func joined(all []address) string {
	texts := make([]string, len(all))
	for n, a := range all {
		texts[n] = a.String()
	}
	return strings.Join(texts, ", then ")
}

// elsewhere reports whether a redirect names a port of its own, where another server may answer.
func elsewhere(to *pb.Redirect) bool {
	return to.GetPort() != 0 && to.GetPort() != 80 && to.GetPort() != 443
}

// requestsFor returns some requests that a route gets, and no other route takes from it.
func (v Overlaps) requestsFor(r *pb.Route) (all []Request) {
	m := r.GetMatch()
	headers, query := exampleValues(m.GetHeaders(), m.GetHeaderPatterns()), ""
	values, separator := exampleValues(m.GetQuery(), m.GetQueryPatterns()), "?"
	for _, name := range slices.Sorted(maps.Keys(values)) {
		query, separator = query+separator+name+"="+values[name], "&"
	}
	if _, named := headers[forwardedProto]; !named {
		headers[forwardedProto] = "http"
	}
	methods := m.GetMethods()
	if len(methods) == 0 {
		methods = []string{"GET"}
	}
	paths := wantedRoutes(r)[0].examplePaths()
	for _, host := range r.GetHosts() {
		for n, path := range paths {
			for _, method := range methods {
				q := Request{Host: strings.Replace(host, "*", "www", 1), Method: method, Path: path + query, Headers: headers}
				q.Listener, q.Client = exampleOrigin(r)
				if n > 0 && len(all) >= maxRequests { // each further host is still tried once
					break
				}
				if first, found := v.first(q); found && first.Name == r.GetName() {
					all = append(all, q)
				}
			}
		}
	}
	return all
}

// exampleValues returns headers or parameters that have exact values and probably match patterns.
func exampleValues(exact, patterns map[string]string) map[string]string {
	all := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(patterns)) {
		if values := urlpath.Examples(patterns[name]); len(values) > 0 {
			all[name] = values[0]
		}
	}
	maps.Copy(all, exact)
	return all
}

// first returns the route that counts for a request.
func (v Overlaps) first(q Request) (Route, bool) {
	routed := q.routed()
	for _, host := range hostsFor(q.Host) {
		x := v.indexOf(host)
		for n := range x.candidates(routed.target) {
			if x.tries--; x.tries < 0 {
				return Route{}, false
			}
			if x.matches(n, routed) {
				return x.routes[n], true
			}
		}
	}
	return Route{}, false
}

// redirected returns where a redirect leads.
func redirected(from address, r Route, q Request) address {
	to := r.Rule.GetRedirect()
	if to.GetScheme() != "" && to.GetScheme() != from.scheme {
		from.scheme, from.port = to.GetScheme(), 0
	}
	if to.GetHost() != "" {
		from.host, from.port = to.GetHost(), 0
	}
	if to.GetPort() != 0 {
		from.port = to.GetPort()
	}
	if to.GetRegex() != "" || to.GetPrefix() != "" {
		from.path, _ = q.targets()
	}
	path, _, _ := strings.Cut(from.path, "?")
	if to.GetDropQuery() {
		from.path = path
	}
	switch {
	case to.GetRegex() != "":
		from.path = substituted(to, from.path)
	case to.GetPath() != "":
		from.path = ASCIIPath(to.GetPath()) + from.path[len(path):]
	case to.GetPrefix() != "":
		from.path = r.replacePrefix(from.path, to.GetPrefix())
	}
	return from
}

// portWarnings describes a redirect that sends one scheme to the port of the other.
func portWarnings(to *pb.Redirect) []string {
	usual := map[uint32]string{80: "http", 443: "https"}[to.GetPort()]
	switch {
	case usual == "" || usual == to.GetScheme():
		return nil
	case to.GetScheme() == "":
		return []string{fmt.Sprintf("redirect.port %d is for %s, but the redirect keeps the scheme of each request: add `scheme: %s`", to.GetPort(), usual, usual)}
	}
	return []string{fmt.Sprintf("redirect.port %d is for %s, but the scheme is %s: omit the port to use the default", to.GetPort(), usual, to.GetScheme())}
}

// examplePaths returns normalized paths that a route matches. They include some that its rewrite
// expression matches.
func (r Route) examplePaths() []string {
	starts := []string{r.Prefix}
	if r.Compare == CompareRegex {
		starts = nil
		for _, text := range urlpath.Examples(r.Prefix) {
			starts = append(starts, text, "/"+text)
		}
	}
	rests := append([]string{"", "/", "/a", "a", "/a/b"}, urlpath.Examples(r.Rule.GetRewrite().GetRegex())...)
	all := slices.Clone(starts)
	for _, rest := range rests {
		all = append(all, rest)
		for _, start := range starts[:min(len(starts), 2)] {
			all = append(all, start+rest, strings.TrimSuffix(start, "/")+"/"+rest)
		}
	}
	seen, matches := map[string]bool{}, r.pathMatcher()
	return slices.DeleteFunc(all, func(path string) bool {
		again := seen[path]
		seen[path] = true
		return again || strings.Contains(path, "//") && path != r.Prefix || strings.Contains(path, "?") || path != routing.Normalized(path) ||
			!matches(path)
	})
}
