package gatewayapi

import (
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

const sslPassthrough = "ssl-passthrough"

func (a *annotations) readPassthrough() {
	if a.flag(sslPassthrough, false) {
		a.hostWide[sslPassthrough] = "true"
		a.checkSidecars(sslPassthrough, false)
	}
}

func (h *ingressHost) passesThrough() bool {
	_, ok := h.settings[sslPassthrough]
	return ok
}

// passedPath returns the index of the path whose backend receives the connections of a host with ssl-passthrough, or -1.
func (h *ingressHost) passedPath() int {
	s, ok := h.settings[sslPassthrough]
	return slices.IndexFunc(h.paths, func(p ingressPath) bool { return ok && p.in.Namespace == s.from.Namespace && p.text == "/" })
}

// passesTo reports whether the backend of a path is that one, and so expects TLS.
func (h *ingressHost) passesTo(c *cluster, p ingressPath) bool {
	root := h.passedPath()
	if root < 0 {
		return false
	}
	passed, passedPort := c.backendOf(h.paths[root].in.Namespace, h.paths[root].backend)
	to, port := c.backendOf(p.in.Namespace, p.backend)
	return to == passed && port == passedPort
}

// isProtected reports whether annotations or policies reject some requests of an Ingress.
func (c *cluster) isProtected(in *ingress) bool {
	a := in.settings
	_, rejected := c.Rejected[in.Reference]
	return rejected || a.closed || a.access != nil || a.basic != nil || a.external != nil || a.clients != nil || len(a.limits) > 0 ||
		slices.ContainsFunc(slices.Concat(a.locationSnippet, a.serverSnippet), snippetRoute.restricts) || c.isGuarded(in.Reference, "") ||
		slices.ContainsFunc(c.policies[in.Reference], func(p *policy) bool { return p.problem != nil || p.protects() })
}

// addPassthrough sends the TLS connections for a host to the backend of its path `/`.
func (c *cluster) addPassthrough(g *ingressGateway, h *ingressHost) {
	if !h.passesThrough() || h.shut {
		return
	}
	from := h.settings[sslPassthrough].from
	root := h.passedPath()
	switch {
	case strings.Contains(h.name, "*") || root < 0:
		h.refusePassthrough("%s requires an exact host name, and a backend for the path /", sslPassthrough)
		return
	case slices.ContainsFunc(h.ingresses, func(in *ingress) bool { return in.Namespace == from.Namespace && c.isProtected(in) }):
		h.refusePassthrough("%s would bypass the annotations or policies that protect its paths", sslPassthrough)
		return
	case len(g.passed) == maxPerPort:
		h.refusePassthrough("an IngressClass can have %s for only %d hosts", sslPassthrough, maxPerPort)
		return
	}
	for _, in := range h.ingresses {
		if in.Namespace != from.Namespace && !h.closed[in] {
			h.close(in, "HostConflict", "the host has %s", sslPassthrough)
		}
	}
	r := c.newRule(h.paths[root].in.route, nil)
	r.tls = &pb.ConnectionTLS{} // the port may expect TLS
	b := c.ingressBackend(r, h.paths[root].backend)
	if b == nil || r.closed {
		b = &pb.Backend{Status: 500}
	}
	b.Connection = nil
	c.use(g.served, r)
	g.passed = append(g.passed, &pb.Forward{Hosts: []string{h.name}, Backends: []*pb.Backend{b}})
}

// refusePassthrough closes the Ingresses that ask for passthrough. The others of the host keep their own protections.
func (h *ingressHost) refusePassthrough(why string, args ...any) {
	for _, in := range h.ingresses {
		if _, asks := in.settings.hostWide[sslPassthrough]; asks {
			h.close(in, "NotServed", why, args...)
		}
	}
}

// finishPassthrough adds the hosts with ssl-passthrough to the HTTPS listener. Without certificates, they get one of their own.
func (g *ingressGateway) finishPassthrough() {
	if port := g.secure.port; port != nil {
		for _, f := range g.passed {
			f.Passthrough = true
		}
		port.Forward = g.passed
	} else if len(g.passed) > 0 {
		plain := g.plain.port
		port = &pb.GatewayListener{
			Name: label("passthrough", g.out.Name), Port: g.secure.Number, Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_PASSTHROUGH,
			Forward: g.passed, ProxyProtocol: plain.GetProxyProtocol(),
		}
		if port.GetProxyProtocol() {
			port.TrustedNetworks = plain.GetTrustedNetworks()
		}
		g.message.Listeners = append(g.message.Listeners, port)
	}
}
