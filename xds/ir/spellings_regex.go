package ir

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// A regex can match or miss a path because of a part that the service drops: `.*\.css` matches
// /admin/x;.css, and `/users/[0-9]+` misses /users/1;x. Only the literal start of a regex has
// spellings that can be listed, so all ambiguous paths that begin with it are rejected.

// ambiguousEnd is AmbiguousPath for the rest of a path.
const ambiguousEnd = anyText + `(?://|;|%2[fF]|%5[cC])` + anyText

// plainStart matches the start of a path up to the first character that has several spellings.
var plainStart = regexp.MustCompile(`^(?:/[a-zA-Z0-9._~-]+)*`)

// stemOf returns a text with which all paths of a route begin. It does not end with a slash, and
// may be empty.
func stemOf(r Route) string {
	path := r.Prefix
	if r.Compare == CompareRegex {
		re, err := regexp.Compile(path)
		if err != nil {
			return ""
		}
		path, _ = re.LiteralPrefix()
	}
	return plainStart.FindString(path)
}

// asPrefix returns a route with the conditions of a regex route, for all paths with its stem.
func asPrefix(r Route) Route {
	rule := &pb.Route{Name: r.Name, Prefix: stemOf(r)}
	if m := r.Rule.GetMatch(); m != nil {
		rule.Match = &pb.RouteMatch{
			Methods: m.GetMethods(), Headers: m.GetHeaders(), HeaderPatterns: m.GetHeaderPatterns(), Query: m.GetQuery(), QueryPatterns: m.GetQueryPatterns(),
		}
	}
	return inForms(rule, Route{Rule: rule})[0]
}

// decidedByRegex reports whether a regex decides which paths a route matches.
func (r Route) decidedByRegex() bool {
	return r.Compare == CompareRegex || len(r.Rule.GetMatch().GetExcept().GetPaths()) > 0
}

// contested returns the stems of the paths for which a regex decides whether a route gets them.
func (p peers) contested(r Route) (stems []string) {
	switch {
	case r.Compare == CompareExact: // all its spellings are known
		return nil
	case r.decidedByRegex():
		return []string{stemOf(r)}
	}
	own := stemOf(r)
	for _, service := range r.services() {
		for _, other := range p.stems[service] {
			if strings.HasPrefix(own, other) {
				return []string{own}
			}
			if strings.HasPrefix(other, own) {
				stems = append(stems, other)
			}
		}
	}
	return stems
}

// ambiguousBelow returns the spellings for the ambiguous paths that begin with some stems.
func ambiguousBelow(stems map[string]bool) (all []Spelling) {
	if stems[""] {
		return []Spelling{{Pattern: AmbiguousPath}}
	}
	for _, stem := range slices.Sorted(maps.Keys(stems)) {
		all = append(all, Spelling{Pattern: regexp.QuoteMeta(stem) + ambiguousEnd, Word: stem})
	}
	return all
}
