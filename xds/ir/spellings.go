package ir

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/merging"
	"supercluster/xds/routing"
	"supercluster/xds/urlpath"
)

// A service may read a path differently than the proxy does: as /admin although it is //admin,
// /admin;x or /%2Fadmin, or as /@me although it is /%40me. If another route of the host takes such
// a request to the same service, it avoids the policies of the route that it is meant for.

// Parts of expressions for paths. Envoy escapes all other bytes before it matches a path, and
// ranges of ASCII compile to far smaller programs than `.` does.
const (
	anyText   = `[\x00-\x7f]*`
	semicolon = `(?:;|%3[bB])`
	parameter = semicolon + `[\x00-.0-\x7f]*`
	anySlash  = `(?:/|%(?:2[fF]|5[cC]))`
	separator = `(?:(?:` + parameter + `)?` + anySlash + `)+`
	endOfName = `(?:(?:` + semicolon + `|` + anySlash + `)` + anyText + `)?`
	// hiddenDots matches the dot segments that Envoy has not resolved, as in /public/..%2Fadmin.
	hiddenDots = anyText + anySlash + `\.\.?` + endOfName
)

// Spelling describes requests that a host rejects because they could avoid the policy of a route.
type Spelling struct {
	// Pattern is an expression for the whole path.
	Pattern string
	// Word is a text that all these paths contain, or empty. Looking for it costs far less.
	Word string
	// Of is the route that they are meant for, in all its forms; empty if that may be any route.
	// The requests meet its other conditions, and their paths match none of the forms.
	Of []Route
	// Listeners are the only listeners that reject them; empty if all proxies do.
	Listeners []string
}

// spellings is Spellings for routes that all apply to the same listener.
func (h Host) spellings() (all []Spelling) {
	if !slices.ContainsFunc(h.Routes, Route.HasOwnGuard) {
		return nil
	}
	peers := peersOf(h.Routes)
	stems, dots, seen := map[string]bool{}, false, map[string]bool{}
	if h.PathDecidesAccess() {
		stems[""] = true
	}
	for _, r := range h.Routes {
		if seen[r.Name] {
			continue
		}
		seen[r.Name] = true
		shares, literal := peers.share(r), r.hasLiteralPaths()
		filtered := shares && (r.hasOwnLimit() || r.hasOwnFirewall() && merging.Blocks(r.Policies.WAF))
		slashes := filtered && !literal || peers.several && slices.ContainsFunc(r.Policies.Access.GetLevels(), guardsPaths)
		dots = dots || slashes || shares && !literal && r.hasOwnFirewall() && peers.blocking
		if filtered && !literal {
			for _, stem := range peers.contested(r) {
				stems[stem] = true
			}
			if r.Compare == CompareRegex {
				r = asPrefix(r)
			}
		}
		if r.Compare == CompareRegex || !filtered && !(peers.several && r.hasOwnAccess()) {
			continue
		}
		if pattern := loosely(r, slashes); pattern != "" {
			all = append(all, Spelling{Pattern: pattern, Word: longestWord(r.Prefix), Of: inForms(r.Rule, Route{Rule: r.Rule})})
		}
	}
	if dots {
		all = slices.Insert(all, 0, Spelling{Pattern: hiddenDots, Word: "."})
	}
	return append(ambiguousBelow(stems), all...)
}

var notAWord = regexp.MustCompile(`%[0-9a-fA-F]{2}|[^a-zA-Z0-9._~-]`)

// longestWord returns the longest part of a normalized path that has only one spelling.
func longestWord(path string) string {
	return slices.MaxFunc(notAWord.Split(path, -1), func(a, b string) int { return len(a) - len(b) })
}

// matches reports whether a request is one of them.
func (s Spelling) matches(q *routedRequest) bool {
	onListener := len(s.Listeners) == 0 || q.listener == "" || slices.Contains(s.Listeners, q.listener)
	return onListener && wholePattern(s.Pattern).MatchString(q.path) && (len(s.Of) == 0 ||
		q.meets(valueConditions(s.Of[0].Rule.GetMatch())) && !slices.ContainsFunc(s.Of, func(r Route) bool { return r.matchesPath(q.path) }))
}

func forRoute[P interface{ GetTarget() *pb.Target }](p P) bool {
	return p.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_ROUTE
}

func (r Route) hasOwnAccess() bool {
	return slices.ContainsFunc(r.Policies.Access.GetLevels(), forRoute)
}

func (r Route) hasOwnLimit() bool { return slices.ContainsFunc(r.Policies.Limit.GetLevels(), forRoute) }

func (r Route) hasOwnFirewall() bool { return forRoute(r.Policies.WAF) }

// hasLiteralPaths reports whether an access policy says that the services of a route read paths as
// the proxy does. That of a gateway cannot know.
func (r Route) hasLiteralPaths() bool {
	literal := func(p Policies) bool {
		return slices.ContainsFunc(p.Access.GetLevels(), func(level *pb.Access) bool {
			return level.GetLiteralPaths() && level.GetTarget().GetKind() != pb.TargetKind_TARGET_KIND_GATEWAY
		})
	}
	return literal(r.Policies) || len(r.Backends) > 0 && !slices.ContainsFunc(r.Backends, func(b Backend) bool { return !literal(b.Policies) })
}

// peers tells which routes of a host lead to the same service.
type peers struct {
	shared   map[string]bool     // by service: several routes lead to it
	stems    map[string][]string // by service: those of the regex routes that lead to it
	several  bool                // the host has several routes
	blocking bool                // a firewall rejects attacks on some route
}

func peersOf(routes []Route) peers {
	p, first := peers{shared: map[string]bool{}, stems: map[string][]string{}}, map[string]string{}
	for _, r := range routes {
		p.several = p.several || r.Name != routes[0].Name
		p.blocking = p.blocking || merging.Blocks(r.Policies.WAF) || slices.ContainsFunc(r.Backends, func(b Backend) bool { return merging.Blocks(b.Policies.WAF) })
		for _, service := range r.services() {
			if name, ok := first[service]; !ok {
				first[service] = r.Name
			} else if name != r.Name {
				p.shared[service] = true
			}
			if r.decidedByRegex() {
				p.stems[service] = append(p.stems[service], stemOf(r))
			}
		}
	}
	return p
}

// share reports whether another route leads to a service of a route.
func (p peers) share(r Route) bool {
	return slices.ContainsFunc(r.services(), func(service string) bool { return p.shared[service] })
}

// services returns the names of the services that get requests or copies, without namespaces.
func (r Route) services() []string {
	if r.Rule == nil {
		service, _, _ := strings.Cut(r.Target, ".")
		return []string{service}
	}
	all := []string{r.Rule.GetService(), r.Rule.GetMirror().GetService()}
	for _, to := range r.Rule.GetMirrors() {
		all = append(all, to.GetService())
	}
	for _, b := range r.Rule.GetBackends() {
		all = append(all, b.GetService())
	}
	return slices.DeleteFunc(all, func(name string) bool { return name == "" })
}

// loosely returns an expression for the paths of a route with any characters escaped, and with
// slashes also for all spellings of these. It is empty if the route matches all of them itself.
func loosely(r Route, slashes bool) string {
	path := cmp.Or(r.Rule.GetMatch().GetPath(), urlpath.PrefixOf(r.Rule))
	var b strings.Builder
	varies := slashes && (path != "/" || r.Compare == CompareExact)
	for i := 0; i < len(path); i++ {
		c, wasEscaped := routing.Unescape(path[i:])
		if wasEscaped {
			i += 2
		} else {
			c = path[i]
		}
		switch {
		case c == '/' && slashes:
			b.WriteString(separator)
		case c == '/' && !wasEscaped || routing.Unreserved(c):
			b.WriteString(regexp.QuoteMeta(string(rune(c))))
		case c == '/' || c >= 0x7f || c <= ' ':
			varies = true
			fmt.Fprintf(&b, "(?i:%%%02x)", c)
		default:
			varies = true
			fmt.Fprintf(&b, "(?:%s|(?i:%%%02x))", regexp.QuoteMeta(string(rune(c))), c)
		}
	}
	if !varies {
		return ""
	}
	return b.String() + looseEnd(r, slashes)
}

// looseEnd returns an expression for what may follow the path of a route.
func looseEnd(r Route, slashes bool) string {
	switch {
	case r.Compare == CompareExact && slashes:
		return `(?:` + parameter + `)?`
	case r.Compare == CompareExact:
		return ""
	case !r.segments():
		return anyText
	case slashes:
		return endOfName
	default:
		return `(?:/` + anyText + `)?`
	}
}
