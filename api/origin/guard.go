package origin

import (
	"mime"
	"net/http"
	"slices"

	"supercluster/internal/base/fault"
)

// Config configures a Guard. Loopback names and the address of the listener are always accepted as
// the Host.
type Config struct {
	// Hosts are the names in http.hosts, such as those of reverse proxies, each with an optional port.
	Hosts []string
	// Names are further names of this machine.
	Names []string
	// OFREP lists the further origins that CheckOFREP allows.
	OFREP []string
	// Members lists the members of the region. If it is nil, no other origin is allowed.
	Members func() []Member
}

// Guard decides which requests a listener accepts.
type Guard struct {
	names map[string]bool
	// ports has the ports of each name in Config.Hosts. The empty string stands for no port.
	ports   map[string][]string
	members func() []Member
	ofrep   []origin
}

// NewGuard returns a Guard.
func NewGuard(cfg Config) *Guard {
	g := &Guard{names: map[string]bool{}, ports: map[string][]string{}, members: cfg.Members}
	for _, address := range slices.Concat(cfg.Hosts, cfg.Names) {
		host, _ := split(address)
		g.names[host] = true
	}
	for _, address := range cfg.Hosts {
		host, port := split(address)
		g.ports[host] = append(g.ports[host], port)
	}
	for _, text := range cfg.OFREP {
		if page := parse(text); page != (origin{}) {
			g.ofrep = append(g.ofrep, page)
		}
	}
	return g
}

// Check rejects a request for a foreign host or from a foreign page. If the request is from a page
// that another member has served, it returns the origin of that page, for Allow.
func (g *Guard) Check(r *http.Request) (member string, err error) {
	if err := g.checkHost(r); err != nil {
		return "", err
	}
	origins := r.Header.Values("Origin")
	if len(origins) == 0 {
		return "", checkSite(r)
	}
	switch page := parse(origins[0]); {
	case len(origins) > 1 || page == origin{}:
	case g.isOwn(r, page):
		return "", nil
	case g.isMember(page, schemeOf(r), g.listMembers()):
		return origins[0], nil
	}
	return "", fault.New(fault.Denied, "requests from the origin %q are not allowed", origins[0]).
		WithHint("only the pages of this region's servers may call the API; add the host and port of a reverse proxy to http.hosts")
}

// CheckPage is Check for the files of the web UI, to which a link or a redirect from any site may
// lead.
func (g *Guard) CheckPage(r *http.Request) (member string, err error) {
	if r.Method == http.MethodGet && isNavigation(r) {
		return "", g.checkHost(r)
	}
	return g.Check(r)
}

// CheckOFREP is Check for the evaluation of flags, which also allows the pages of the origins in
// Config.OFREP.
func (g *Guard) CheckOFREP(r *http.Request) (allowed string, err error) {
	allowed, err = g.Check(r)
	origins := r.Header.Values("Origin")
	if err == nil || len(origins) != 1 || g.checkHost(r) != nil {
		return allowed, err
	}
	if slices.Contains(g.ofrep, parse(origins[0])) {
		return origins[0], nil
	}
	return "", fault.New(fault.Denied, "requests from the origin %q are not allowed", origins[0]).
		WithHint("add the origin to ofrep.origins in the server's configuration")
}

func (g *Guard) checkHost(r *http.Request) error {
	host, _ := split(r.Host)
	if g.knows(r, host) {
		return nil
	}
	err := fault.New(fault.Denied, "this server does not accept requests for the host %q", r.Host)
	if host == "" || g.members == nil {
		return err.WithHint("use the server's IP address or localhost")
	}
	return err.WithHint("add %s to http.hosts in the server's configuration, or use the server's IP address", host)
}

// knows reports whether a host leads to this server without the help of someone else's DNS.
func (g *Guard) knows(r *http.Request, host string) bool {
	return g.names[host] || isLoopback(host) || arrivedAt(r, host)
}

// checkSite rejects the images, scripts and frames of other origins, which have no Origin header.
func checkSite(r *http.Request) error {
	site := r.Header.Get("Sec-Fetch-Site")
	if site == "cross-site" || site == "same-site" && r.Header.Get("Sec-Fetch-Mode") != "" && !isNavigation(r) {
		return fault.New(fault.Denied, "cross-site requests are not allowed").WithHint("open %s directly instead of following a link", r.URL.Path)
	}
	return nil
}

// isNavigation reports whether a browser will show the response as the page of a tab.
func isNavigation(r *http.Request) bool {
	destination := r.Header.Get("Sec-Fetch-Dest")
	return r.Header.Get("Sec-Fetch-Mode") == "navigate" && (destination == "document" || destination == "")
}

// isOwn reports whether a page has the origin that it sent the request to. A reverse proxy may have
// changed the scheme and the Host on the way.
func (g *Guard) isOwn(r *http.Request, page origin) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" && site != "none" {
		return site == "same-origin" && g.knows(r, page.host)
	}
	// Browsers omit Sec-Fetch-Site for http URLs that are not on loopback, and old ones omit it always.
	if page == at(page.scheme, r.Host) && (r.TLS == nil || page.scheme == "https") {
		return true
	}
	ports := g.ports[page.host]
	if len(ports) == 0 || g.isMember(page, schemeOf(r), g.listMembers()) {
		return false
	}
	return slices.Contains(ports, page.port) || !isLoopback(page.host) && (page.port == defaultPorts[page.scheme] || needsPreflight(r))
}

// needsPreflight reports whether a page of another origin could send a request only after a
// successful preflight request.
func needsPreflight(r *http.Request) bool {
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return r.Method == http.MethodPut || r.Method == http.MethodDelete || r.Method == http.MethodPost && mediaType == "application/json"
}
