package gatewayapi

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/valid"
	"supercluster/xds/routing"
)

// The annotations that apply to all paths of a host. rewrite-target can imply the first.
const (
	useRegex    = "use-regex"
	appRoot     = "app-root"
	serverAlias = "server-alias"
	wwwRedirect = "from-to-www-redirect"
)

// The ranks of the routes of a host that are not for a path of an Ingress.
const (
	rankClients        = rankExact + 3
	rankSnippet        = rankExact + 2
	rankAppRoot        = rankExact + 1
	rankDefaultBackend = -1
	rankRest           = -2
)

// ingressHost is a host with all its Ingresses, which ingress-nginx makes one server.
type ingressHost struct {
	name string
	// ingresses starts with the oldest, whose namespace decides the settings.
	ingresses []*ingress
	paths     []ingressPath
	settings  map[string]hostSetting
	// closed has the Ingresses that the host rejects. If shut is set, it rejects all requests.
	closed map[*ingress]bool
	shut   bool
	// all has the result of located.
	all []location
	// redirectTo is set for a host that only leads to another.
	redirectTo string
}

// hostSetting is the value of an annotation for a whole host.
type hostSetting struct {
	value string
	from  *ingress
}

// addRules adds an Ingress to each of its hosts.
func (g *ingressGateway) addRules(in *ingress) {
	fallback, rules := in.spec.get("defaultBackend"), in.spec.get("rules").items()
	if len(rules) == 0 && fallback != nil {
		rules, g.catchAll = []*field{nil}, cmp.Or(g.catchAll, in)
	}
	for _, f := range rules {
		name := strings.ToLower(cmp.Or(f.get("host").value(), "*"))
		if g.hosts[name] == nil {
			g.hosts[name] = &ingressHost{name: name, settings: map[string]hostSetting{}, closed: map[*ingress]bool{}}
		}
		h := g.hosts[name]
		for _, path := range f.get("http", "paths").items() {
			h.paths = append(h.paths, ingressPath{
				in: in, spec: path, backend: path.get("backend"),
				text: cmp.Or(path.get("path").value(), "/"), kind: path.get("pathType").or("ImplementationSpecific"),
			})
		}
		if n := len(h.ingresses); n == 0 || h.ingresses[n-1] != in {
			h.ingresses = append(h.ingresses, in)
			if fallback != nil {
				h.paths = append(h.paths, defaultPath(in))
			}
		}
	}
}

// settle takes the settings of a host from the namespace of its oldest Ingress, and closes the Ingresses that need others.
func (h *ingressHost) settle() {
	owner := h.ingresses[0].Namespace
	wishes := make([]map[string]string, len(h.ingresses))
	for i, in := range h.ingresses {
		wishes[i] = maps.Clone(in.settings.hostWide)
		for name, value := range wishes[i] {
			if _, taken := h.settings[name]; !taken && in.Namespace == owner {
				h.settings[name] = hostSetting{value, in}
			}
		}
	}
	// The messages do not name the objects of other namespaces, whose owners may not be known to the reader.
	for i, in := range h.ingresses {
		for _, name := range slices.Sorted(maps.Keys(wishes[i])) {
			if h.settings[name].value == wishes[i][name] {
				continue
			}
			if name == appRoot || name == serverAlias || name == wwwRedirect { // they protect nothing
				why := "whose oldest Ingress is in another namespace"
				if in.Namespace == owner {
					why = "which has the value of an older Ingress"
				}
				in.note(IngressDiffers, "HostConflict", "%s has no effect on the host %s, %s", name, h.name, why)
				continue
			}
			h.close(in, "HostConflict", "%s applies to the whole host, and conflicts with the settings of the host. "+
				"They come from the oldest Ingress that has them in the namespace of the host's oldest Ingress", name)
		}
	}
	h.closeUnprotected(owner)
}

// closeUnprotected closes the Ingresses that rely on a protection of the host that cannot be applied. An Ingress of another
// namespace than the owner closes only those of its own.
func (h *ingressHost) closeUnprotected(owner string) {
	first, guards := map[string]*ingress{}, map[*ingress]string{}
	for _, in := range h.ingresses {
		guards[in] = in.settings.hostGuard
		for _, name := range []string{clientSecret, serverSnippet} {
			wish, ok := in.settings.hostWide[name]
			if ok && in.Namespace != owner && wish != h.settings[name].value && in.settings.guardsHost(name, wish) {
				guards[in] = name
			}
		}
		if guards[in] != "" {
			first[in.Namespace] = cmp.Or(first[in.Namespace], in)
		}
	}
	h.shut = first[owner] != nil
	for _, in := range h.ingresses {
		const text = "%s of %s protects the whole host, and cannot be applied"
		switch by := first[in.Namespace]; {
		case guards[in] != "": // its annotations have closed it
		case by != nil:
			h.close(in, "NotServed", text, guards[by], by.Reference)
		case h.shut:
			h.close(in, "NotServed", text, guards[first[owner]], "an Ingress in another namespace")
		}
	}
}

func (h *ingressHost) close(in *ingress, reason, why string, args ...any) {
	h.closed[in] = true
	in.note(IngressClosed, reason, "Requests for the host %s are rejected with status 403, because %s", h.name, fmt.Sprintf(why, args...))
}

// shutDown makes the host reject all requests.
func (h *ingressHost) shutDown(why string, args ...any) {
	h.shut = true
	for _, in := range h.ingresses {
		h.close(in, "NotServed", why, args...)
	}
}

// located returns the locations of the host, which it converts once.
func (h *ingressHost) located(c *cluster) []location {
	if h.all == nil {
		h.all = h.locations(c)
	}
	return h.all
}

// hostsByAge returns the hosts that have one of some settings by the age of the Ingress that it comes from, and then the others.
// Names and budgets are given out in this order, so that a newer Ingress takes none from an older one.
func (g *ingressGateway) hostsByAge(settings ...string) []*ingressHost {
	place := func(h *ingressHost) int {
		first := math.MaxInt
		for _, name := range settings {
			if s, ok := h.settings[name]; ok {
				first = min(first, s.from.place)
			}
		}
		return first
	}
	return slices.SortedFunc(maps.Values(g.hosts), func(a, b *ingressHost) int {
		return cmp.Or(cmp.Compare(place(a), place(b)), cmp.Compare(a.name, b.name))
	})
}

// addOtherNames adds the aliases of the hosts, and their names with or without www. They never replace a host that has rules.
func (g *ingressGateway) addOtherNames() {
	hosts := g.hostsByAge(serverAlias, wwwRedirect)
	for _, h := range hosts {
		for alias := range strings.FieldsSeq(h.settings[serverAlias].value) {
			if other := g.hosts[alias]; other == nil {
				same := *h
				same.name, same.closed, g.hosts[alias] = alias, maps.Clone(h.closed), &same
				g.secured[alias] = g.secured[alias] || g.secures(h) && g.hasCertificateFor(alias, h.ingresses...)
			} else if !slices.Contains(hosts, other) && !slices.Contains(other.ingresses, h.settings[serverAlias].from) {
				h.settings[serverAlias].from.note(IngressDiffers, "HostConflict", "The alias %s belongs to an older Ingress", alias)
			}
		}
		other, hasWWW := strings.CutPrefix(h.name, "www.")
		if !hasWWW {
			other = "www." + h.name
		}
		if s, ok := h.settings[wwwRedirect]; ok && g.hosts[other] == nil && valid.Host("", other) == nil {
			g.hosts[other] = &ingressHost{name: other, ingresses: []*ingress{s.from}, redirectTo: h.name}
		}
	}
}

// addHost writes the routes of a host.
func (c *cluster) addHost(g *ingressGateway, h *ingressHost) {
	oldest := h.ingresses[0]
	c.addClientCheck(g, h)
	c.addServerSnippet(g, h)
	c.addPassthrough(g, h)
	all := h.located(c)
	for _, l := range all {
		c.addLocation(g, h, l)
	}
	for _, in := range h.ingresses {
		in.served = in.served || !in.settings.closed && !h.closed[in] && h.redirectTo == ""
	}
	if s, ok := h.settings[appRoot]; ok && !h.shut {
		redirect := &pb.Redirect{Url: "${scheme}://${authority}" + s.value, Status: 302}
		c.addHostRoute(g, h, s.from, rankAppRoot, &pb.Route{Match: &pb.RouteMatch{Path: "/"}, Redirect: redirect})
	}
	switch {
	case h.shut:
		c.addHostRoute(g, h, oldest, rankRest, &pb.Route{Answer: &pb.Answer{Status: 403}})
	case h.redirectTo != "":
		c.addHostRoute(g, h, oldest, rankRest, &pb.Route{Redirect: &pb.Redirect{Host: h.redirectTo, Status: 308}})
	case slices.ContainsFunc(all, location.takesAll):
	case oldest.settings.redirect != nil: // ingress-nginx gives the other paths the annotations of the oldest Ingress
		c.addLocation(g, h, c.defaultLocation(defaultPath(oldest)))
	case !g.hasWiderRules(h.name):
	case g.catchAll != nil && !g.hosts["*"].closed[g.catchAll]:
		g.catchAll.note(IngressDiffers, "DefaultBackend", "The default backend also receives the requests that the rules of a host have no "+
			"path for. ingress-nginx responds to those with 404")
		c.addLocation(g, h, c.defaultLocation(defaultPath(g.catchAll)))
	default:
		c.addHostRoute(g, h, oldest, rankRest, &pb.Route{Answer: &pb.Answer{Status: 404}})
	}
}

// hasWiderRules reports whether the paths of a wildcard would receive the requests that a host has no path for.
func (g *ingressGateway) hasWiderRules(name string) bool {
	for rest := strings.TrimPrefix(name, "*"); rest != ""; {
		rest = routing.NextWildcard(rest)
		if g.hosts["*"+rest] != nil {
			return true
		}
	}
	return false
}

// pattern limits a wildcard to one label.
func (h *ingressHost) pattern() string {
	if rest, wildcard := strings.CutPrefix(h.name, "*."); wildcard {
		return `[^.]+\.` + regexp.QuoteMeta(rest)
	}
	return ""
}

// addHostRoute writes a route that reaches no backend, and so needs none of the policies of an Ingress. It reports whether the
// route is valid, which it is not if no request can have the host.
func (c *cluster) addHostRoute(g *ingressGateway, h *ingressHost, from *ingress, rank int, r *pb.Route) bool {
	r.Name, r.Hosts = label("host-"+from.Name, g.out.Name, h.name, fmt.Sprint(rank)+r.GetOrder()), []string{h.name}
	r.Priority = (&match{rank: rank}).priority()
	if len(r.GetListeners()) == 0 {
		for _, p := range g.allPorts(h) {
			r.Listeners = append(r.Listeners, p.port.GetName())
		}
	}
	if pattern := h.pattern(); pattern != "" {
		r.Match = cmp.Or(r.GetMatch(), &pb.RouteMatch{})
		r.Match.HostPattern = pattern
	}
	if c.valid(r) != nil {
		return false
	}
	g.routes = append(g.routes, c.document(g.served, from.Reference, r.GetName(), r))
	return true
}
