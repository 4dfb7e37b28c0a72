package router

import (
	"cmp"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/variables"
	"supercluster/xds/ir"
	"supercluster/xds/routing"
)

// rewrite changes the path and the query of a request or a redirect.
type rewrite struct {
	// prefix replaces the first matched bytes.
	prefix  string
	matched int
	// expansion replaces each match of pattern, unless query has the substitution.
	pattern   *regexp.Regexp
	expansion string
	query     *pb.Rewrite
}

// rewrite returns nil if nothing changes.
func (c *compiler) rewrite(matched, prefix string, regex *matcherv3.RegexMatchAndSubstitute, query *pb.Rewrite) *rewrite {
	w := &rewrite{prefix: prefix, matched: len(matched), query: query}
	switch {
	case query.GetRegex() != "":
		w.pattern = c.regexp(query.GetRegex())
	case regex != nil:
		w.pattern, w.expansion = c.regexp(regex.GetPattern().GetRegex()), ir.Expansion(regex.GetSubstitution())
	case prefix == "" && !query.GetDropQuery():
		return nil
	}
	return w
}

// target returns the new path and query. They start with a slash, or a backend could read them as another host.
func (w *rewrite) target(q *message.Request) string {
	target := q.Target
	if w.query.GetDropQuery() {
		target = q.Path
	}
	switch {
	case w.query.GetRegex() != "":
		target = ir.Substitute(w.pattern, w.query, target)
	case w.pattern != nil:
		target = w.pattern.ReplaceAllString(q.Path, w.expansion) + target[len(q.Path):]
	case w.prefix != "":
		target = w.prefix + target[w.matched:]
	}
	if !strings.HasPrefix(target, "/") {
		return "/" + target
	}
	return target
}

// redirect is the action of that name. The port includes its colon.
type redirect struct {
	status                   int
	scheme, host, port, path string
	rewrite                  *rewrite
	dropPort, dropQuery      bool
	location                 variables.Template
}

var redirectStatus = map[routev3.RedirectAction_RedirectResponseCode]int{
	routev3.RedirectAction_MOVED_PERMANENTLY:  http.StatusMovedPermanently,
	routev3.RedirectAction_FOUND:              http.StatusFound,
	routev3.RedirectAction_SEE_OTHER:          http.StatusSeeOther,
	routev3.RedirectAction_TEMPORARY_REDIRECT: http.StatusTemporaryRedirect,
	routev3.RedirectAction_PERMANENT_REDIRECT: http.StatusPermanentRedirect,
}

func (c *compiler) redirect(m *routev3.RedirectAction, edits *pb.BuiltinRoute, matched string) *redirect {
	return &redirect{
		status: redirectStatus[m.GetResponseCode()], scheme: m.GetSchemeRedirect(), host: m.GetHostRedirect(), port: portText(m.GetPortRedirect()),
		path: m.GetPathRedirect(), rewrite: c.rewrite(matched, m.GetPrefixRewrite(), m.GetRegexRewrite(), edits.GetQuery()),
		dropPort: m.GetPortRedirect() != 0, dropQuery: m.GetStripQuery(), location: c.template(edits.GetLocationTemplate()),
	}
}

func (c *compiler) template(text string) variables.Template {
	t, err := variables.Compile(text)
	c.fail(err)
	return t
}

func portText(port uint32) string {
	if port == 0 {
		return ""
	}
	return ":" + strconv.Itoa(int(port))
}

func (a *redirect) serve(q *message.Request) *message.Response {
	res := q.Reply(a.status, "")
	if a.location != nil {
		res.Header.Add("location", a.location.Expand(q))
		return res
	}
	scheme, host, target := cmp.Or(a.scheme, q.Scheme()), q.Authority, q.OriginalTarget
	if a.dropPort || scheme != q.Scheme() {
		host, _ = routing.SplitPort(host)
	}
	if a.rewrite != nil {
		target = a.rewrite.target(q)
	}
	path, _, _ := strings.Cut(target, "?")
	if a.dropQuery || strings.Contains(a.path, "?") {
		target = path
	}
	res.Header.Add("location", scheme+"://"+cmp.Or(a.host, host)+a.port+cmp.Or(a.path, path)+target[len(path):])
	return res
}
