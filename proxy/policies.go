package proxy

import (
	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/filter/access"
	"supercluster/proxy/internal/filter/content"
	"supercluster/proxy/internal/filter/firewall"
	"supercluster/proxy/internal/filter/limit"
	"supercluster/proxy/internal/filter/transform"
	"supercluster/proxy/internal/router"
	"supercluster/proxy/internal/tracing"
)

// policies creates the state of each kind of policy, and puts the filters in order.
func (e *engine) policies(env filter.Env) router.Policies {
	limits, waf, contents, traces := limit.New(env), firewall.New(env, e.Firewall), content.New(env), tracing.New(env)
	e.access = access.New(env, e.Access)
	e.parts = append(e.parts,
		lifecycle.Part{Name: "credentials", Run: e.access.Run},
		lifecycle.Part{Name: "limits", Run: limits.Run},
		lifecycle.Part{Name: "firewall", Run: waf.Run},
		lifecycle.Part{Name: "traces", Run: traces.Run})
	return router.Policies{Tracing: traces.Listener, Responded: contents.Invalidate, Builders: []filter.Builder{
		// These change responses, including the rejections of later filters. Preflights have no credentials.
		transform.Compress, transform.CORS, transform.Response, e.routes.Sign, transform.Preflight, contents.Errors,
		// These reject requests, the cheapest first. They see what the client sent.
		limits.Early, transform.BodyLimit, e.access.Check, limits.Late, waf.Inspect,
		// These handle the admitted requests.
		transform.NewBuffers(env).Buffer, transform.Request, transform.Fault, contents.Serve, transform.NewResponseBuffers(env).ReadAhead,
	}}
}
