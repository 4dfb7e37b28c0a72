package gatewayapi

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// Parts of expressions for paths as a backend may read them. Servlet containers ignore the parameters of a segment, which
// start with a semicolon, and some servers take a backslash for a slash. The listeners have normalized all other slashes.
const (
	anyText       = `[\x00-\x7f]*`
	pathParameter = `(?:;|%3[bB])[\x00-.0-\x7f]*`
	backslash     = `%5[cC]`
	anySlash      = `(?:/|` + backslash + `)`
	looseSlash    = `(?:(?:` + pathParameter + `)?` + anySlash + `)+`
	looseEnd      = `(?:` + pathParameter + `)?(?:` + anySlash + anyText + `)?`
	hiddenDots    = anyText + anySlash + `\.\.?` + looseEnd
	anyLoosePath  = anyText + `(?:;|%3[bB]|` + backslash + `)` + anyText
)

// evasions returns the matches for the requests that would avoid the protection of a location through another path of its host,
// as /admin;x and /public/..;/admin avoid that of /admin.
func (c *cluster) evasions(l location) []*match {
	matching := func(pattern string, rank int) *match {
		conditions := &pb.RouteMatch{Regex: pattern, HostPattern: l.conditions.GetHostPattern()}
		return &match{checker: c.checker, conditions: conditions, rank: rank}
	}
	all := []*match{matching(hiddenDots, rankExact+1)}
	if l.takesAll() || l.closed {
		return all
	}
	pattern := l.spellings()
	if c.valid(&pb.Route{Name: "check", Hosts: []string{"*"}, Service: "check", Match: &pb.RouteMatch{Regex: pattern}}) != nil {
		pattern = anyLoosePath
	}
	return append(all, matching(pattern, l.rank-1)) // the location itself comes first
}

// spellings returns an expression for the paths that a backend may take for those of a location.
func (l location) spellings() string {
	loose := func(path string) string { return strings.ReplaceAll(anyEncodingOf(path), "/", looseSlash) }
	switch {
	case l.expression != regexp.QuoteMeta(l.expression):
		return anyLoosePath
	case l.expression != "":
		return "(?i)" + loose(l.expression) + anyText
	case l.kind == "Exact":
		return loose(l.text) + `(?:` + pathParameter + `)?`
	case l.kind == "Prefix":
		return loose(strings.TrimRight(l.text, "/")) + looseEnd
	}
	return loose(l.text) + anyText
}

// lookalikes returns the spellings of headers with underscores, which CGI and WSGI applications do not tell from hyphens.
func lookalikes(names ...string) (all []string) {
	for _, name := range names {
		spellings := []string{name}
		for i := range len(name) {
			if name[i] != '-' {
				continue
			}
			for _, s := range spellings {
				spellings = append(spellings, s[:i]+"_"+s[i+1:])
			}
		}
		all = append(all, spellings[1:]...)
	}
	return all
}

const (
	// maxRemoved is the limit on the headers that a transform removes.
	maxRemoved = 64
	// maxCheckHeaders leaves a check room for the host and the headers of a client certificate.
	maxCheckHeaders = 32 - 5
	// maxHyphens bounds the spellings of a header, which each hyphen doubles.
	maxHyphens = 6

	tooManySpellings = "a client can send it with underscores, because the annotations have too many headers"
)

// hideFromCheck removes the other spellings of some headers from the request to auth-url.
func (a *annotations) hideFromCheck(headers map[string]string, names []string) {
	for _, name := range names {
		if hyphens := strings.Count(name, "-"); hyphens > maxHyphens || hyphens > 0 && len(headers)+1<<hyphens-1 > maxCheckHeaders {
			a.differs("The header "+name, tooManySpellings)
			continue
		}
		for _, other := range lookalikes(name) {
			if _, isSet := headers[other]; !isSet {
				headers[other] = ""
			}
		}
	}
}

// removeForgeries keeps a client from supplying the headers that annotations set or remove, in any spelling. Unless the request is
// checked, that includes auth-response-headers, which the check would replace. It reports whether the rule can do so.
func (a *annotations) removeForgeries(r *rule, checked bool) bool {
	h := &pb.HeaderChange{}
	proto.Merge(h, r.transform.GetRequest().GetHeaders())
	written := slices.Concat(slices.Sorted(maps.Keys(h.GetSet())), slices.Sorted(maps.Keys(h.GetSetTemplate())))
	var taken []string
	if a.external != nil {
		taken = listOf(strings.ToLower(strings.Join(a.external.settings.GetTake(), ",")))
	}
	names := slices.Concat(taken, written, h.GetRemove())
	if len(names) == 0 {
		return true
	}
	always := forwardingHeaders().GetRequest().GetHeaders().GetRemove()
	missing := func(names ...string) []string {
		return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), func(name string) bool {
			return slices.Contains(h.GetRemove(), name) || slices.Contains(written, name) || slices.Contains(always, name)
		})
	}
	if !checked {
		h.Remove = append(h.Remove, missing(taken...)...)
	}
	for _, name := range names {
		var more []string
		fits := strings.Count(name, "-") <= maxHyphens
		if fits {
			more = slices.DeleteFunc(missing(lookalikes(name)...), func(other string) bool { return slices.Contains(taken, other) })
		}
		// The region also lists the headers with templates.
		if !fits || len(h.GetRemove())+len(h.GetSetTemplate())+len(more) > maxRemoved {
			a.differs("The header "+name, tooManySpellings)
			continue
		}
		h.Remove = append(h.Remove, more...)
	}
	if proto.Size(h) == 0 {
		return true
	}
	r.transform.Request = &pb.MessageChange{Headers: h}
	return a.valid(targeted(&pb.Transform{Request: r.transform.GetRequest()}, checkTarget())) == nil
}
