package gatewayapi

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// canary is an Ingress that takes some requests from the paths of others.
type canary struct {
	// branches end with that for the weight.
	branches []branch
	total    uint32
}

// readCanary reads the annotations of a canary. As in ingress-nginx, it has the others of the Ingress whose path it shares.
func (a *annotations) readCanary() {
	k := &canary{total: max(a.number("canary-weight-total", 100), 100)}
	add := func(name, pattern string, weight uint32) {
		conditions := &pb.RouteMatch{HeaderPatterns: map[string]string{strings.ToLower(name): pattern}}
		if err := a.valid(&pb.Route{Name: "check", Hosts: []string{"*"}, Service: "check", Match: conditions}); err != nil {
			a.in.note(IngressDiffers, "UnsupportedAnnotation", "A condition of the canary has no effect, because it is not valid: %v", err)
			return
		}
		k.branches = append(k.branches, branch{conditions: conditions, canary: weight})
	}
	value, pattern := a.text("canary-by-header-value", ""), a.text("canary-by-header-pattern", "")
	switch header := a.text("canary-by-header", ""); {
	case header == "":
	case value != "":
		add(header, regexp.QuoteMeta(value), k.total)
	case pattern != "":
		add(header, ".*(?:"+pattern+").*", k.total)
	default:
		add(header, "always", k.total)
		add(header, "never", 0)
	}
	if cookie := a.text("canary-by-cookie", ""); cookie != "" {
		start := `(?:.*[;,] *)?(?i:` + regexp.QuoteMeta(cookie) + `)=`
		add("cookie", start+`always(?:[;,].*)?`, k.total)
		add("cookie", start+`never(?:[;,].*)?`, 0)
	}
	k.branches = append(k.branches, branch{canary: min(a.number("canary-weight", 0), k.total)})
	a.canary = k
	for name := range a.values {
		a.taken[name] = a.taken[name] || !strings.HasPrefix(name, "canary")
	}
}

// addCanary attaches the paths of a canary to the same paths of other Ingresses. A path has only the oldest canary.
func (c *cluster) addCanary(g *ingressGateway, in *ingress) {
	own := &ingressGateway{hosts: map[string]*ingressHost{}}
	own.addRules(in)
	for _, name := range slices.Sorted(maps.Keys(own.hosts)) {
		for _, p := range own.hosts[name].paths {
			if why := c.attachCanary(g.hosts[name], p); why != "" {
				in.note(IngressClosed, "NotServed", "The canary receives no requests for %s%s, because %s", name, p.text, why)
			} else {
				in.served = true
			}
		}
	}
}

func (c *cluster) attachCanary(h *ingressHost, p ingressPath) (why string) {
	at := -1
	if h != nil {
		at = slices.IndexFunc(h.paths, func(main ingressPath) bool {
			return main.text == p.text && main.kind == p.kind && (main.spec == nil) == (p.spec == nil)
		})
	}
	if at < 0 || h.paths[at].in.Namespace != p.in.Namespace {
		return "no other Ingress of its namespace serves that path with that pathType"
	}
	main, a := &h.paths[at], p.in.settings
	for _, name := range slices.Sorted(maps.Keys(a.values)) {
		if a.values[name] != main.in.settings.values[name] && a.guardsCanary(name) {
			return name + " can restrict access, and must be the same as in " + main.in.Reference.String()
		}
	}
	switch {
	case main.canary != nil:
		return "the path has an older canary"
	case c.isProtected(p.in):
		return "a policy protects it; let the policy target " + main.in.Reference.String()
	}
	main.canary = &p
	weight := a.canary.branches[len(a.canary.branches)-1].canary
	if weight > 0 && weight < a.canary.total && main.in.settings.resilience.GetBalance().GetHash().GetPersistent() {
		a.differs("affinity-mode", "a persistent session can move between the canary and the main Service")
	}
	for _, name := range []string{"affinity", "upstream-hash-by"} {
		if a.values[name] != "" && a.values[name] != main.in.settings.values[name] {
			a.differs(name, "a canary has that of the main Ingress")
		}
	}
	return ""
}

// guardsCanary reports whether an annotation of a canary, which has no effect there, may be meant to protect it.
func (a *annotations) guardsCanary(name string) bool {
	if name == locationSnippet || name == serverSnippet {
		if openSnippet().MatchString(a.values[name]) {
			return false
		}
		s := a.converted(snippetKey{a.values[name], name == serverSnippet})
		return s.why != "" || slices.ContainsFunc(s.routes, snippetRoute.restricts)
	}
	return restricting().MatchString(name) && !strings.Contains(name, "redirect") &&
		!slices.Contains([]string{"rewrite-target", "proxy-body-size", "ssl-ciphers"}, name)
}

func (c *cluster) isUnready(to Reference) bool {
	return c.Unready != nil && to.is("", "Service") && c.find(to).spec.get("type").value() != "ExternalName" && c.Unready(to)
}

// backendsFor returns the backends of a location with a weight for its canary. Without a ready backend, a canary receives nothing.
func (c *cluster) backendsFor(r *rule, l location, weight uint32) []*pb.Backend {
	var other *pb.Backend
	if weight > 0 {
		to, number := c.backendOf(l.in.Namespace, l.canary.backend)
		var p *problem
		if other, p = c.resolve(r, to, number); p != nil {
			l.canary.in.unresolved = p
		} else if other != nil && c.isUnready(to) {
			other = nil
		} else if other != nil {
			c.canaries[to] = true
		}
	}
	if other != nil && weight == l.canary.in.settings.canary.total {
		return []*pb.Backend{other}
	}
	main := c.ingressBackend(r, l.backend)
	switch {
	case main == nil:
		return nil
	case other == nil || other.GetService() == main.GetService() && other.GetPort() == main.GetPort():
		return []*pb.Backend{main}
	}
	const maxWeight = 1_000_000
	total := l.canary.in.settings.canary.total
	scale := (total-1)/maxWeight + 1
	main.Weight, other.Weight = new(max((total-weight)/scale, 1)), new(max(weight/scale, 1))
	return []*pb.Backend{main, other}
}
