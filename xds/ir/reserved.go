package ir

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// A service without a definition disappears with its last instance. A wildcard route must not take
// over its calls then, so sidecars reserve the host names that have the form of a service's name.

const (
	anyLabel = `[a-z0-9-]+`
	// ReservedBody is the response to a call of a service that a sidecar does not have.
	ReservedBody = missingMark + "has this name\n"
	// missingMark starts the body of a direct response that replaces a missing service. It is a wire format:
	// built-in proxies of other releases recognize the response by it, so it must not be reworded.
	missingMark = "no service "
	// Localhost is the only name without a dot that is not reserved.
	Localhost = "localhost"
	// PublicEndings matches the country codes, and common public and private top-level domains. Outside
	// the default namespace they are not taken for ports: www.shop.com need not be in namespace shop.
	PublicEndings = `[a-ce-tv-z][a-z]|d[ejkmoz]|u[agksyz]|com|net|org|edu|gov|info|app|dev|cloud|local|internal|test|example`
)

// MissingBody returns the response of a route whose service does not exist.
func MissingBody(service string) string { return missingMark + service + "\n" }

// IsMissingBody reports whether a body has the form of a MissingBody or of ReservedBody.
func IsMissingBody(body string) bool { return strings.HasPrefix(body, missingMark) }

var publicEnding = regexp.MustCompile(`^(` + PublicEndings + `)$`)

// reservedPorts returns regular expressions for NAME.NAMESPACE.PORT outside the default namespace.
func (m *Mesh) reservedPorts() (all []string) {
	others := slices.DeleteFunc(slices.Clone(m.namespaceNames), func(name string) bool { return name == registry.DefaultNamespace })
	for some := range slices.Chunk(others, min(1+len(others)/16, 32)) {
		all = append(all, anyLabel+`\.(`+strings.Join(some, "|")+`)\.`+anyLabel)
	}
	return all
}

// reservedIn returns regular expressions for the reserved names that a wildcard host would match.
// They are separate because a handwritten bootstrap allows only small ones.
func (m *Mesh) reservedIn(namespace, wildcard string, shortNames bool) (all []string) {
	suffix := strings.TrimPrefix(wildcard, "*")
	switch suffix {
	case "":
		port := `(\.` + registry.DefaultNamespace + `\.` + anyLabel + `)`
		if !shortNames {
			port += "?"
		}
		all = append(all, anyLabel+port)
		for some := range slices.Chunk(m.namespaceNames, min(1+len(m.namespaceNames)/16, 32)) {
			all = append(all, anyLabel+`\.(`+strings.Join(some, "|")+`)`)
		}
	case "." + namespace:
		all = append(all, anyLabel+regexp.QuoteMeta(suffix))
	}
	for _, domain := range m.domains {
		if strings.HasSuffix("."+domain, suffix) || strings.HasSuffix(suffix, "."+domain) {
			all = append(all, `[\w.-]+\.service\.([\w.-]+\.)?`+regexp.QuoteMeta(domain))
		}
	}
	return all
}

// inheritInSidecar is inheritAll, except for the reserved names.
func (m *Mesh) inheritInSidecar(namespace string, h *Host) {
	ns := m.namespaces[namespace]
	if strings.HasPrefix(h.Name, "*") {
		shortNames := h.Name == "*" && servesShortNames(h.Routes)
		h.Reserved = m.reservedIn(namespace, h.Name, shortNames)
		if h.Name == "*" {
			h.ReservedPorts = m.reservedPorts()
		}
		if shortNames {
			h.Routes = withShortNames(h.Routes)
		}
		h.inheritAll(ns)
		return
	}
	own := len(h.Routes)
	h.inheritAll(ns)
	switch {
	case len(h.Routes) == own || !m.isReserved(h.Name):
	case !strings.Contains(h.Name, ".") && servesShortNames(h.Routes[own:]):
		h.Routes = slices.Concat(h.Routes[:own], withShortNames(h.Routes[own:]))
	default:
		h.Routes = append(h.Routes[:own], Route{Prefix: "/", Target: h.Name})
	}
}

func servesShortNames(routes []Route) bool {
	return slices.ContainsFunc(routes, func(r Route) bool { return r.Rule.GetShortNames() })
}

// withShortNames returns the routes of `*` if some of them serve names without a dot. Each of the others is preceded by one that
// rejects those names, since skipping it could pass a request that it refuses to a later route.
func withShortNames(routes []Route) (all []Route) {
	for _, r := range routes {
		if !r.Rule.GetShortNames() {
			match := proto.CloneOf(cmp.Or(r.Rule.GetMatch(), &pb.RouteMatch{}))
			match.Except = cmp.Or(match.GetExcept(), &pb.RouteExceptions{})
			match.Except.HostPatterns = append(match.Except.HostPatterns, `.*\..*`, `\[.*`, Localhost)
			all = append(all, Route{
				Prefix: r.Prefix, Compare: r.Compare, Whole: r.Whole, When: r.When + " short names",
				Rule: &pb.Route{
					Prefix: r.Rule.GetPrefix(), WholeSegments: r.Rule.GetWholeSegments(), Match: match, Listeners: r.Rule.GetListeners(),
					Answer: &pb.Answer{Status: 503, Body: ReservedBody},
				},
			})
		}
		all = append(all, r)
	}
	return all
}

// isReserved reports whether the host `*` reserves a name.
func (m *Mesh) isReserved(host string) bool {
	switch labels := strings.Split(host, "."); {
	case len(labels) == 1:
		return host != Localhost && !strings.HasPrefix(host, "[")
	case len(labels) == 2:
		return slices.Contains(m.namespaceNames, labels[1])
	case len(labels) == 3 && labels[1] == registry.DefaultNamespace,
		len(labels) == 3 && slices.Contains(m.namespaceNames, labels[1]) && !publicEnding.MatchString(labels[2]):
		return true
	}
	return slices.ContainsFunc(m.domains, func(domain string) bool {
		before, ok := strings.CutSuffix(host, "."+domain)
		return ok && strings.Contains(before+".", ".service.")
	})
}

// reserveNames follows the namespaces of the tenant, and marks the hosts that depend on them.
func (s *step) reserveNames(c registry.Changes) {
	if !c.All && !c.Tenancy {
		return
	}
	m := s.mesh
	var names []string
	for ns := range s.view.Namespaces(m.tenant) {
		names = append(names, ns.GetName())
	}
	if slices.Sort(names); slices.Equal(names, m.namespaceNames) {
		return
	}
	m.namespaceNames = names
	for _, name := range names {
		if ns := m.namespaces[name]; ns != nil {
			for _, host := range slices.Sorted(maps.Keys(ns.hosts)) {
				if _, rest, _ := strings.Cut(host, "."); host == "*" || strings.Count(host, ".") == 1 || mayNamePort(rest) {
					s.changeOf(name).hosts[host] = true
				}
			}
		}
	}
}

// mayNamePort reports whether a text has the form NAMESPACE.PORT.
func mayNamePort(text string) bool {
	_, port, ok := strings.Cut(text, ".")
	return ok && !strings.Contains(port, ".") && !publicEnding.MatchString(port)
}
