package ir

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/urlpath"
	"supercluster/xds/wording"
)

// illegalInTarget finds what a path or query must percent-encode (RFC 3986, sections 3.3 and 3.4).
// Browsers send brackets unescaped, so servers accept them.
var illegalInTarget = regexp.MustCompile(`[^-A-Za-z0-9._~!$&'()*+,;=:@/?%\[\]]|%([^0-9A-Fa-f]|.[^0-9A-Fa-f]|.?$)`)

// rewriteWarnings describes a rewrite or redirect that never applies or gives a malformed target.
func (v Overlaps) rewriteWarnings(r *pb.Route) []string {
	to := r.GetRewrite()
	if to.GetRegex() == "" {
		path := cmp.Or(to.GetPath(), to.GetPrefix(), r.GetRedirect().GetPath(), r.GetRedirect().GetPrefix())
		if illegalInTarget.MatchString(ASCIIPath(path)) {
			return []string{fmt.Sprintf("the new path %q contains a `%%` that does not start an escape: write a literal percent sign as %%25", path)}
		}
		return nil
	}
	if reason := neverRewrites(r); reason != "" {
		return []string{"rewrite.regex never matches, so paths are forwarded unchanged: " + reason}
	}
	var all, flaws []string
	for _, q := range v.requestsFor(r) {
		path, query, _ := strings.Cut(q.Path, "?")
		result := substituted(to, path)
		if strings.Contains(result, "?") && !AddsQuery(to.GetRegex(), to.GetSubstitution()) {
			query = "?" + cmp.Or(query, "x=1")
			path, result = path+query, result+query
		}
		if flaw := targetFlaw(path, result); flaw != "" && !slices.Contains(flaws, flaw) {
			flaws = append(flaws, flaw)
			all = append(all, fmt.Sprintf("the rewrite turns %s into %q, which %s", path, result, flaw))
		}
	}
	return all
}

// targetFlaw describes what a rewrite has broken in a request target (RFC 9112, section 3.2).
func targetFlaw(before, after string) string {
	switch {
	case !strings.HasPrefix(after, "/"):
		return "does not start with `/`: start the substitution with a slash, or use rewrite.prefix"
	case strings.Count(after, "?") > max(1, strings.Count(before, "?")):
		return "contains a second `?`: use one `?` in the substitution, and `&` between its parameters"
	case strings.HasPrefix(after, "//") && !strings.HasPrefix(before, "//"):
		return "starts with two slashes: match the slash in rewrite.regex, or use rewrite.prefix"
	case illegalInTarget.MatchString(after) && !illegalInTarget.MatchString(before):
		return "contains a character that must be percent-encoded; refer to a group as `\\1`"
	}
	return ""
}

// neverRewrites returns the reason why the rewrite expression of a route matches none of its paths.
// It is empty unless that is certain.
func neverRewrites(r *pb.Route) string {
	expression := r.GetRewrite().GetRegex()
	if !urlpath.MatchesSomePath(expression, false) {
		return "it requires `?`, but is matched against the path without the query"
	}
	re, err := regexp.Compile(expression)
	start, _ := urlpath.AnchoredText(expression)
	possible := func(form Route) bool {
		switch form.Compare {
		case CompareExact:
			return re.MatchString(form.Prefix)
		case ComparePrefix:
			return strings.HasPrefix(form.Prefix, start) || form.matchesPath(start)
		}
		return true
	}
	if err != nil || slices.ContainsFunc(wantedRoutes(r), possible) {
		return ""
	}
	return "it is matched against the whole path, and the route matches " + wording.MatchedPaths(r)
}

// matchWarnings describes a match that is written as in NGINX, where an expression matches a part of
// the path.
func matchWarnings(r *pb.Route) []string {
	expression := r.GetMatch().GetRegex()
	if expression == "" {
		if path := wording.PathOf(r); strings.HasSuffix(path, "$") {
			return []string{fmt.Sprintf("%q matches only paths that contain a literal `$`: for an exact match, use match.path without the `$`", path)}
		}
		return nil
	}
	if !urlpath.MatchesSomePath(expression, true) {
		return []string{"match.regex never matches: it must match the whole path, which starts with `/` and has no query; use `.*` to match any prefix or suffix"}
	}
	if text, whole := urlpath.AnchoredText(expression); whole {
		return []string{fmt.Sprintf("match.regex must match the whole path, so it matches only %s: append `.*`, or use match.prefix", text)}
	}
	return nil
}
