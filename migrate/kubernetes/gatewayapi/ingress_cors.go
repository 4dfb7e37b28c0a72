package gatewayapi

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

const allowOrigin, allowCredentials = "access-control-allow-origin", "access-control-allow-credentials"

func (a *annotations) readCORS() {
	const (
		usualHeaders = "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization"
		usualMaxAge  = 20 * secondsPerDay
	)
	methods, headers := a.text("cors-allow-methods", "GET, PUT, POST, DELETE, PATCH, OPTIONS"), a.text("cors-allow-headers", usualHeaders)
	expose, maxAge := a.text("cors-expose-headers", ""), a.number("cors-max-age", usualMaxAge)
	cors := &pb.Cors{
		Origins: listOf(a.text("cors-allow-origin", "*")), Methods: listOf(methods), Headers: listOf(headers), Expose: listOf(expose),
		MaxAge: seconds(min(maxAge, secondsPerDay)), // no browser waits longer
	}
	credentials := a.flag("cors-allow-credentials", true)
	if !a.flag("enable-cors", false) {
		return
	}
	switch {
	case slices.Contains(cors.GetOrigins(), "*"): // ingress-nginx responds with `*`, for which browsers refuse credentials
		cors.Origins, credentials = []string{"*"}, false
	case strings.Contains(a.values["cors-allow-origin"], "*"):
		a.differs("cors-allow-origin", "a wildcard also matches several labels")
	}
	cors.Credentials = &credentials
	if !a.accepts("enable-cors", &pb.Transform{Cors: cors}) {
		return
	}
	a.transform.Cors = cors
	set := map[string]string{
		"access-control-allow-methods": methods, "access-control-allow-headers": headers, "access-control-max-age": strconv.Itoa(int(maxAge)),
	}
	if credentials {
		set[allowCredentials] = "true"
	}
	if expose != "" {
		set["access-control-expose-headers"] = expose
	}
	a.answerPreflights(cors.GetOrigins(), set)
}

// answerPreflights responds to the OPTIONS requests of allowed origins with 204, as ingress-nginx does. That takes a route of
// its own, because a cors policy responds with 200.
func (a *annotations) answerPreflights(origins []string, set map[string]string) {
	when, h := &pb.RouteMatch{Methods: []string{"OPTIONS"}}, &pb.HeaderChange{Set: set}
	if slices.Contains(origins, "*") {
		h.Set[allowOrigin] = "*"
	} else {
		var patterns []string
		for _, origin := range origins {
			patterns = append(patterns, strings.Replace(regexp.QuoteMeta(origin), `\*`, `[a-z0-9_.-]+`, 1))
		}
		when.HeaderPatterns = map[string]string{"origin": "(?i)" + strings.Join(patterns, "|")}
		h.SetTemplate, h.Set["vary"] = map[string]string{allowOrigin: "${header.origin}"}, "origin"
	}
	s := &snippetRoute{conditions: when, action: &pb.Route{Answer: &pb.Answer{Status: 204}}, response: &pb.MessageChange{Headers: h}}
	switch {
	case len(a.cluster.policies[a.in.Reference]) > 0: // it would apply to that route, and a preflight has no credentials
		a.differs("enable-cors", "a preflight receives status 200, because the Ingress has a policy")
	case a.valid(&pb.Route{Name: "check", Hosts: []string{"*"}, Match: when, Answer: s.action.GetAnswer()}) != nil,
		a.valid(targeted(&pb.Transform{Response: s.response}, checkTarget())) != nil:
		a.differs("enable-cors", "a preflight receives status 200, because the lists are too long or span several lines")
	default:
		a.preflight = s
	}
}

// allowAnyOrigin sends the origin `*` as such. A cors policy would repeat that of the request, for which browsers accept credentials.
func (a *annotations) allowAnyOrigin(r *rule, l location) {
	cors := r.transform.GetCors()
	if a.preflight == nil || !slices.Contains(cors.GetOrigins(), "*") || a.hasCORSPolicy(l) {
		return
	}
	set := map[string]string{allowOrigin: "*"}
	if len(cors.GetExpose()) > 0 {
		set["access-control-expose-headers"] = strings.Join(cors.GetExpose(), ", ")
	}
	r.transform.Cors = nil
	changeHeaders(&r.transform.Response, &pb.MessageChange{Headers: &pb.HeaderChange{Set: set}})
}

// refuseCredentials protects a rule that still needs a cors policy for any origin, to answer its preflights.
func refuseCredentials(r *rule) {
	if slices.Contains(r.transform.GetCors().GetOrigins(), "*") {
		changeHeaders(&r.transform.Response, &pb.MessageChange{Headers: &pb.HeaderChange{Remove: []string{allowCredentials}}})
	}
}
