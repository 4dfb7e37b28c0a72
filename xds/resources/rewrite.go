package resources

import (
	"regexp"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

// rewrite changes the path and the host that the service sees.
func rewrite(action *routev3.RouteAction, r ir.Route) {
	to := r.Rule.GetRewrite()
	if to == nil {
		return
	}
	if to.GetHost() != "" {
		action.HostRewriteSpecifier = &routev3.RouteAction_HostRewriteLiteral{HostRewriteLiteral: to.GetHost()}
	}
	switch {
	case to.GetRegex() != "":
		action.RegexRewrite = substitute(to.GetRegex(), ir.ASCIIPath(to.GetSubstitution()))
	case to.GetPath() != "":
		action.RegexRewrite = substitute("^/.*$", literal(ir.ASCIIPath(to.GetPath())))
	case to.GetPrefix() != "":
		action.PrefixRewrite, action.RegexRewrite = newPrefix(r, to.GetPrefix())
	}
}

// newPrefix returns the text or, if a slash after the prefix is replaced too, the expression that
// replaces the prefix of a route.
func newPrefix(r ir.Route, to string) (string, *matcherv3.RegexMatchAndSubstitute) {
	to, withSlash := r.Replacement(to)
	if !withSlash {
		return to, nil
	}
	return "", substitute("^"+regexp.QuoteMeta(r.Prefix)+"/?", literal(to))
}

func substitute(regex, by string) *matcherv3.RegexMatchAndSubstitute {
	return &matcherv3.RegexMatchAndSubstitute{Pattern: &matcherv3.RegexMatcher{Regex: regex}, Substitution: by}
}

// literal escapes a text that stands for the matches of an expression.
func literal(s string) string { return strings.ReplaceAll(s, `\`, `\\`) }

var redirectStatus = map[uint32]routev3.RedirectAction_RedirectResponseCode{
	0:   routev3.RedirectAction_FOUND,
	301: routev3.RedirectAction_MOVED_PERMANENTLY,
	302: routev3.RedirectAction_FOUND,
	303: routev3.RedirectAction_SEE_OTHER,
	307: routev3.RedirectAction_TEMPORARY_REDIRECT,
	308: routev3.RedirectAction_PERMANENT_REDIRECT,
}

func redirect(r ir.Route) *routev3.RedirectAction {
	to := r.Rule.GetRedirect()
	action := &routev3.RedirectAction{HostRedirect: to.GetHost(), PortRedirect: to.GetPort(), ResponseCode: redirectStatus[to.GetStatus()]}
	action.StripQuery = to.GetDropQuery()
	if to.GetScheme() != "" {
		action.SchemeRewriteSpecifier = &routev3.RedirectAction_SchemeRedirect{SchemeRedirect: to.GetScheme()}
	}
	switch {
	case to.GetRegex() != "":
		action.PathRewriteSpecifier = &routev3.RedirectAction_RegexRewrite{RegexRewrite: substitute(to.GetRegex(), ir.ASCIIPath(to.GetSubstitution()))}
	case to.GetPath() != "":
		action.PathRewriteSpecifier = &routev3.RedirectAction_PathRedirect{PathRedirect: ir.ASCIIPath(to.GetPath())}
	case to.GetPrefix() != "":
		prefix, regex := newPrefix(r, to.GetPrefix())
		action.PathRewriteSpecifier = &routev3.RedirectAction_PrefixRewrite{PrefixRewrite: prefix}
		if regex != nil {
			action.PathRewriteSpecifier = &routev3.RedirectAction_RegexRewrite{RegexRewrite: regex}
		}
	}
	return action
}

// answer has Envoy answer itself.
func answer(out *routev3.Route, a *pb.Answer) {
	out.Action = answering(a.GetStatus(), a.GetBody())
	if a.GetContentType() != "" {
		out.ResponseHeadersToAdd = []*corev3.HeaderValueOption{{
			Header:       &corev3.HeaderValue{Key: "content-type", Value: a.GetContentType()},
			AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
		}}
	}
}

func answering(status uint32, body string) *routev3.Route_DirectResponse {
	action := &routev3.DirectResponseAction{Status: status}
	if body != "" {
		action.Body = &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: body}}
	}
	return &routev3.Route_DirectResponse{DirectResponse: action}
}
