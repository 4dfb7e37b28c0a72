package gatewayapi

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
)

// branch is a way to serve some requests of a location. The first whose conditions a request meets applies.
type branch struct {
	conditions *pb.RouteMatch
	snippet    *snippetRoute
	// canary is the weight of the canary.
	canary uint32
	// unlimited exempts from the limits, and trusted from authentication.
	unlimited, trusted bool
}

// maxBranches limits the routes for one location.
const maxBranches = 64

// branches returns the branches of a location. ok is false if no route can have the conditions of one.
func (l location) branches() (all []branch, ok bool) {
	a := l.in.settings
	all, ok = []branch{{conditions: l.conditions}}, true
	divide := func(by ...branch) {
		var finer []branch
		for _, b := range all {
			if b.snippet != nil && b.snippet.action != nil {
				finer = append(finer, b)
				continue
			}
			for _, part := range by {
				if path := onlyPath(part.conditions); path != "" && !matchesPath(b.conditions, path) {
					continue
				}
				conditions, fits := l.both(b.conditions, part.conditions)
				ok = ok && fits
				finer = append(finer, branch{
					conditions, cmp.Or(b.snippet, part.snippet), b.canary + part.canary, b.unlimited || part.unlimited, b.trusted || part.trusted,
				})
			}
		}
		all = finer
	}
	if a.preflight != nil && !a.hasCORSPolicy(l) {
		divide(branch{conditions: a.preflight.conditions, snippet: a.preflight}, branch{})
	}
	if len(a.locationSnippet) > 0 {
		var parts []branch
		for i, r := range a.locationSnippet {
			parts = append(parts, branch{conditions: r.conditions, snippet: &a.locationSnippet[i]})
		}
		divide(parts...)
	}
	if l.canary != nil && a.redirect == nil {
		divide(l.canary.in.settings.canary.branches...)
	}
	if len(a.limits) > 0 && len(a.unlimited) > 0 {
		divide(branch{conditions: &pb.RouteMatch{Clients: a.unlimited}, unlimited: true}, branch{})
	}
	if a.satisfyAny {
		divide(branch{conditions: &pb.RouteMatch{Clients: a.access.GetAllow()[0].GetClients()}, trusted: true}, branch{})
	}
	return all, ok && len(all) <= maxBranches
}

func hasPath(m *pb.RouteMatch) bool {
	return m.GetPrefix()+m.GetPath()+m.GetRegex()+m.GetStartsWith() != ""
}

// onlyPath returns the path of a match that has exactly one, or nothing.
func onlyPath(m *pb.RouteMatch) string {
	if m.GetRegex() == "" {
		return m.GetPath()
	}
	if expression, err := regexp.Compile(m.GetRegex()); err == nil {
		if path, whole := expression.LiteralPrefix(); whole {
			return path
		}
	}
	return ""
}

// both returns the conditions for the requests that meet two others, if a route can have them.
func (l location) both(first, second *pb.RouteMatch) (_ *pb.RouteMatch, ok bool) {
	out := proto.CloneOf(first)
	if second == nil {
		return out, true
	}
	if hasPath(second) && l.takesAll() || onlyPath(second) != "" && matchesPath(first, onlyPath(second)) {
		out.Prefix, out.Path, out.Regex, out.StartsWith = "", "", "", ""
	}
	ok = !hasPath(second) || !hasPath(out)
	second.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if !f.IsMap() {
			ok = ok && !out.ProtoReflect().Has(f)
			return true
		}
		v.Map().Range(func(key protoreflect.MapKey, _ protoreflect.Value) bool {
			ok = ok && !out.ProtoReflect().Get(f).Map().Has(key)
			return true
		})
		return true
	})
	proto.Merge(out, second)
	return out, ok
}

// branchRule returns what a branch does with its requests.
func (c *cluster) branchRule(g *ingressGateway, h *ingressHost, l location, b branch) *rule {
	a, r := l.in.settings, c.newRule(l.in.route, nil)
	r.grpc, r.tls, r.connectTimeout, r.action.Answer = a.grpc, h.backendTLS(c, l), a.connectTimeout, &pb.Answer{Status: 503}
	if l.backend != nil && a.redirect == nil {
		if backends := c.backendsFor(r, l, b.canary); len(backends) > 0 {
			r.action.Answer = nil
			r.forwardTo(backends)
		}
	}
	a.apply(r, l.ingressPath)
	if a.preflight != nil && b.snippet == a.preflight {
		r.transform.Cors = nil
	}
	a.allowAnyOrigin(r, l)
	c.describeErrors(r, l)
	if k := h.clients(); k != nil {
		change := &pb.HeaderChange{SetTemplate: k.headers(), Remove: lookalikes(slices.Sorted(maps.Keys(k.headers()))...)}
		changeHeaders(&r.transform.Request, &pb.MessageChange{Headers: change})
	}
	a.reportSnippets(h)
	access := a.access
	for _, s := range []*snippetRoute{h.forwarding(), b.snippet} {
		if s != nil && s.apply(r) && s.access != nil {
			if access != nil {
				h.close(l.in, "NotServed", "only one of its annotations and snippets can restrict the addresses of clients")
			}
			access = s.access
		}
	}
	a.setSessionCookie(r, l) // the first replacement that matches applies
	changeHeaders(&r.transform.Response, a.responseHeaders)
	a.yieldToPolicies(r, l)
	refuseCredentials(r)
	a.allowUpgrades(r)
	if b.snippet == nil || b.snippet.action == nil { // NGINX runs `return` before any check
		c.guard(g, h, l, r, access, b.trusted)
		if !b.unlimited {
			r.guards = append(r.guards, a.limits...)
		}
	}
	c.use(g.served, r)
	return r
}

// allowUpgrades lets clients switch protocols. The wildcard excludes HTTP and TLS, whose tunnels would avoid the other paths' policies.
func (a *annotations) allowUpgrades(r *rule) {
	forwards := r.action.GetService() != "" || len(r.action.GetBackends()) > 0
	switch {
	case !forwards, a.grpc:
	case a.builtin:
		r.action.Upgrades = []string{"*"}
	default: // Envoy needs names, and the region warns about each route with the wildcard
		r.action.Upgrades = []string{"derp", "spdy/3.1", "tailscale-control-protocol", "tcp"}
	}
}

// guard adds the access policy of a rule: its addresses, and the authentication of its Ingress.
func (c *cluster) guard(g *ingressGateway, h *ingressHost, l location, r *rule, addresses *pb.Access, trusted bool) {
	a, access := l.in.settings, cmp.Or(proto.CloneOf(addresses), &pb.Access{LiteralPaths: true})
	checked := !trusted && !strings.HasPrefix(l.text+"/", acmeChallenge)
	if !a.removeForgeries(r, checked) {
		h.close(l.in, "NotServed", "the headers of its annotations cannot be removed from requests")
	}
	if checked {
		if a.satisfyAny {
			access.Allow = nil
		}
		if a.basic != nil {
			access.Basic, access.Allow = a.basic, onlyPlan(access.GetAllow(), a.basic.GetUserSet())
		}
		if a.external != nil {
			var p *problem
			if access.External, p = c.externalFor(g, h, l.in); p != nil {
				h.close(l.in, "NotServed", "%s cannot be applied: %s", authURL, p.message)
			}
		}
	}
	if len(access.GetAllow())+len(access.GetDeny()) == 0 && access.GetExternal() == nil {
		return
	}
	if err := c.valid(targeted(access, checkTarget())); err != nil {
		h.close(l.in, "NotServed", "its authentication is not valid: %v", err)
	}
	r.guards = append(r.guards, access)
}

// onlyPlan limits rules to the consumers of a Secret, as user_set also does.
func onlyPlan(rules []*pb.AccessRule, plan string) []*pb.AccessRule {
	if len(rules) == 0 {
		rules = []*pb.AccessRule{{}}
	}
	for _, r := range rules {
		r.Plans = []string{plan}
	}
	return rules
}

// readSatisfy lets the allowed addresses pass without authentication. It must follow the readers of both, and of snippets.
func (a *annotations) readSatisfy() {
	a.take("satisfy", func(value string) bool {
		if a.wantsAny() {
			a.adoptAllowlist()
		}
		if value == "any" && len(a.access.GetAllow()) > 1 && (a.basic != nil || a.external != nil) {
			return false // a route can match only the networks of one rule
		}
		a.satisfyAny = value == "any" && len(a.access.GetAllow()) > 0 && (a.basic != nil || a.external != nil)
		if value == "any" && len(a.access.GetDeny()) > 0 {
			a.differs("satisfy", "denylist-source-range also applies to authenticated clients")
		}
		return value == "all" || value == "any" && (a.basic == nil || a.external == nil)
	})
}

// changeHeaders adds a more specific change, which may be nil, to that of a transform.
func changeHeaders(general **pb.MessageChange, specific *pb.MessageChange) {
	if specific == nil {
		return
	}
	*general = cmp.Or(proto.CloneOf(*general), &pb.MessageChange{})
	for _, name := range slices.Sorted(maps.Keys(specific.GetHeaders().GetSetTemplate())) {
		delete((*general).GetHeaders().GetSet(), name)
	}
	combine(*general, specific)
	if h := (*general).GetHeaders(); h != nil {
		h.SkipErrors = slices.Compact(slices.Sorted(slices.Values(h.GetSkipErrors())))
	}
}
