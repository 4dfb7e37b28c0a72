package transform

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/registry/policy"
)

const (
	allowOrigin      = "access-control-allow-origin"
	allowCredentials = "access-control-allow-credentials"
	requestMethod    = "access-control-request-method"
)

// CORS builds the filter that lets pages of the allowed origins read responses, including those of Preflight.
func CORS(p *pb.BuiltinPolicies, _ *filter.Scope) (filter.Filter, error) {
	c := p.GetTransform().GetCors()
	if len(c.GetOrigins()) == 0 {
		return nil, nil
	}
	origins, credentials, expose := c.GetOrigins(), policy.AllowsCredentials(c), strings.Join(c.GetExpose(), ", ")
	own := p.GetTransform().GetResponse().GetHeaders()
	listed := message.HasToken(own.GetSet()["vary"]+","+own.GetAdd()["vary"], "origin")
	return func(r *message.Request, next filter.Next) *message.Response {
		origin, _ := r.Header.Lookup("origin")
		res := next(r)
		if !listed {
			res.Header.Add("vary", "origin")
		}
		if origin == "" || !slices.ContainsFunc(origins, func(pattern string) bool { return matchesOrigin(pattern, origin) }) {
			return res
		}
		if res.Header.Set(allowOrigin, origin); credentials {
			res.Header.Set(allowCredentials, "true")
		}
		if expose != "" {
			res.Header.Set("access-control-expose-headers", expose)
		}
		return res
	}, nil
}

// Preflight builds the filter that responds to preflight requests. It also removes the origin that a service
// allows, because the policy decides that. It follows Response, whose changes apply to both.
func Preflight(p *pb.BuiltinPolicies, _ *filter.Scope) (filter.Filter, error) {
	c := p.GetTransform().GetCors()
	if len(c.GetOrigins()) == 0 {
		return nil, nil
	}
	return func(r *message.Request, next filter.Next) *message.Response {
		if r.Method == http.MethodOptions && r.Header.Get("origin") != "" && r.Header.Get(requestMethod) != "" {
			return preflight(r, c)
		}
		res := next(r)
		res.Header.Del(allowOrigin)
		return res
	}, nil
}

func preflight(r *message.Request, c *pb.Cors) *message.Response {
	res := &message.Response{Status: http.StatusOK, Local: true}
	allow := func(name, value, requested string) {
		if value == "*" { // browsers take it literally in requests with credentials
			value, _ = r.Header.Lookup(requested)
		}
		if value != "" {
			res.Header.Add(name, value)
		}
	}
	allow("access-control-allow-methods", cmp.Or(policy.CORSList(c.GetMethods()), "GET, HEAD, POST"), requestMethod)
	allow("access-control-allow-headers", policy.CORSList(c.GetHeaders()), "access-control-request-headers")
	if policy.AllowsCredentials(c) {
		res.Header.Add(allowCredentials, "true")
	}
	if c.GetMaxAge() != nil {
		res.Header.Add("access-control-max-age", strconv.FormatInt(c.GetMaxAge().GetSeconds(), 10))
	}
	return res
}

var subdomain = regexp.MustCompile(`^[a-z0-9_-]+(\.[a-z0-9_-]+)*$`)

func matchesOrigin(pattern, origin string) bool {
	scheme, domain, wild := strings.Cut(pattern, "*")
	if !wild || pattern == "*" {
		return wild || pattern == origin
	}
	host, sameScheme := strings.CutPrefix(origin, scheme)
	labels, sameDomain := strings.CutSuffix(host, domain)
	return sameScheme && sameDomain && subdomain.MatchString(labels)
}
