package origin

import (
	"net/http"
	"net/netip"
	"regexp"
	"slices"
)

// Member is a server of the region.
type Member struct {
	// Address is the host and port of its HTTP listener. It is empty until the member has started.
	Address string
	// Self is true for this server.
	Self bool
}

func (g *Guard) listMembers() []Member {
	if g.members == nil {
		return nil
	}
	return g.members()
}

// isMember reports whether a member has served a page, under its advertised address, a name for
// loopback, or a name in http.hosts. All members use the same scheme.
func (g *Guard) isMember(page origin, scheme string, members []Member) bool {
	return page.scheme == scheme && slices.ContainsFunc(members, func(m Member) bool {
		member := at(scheme, m.Address)
		if m.Address == "" || page.port != member.port {
			return false
		}
		if isLoopback(page.host) {
			return page.host == member.host || sameLoopback(page.host, member)
		}
		return page.host == member.host || len(g.ports[page.host]) > 0
	})
}

// sameLoopback reports whether a loopback host can be another name for a member.
func sameLoopback(host string, member origin) bool {
	usual := func(host string) bool { return host == "localhost" || host == "127.0.0.1" || host == "::1" }
	if !isLoopback(member.host) {
		// The member may listen on all addresses. If the page is in fact another program's, it
		// gains nothing, because with TLS a call from another origin needs a token.
		return member.scheme == "https" && usual(host)
	}
	return usual(host) && usual(member.host) && (host == "localhost" || member.host == "localhost")
}

// policySource matches the origins that a content security policy can name, which excludes IPv6
// addresses.
var policySource = regexp.MustCompile(`^https?://[a-z0-9.-]+(:[0-9]+)?$`)

// Others returns the origins of the other members that the page of a request can call. There are
// none behind a reverse proxy, whose origin the members do not allow.
func (g *Guard) Others(r *http.Request) (origins []string) {
	scheme, members := schemeOf(r), g.listMembers()
	page := at(scheme, r.Host)
	if isProxied(r) || !g.isMember(page, scheme, members) {
		return nil
	}
	for _, m := range members {
		other := at(scheme, m.Address)
		if addr, err := netip.ParseAddr(other.host); m.Self || err == nil && addr.IsUnspecified() {
			continue
		}
		// For a browser on another machine, a loopback address would be a different program.
		if policySource.MatchString(other.String()) && (isLoopback(page.host) || !isLoopback(other.host)) {
			origins = append(origins, other.String())
		}
	}
	return origins
}

func isProxied(r *http.Request) bool {
	return slices.ContainsFunc([]string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"},
		func(name string) bool { return r.Header.Get(name) != "" })
}

// Allow adds the CORS headers for the origin that Check has returned. If the request is a preflight
// request, Allow responds to it and returns true.
func Allow(w http.ResponseWriter, r *http.Request, member string) (responded bool) {
	header := w.Header()
	header.Set("Access-Control-Allow-Origin", member)
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		header.Set("Access-Control-Expose-Headers", "*")
		return false
	}
	header.Set("Access-Control-Allow-Methods", "GET, HEAD, POST, PUT, DELETE")
	header.Set("Access-Control-Allow-Headers", "Authorization, *") // the wildcard excludes Authorization
	header.Set("Access-Control-Max-Age", "600")
	w.WriteHeader(http.StatusNoContent)
	return true
}
