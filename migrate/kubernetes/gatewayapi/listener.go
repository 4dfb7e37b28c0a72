package gatewayapi

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// The limits of a gateway, and of each of its listeners.
const (
	maxListeners = 64
	maxPerPort   = 256
)

// parent is a Gateway or a ListenerSet.
type parent struct {
	*object
	gateway   *gateway
	listeners []*listener
}

// gateway is a Gateway with the listeners of its ListenerSets.
type gateway struct {
	parent
	message *pb.Gateway
	// ports has all listeners for each port, in the order of their precedence.
	ports map[Port][]*listener
}

// listener is a listener of a parent. All those on one port share a listener of the result.
type listener struct {
	spec                     *field
	name, hostname, protocol string
	Port
	parent *parent
	// kinds are the kinds of routes that can attach.
	kinds       []string
	passthrough bool
	// problems has an entry for each type of condition that is not as it should be.
	problems map[string]*problem
	// stale is set if the listener has an earlier certificate than its Secret.
	stale *problem
	// port is nil if the listener is not served.
	port *pb.GatewayListener
	// routes are the routes that are attached.
	routes []*route
}

// protocols has the listener protocols, with the kinds of their routes.
var protocols = map[string]struct {
	served pb.ListenerProtocol
	kinds  []string
}{
	"HTTP":  {pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP, []string{"HTTPRoute", "GRPCRoute"}},
	"HTTPS": {pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, []string{"HTTPRoute", "GRPCRoute"}},
	"TLS":   {pb.ListenerProtocol_LISTENER_PROTOCOL_TLS, []string{"TLSRoute"}},
	"TCP":   {pb.ListenerProtocol_LISTENER_PROTOCOL_TCP, []string{"TCPRoute"}},
	"UDP":   {pb.ListenerProtocol_LISTENER_PROTOCOL_UDP, []string{"UDPRoute"}},
}

func (l *listener) isHTTP() bool { return l.protocol == "HTTP" || l.protocol == "HTTPS" }

// refuse records why a listener is not served.
func (l *listener) refuse(condition string, p *problem) {
	if l.problems[condition] == nil {
		l.problems[condition] = p
	}
	if l.problems[programmed] == nil {
		l.problems[programmed] = &problem{"Invalid", p.message}
	}
	l.spec.manual("the listener is not converted: %s", p.message)
}

func (t *translator) newGateway(o *object, name string) *gateway {
	g := &gateway{message: &pb.Gateway{Name: name}, ports: map[Port][]*listener{}}
	g.parent = parent{object: o, gateway: g}
	return g
}

// addListeners adds the listeners of a parent to its gateway. Those of earlier calls take precedence.
func (t *translator) addListeners(p *parent) {
	t.parents[p.Reference] = p
	g := p.gateway
	for _, f := range p.spec.get("listeners").items() {
		l := &listener{
			spec: f, name: f.get("name").value(), hostname: strings.ToLower(f.get("hostname").or("*")), protocol: f.get("protocol").value(),
			parent: p, problems: map[string]*problem{},
		}
		l.Port, p.listeners = Port{f.get("port").number(0), l.protocol == "UDP"}, append(p.listeners, l)
		if _, ok := protocols[l.protocol]; !ok {
			l.refuse(accepted, problemf("UnsupportedProtocol", "the protocol must be HTTP, HTTPS, TLS, TCP or UDP"))
			continue
		}
		l.selectKinds()
		if t.partial || !l.conflicts(g.ports[l.Port]) {
			g.ports[l.Port] = append(g.ports[l.Port], l)
		}
	}
	for _, l := range p.listeners {
		if l.problems[programmed] == nil {
			t.serve(l)
		}
	}
}

func (l *listener) selectKinds() {
	rules, possible := l.spec.get("allowedRoutes"), protocols[l.protocol].kinds
	rules.each(func(f *field) { f.read = true })
	if len(rules.get("kinds").items()) == 0 {
		l.kinds = possible
	}
	for _, f := range rules.get("kinds").items() {
		if kind := f.get("kind").value(); f.get("group").or(apiGroup) != apiGroup || !slices.Contains(possible, kind) {
			l.problems[resolvedRefs] = problemf("InvalidRouteKinds", "a %s listener can have only routes of the kinds %s", l.protocol, strings.Join(possible, " and "))
		} else if !slices.Contains(l.kinds, kind) {
			l.kinds = append(l.kinds, kind)
		}
	}
}

// conflicts refuses a listener that cannot share its port, and reports whether an earlier parent keeps the port or the host.
// Within one parent, neither listener wins.
func (l *listener) conflicts(earlier []*listener) bool {
	for _, other := range earlier {
		reason := "ProtocolConflict"
		if other.protocol == l.protocol {
			if reason = "HostnameConflict"; other.hostname != l.hostname {
				continue
			}
		}
		l.conflict(reason, other)
		if other.parent != l.parent {
			return true
		}
		other.conflict(reason, l)
	}
	return false
}

func (l *listener) conflict(reason string, other *listener) {
	p := problemf(reason, "it conflicts with the listener %s of %s on the same port", other.name, other.parent.Reference)
	l.problems[conflicted], l.problems[programmed] = p, p
	l.refuse(accepted, p)
}

// serve adds a listener to the gateway's message, unless it is not valid.
func (t *translator) serve(l *listener) {
	if t.partial && !l.isHTTP() {
		l.refuse(accepted, problemf("UnsupportedProtocol", "only HTTP and HTTPS listeners are imported; add a tls, passthrough, tcp or udp listener that forwards to the service"))
		return
	}
	for _, other := range l.parent.gateway.ports[l.Port] { // an import keeps the first of the listeners that conflict
		if t.partial && other.port != nil && (other.protocol != l.protocol || other.hostname == l.hostname) {
			l.conflict("ProtocolConflict", other)
			return
		}
	}
	port := &pb.GatewayListener{Name: "check", Port: l.Number, Protocol: protocols[l.protocol].served}
	if l.protocol == "HTTPS" || l.protocol == "TLS" {
		t.convertTLS(l, port)
	}
	if l.problems[programmed] != nil {
		return
	}
	alone := proto.CloneOf(port)
	if !l.isHTTP() {
		alone.Forward = []*pb.Forward{{Service: "check"}}
	}
	if err := t.valid(&pb.Gateway{Name: "check", Proxies: []string{"*"}, Listeners: []*pb.GatewayListener{alone}}); err != nil {
		l.refuse(accepted, problemf("UnsupportedValue", "%v", err))
	} else if err := t.valid(&pb.Route{Name: "check", Hosts: []string{l.hostname}, Service: "check"}); err != nil {
		l.refuse(accepted, problemf("UnsupportedValue", "the host name is not valid: %v", err))
	} else if !l.spec.understood("") {
		l.refuse(accepted, problemf("UnsupportedValue", "it has a field that is unknown or not valid for its protocol"))
	} else {
		t.share(l, port)
	}
}

// share merges a listener with the others on its port.
func (t *translator) share(l *listener, port *pb.GatewayListener) {
	g := l.parent.gateway
	others := g.ports[l.Port]
	at := slices.IndexFunc(others, func(other *listener) bool { return other.port != nil })
	if at < 0 && len(g.message.GetListeners()) == maxListeners ||
		at >= 0 && (slices.Index(others, l) >= maxPerPort || len(others[at].port.GetCertificates())+len(port.GetCertificates()) > maxPerPort) {
		l.refuse(accepted, problemf("PortUnavailable", "a Gateway can have %d ports, each with %d listeners and %[2]d certificates", maxListeners, maxPerPort))
		return
	}
	if at < 0 {
		port.Name = t.portName(l)
		l.port, g.message.Listeners = port, append(g.message.Listeners, port)
		return
	}
	if l.port = others[at].port; len(port.GetCertificates()) > 0 {
		l.port.Protocol = port.GetProtocol() // a port that terminates TLS can also pass it through
	}
	for i, c := range port.GetCertificates() {
		same := func(o *pb.ServedCertificate) bool { return o.GetCertificate() == c.GetCertificate() }
		if l.hostname == "*" && l.parent == &g.parent { // the first certificate serves unknown names
			rest := slices.DeleteFunc(l.port.GetCertificates(), same)
			l.port.Certificates = slices.Insert(rest, min(i, len(rest)), c)
		} else if !slices.ContainsFunc(l.port.GetCertificates(), same) {
			l.port.Certificates = append(l.port.Certificates, c)
		}
	}
}

// convertTLS refuses a listener that cannot be served as securely as it asks.
func (t *translator) convertTLS(l *listener, port *pb.GatewayListener) {
	settings := l.spec.get("tls")
	settings.get("options").manual("TLS options have no effect")
	if l.passthrough = settings.get("mode").or("Terminate") != "Terminate"; l.passthrough {
		if l.protocol == "HTTPS" {
			l.refuse(accepted, problemf("UnsupportedValue", "an HTTPS listener must terminate TLS"))
		}
		settings.get("certificateRefs").notNeeded("the listener does not terminate TLS")
		port.Protocol = pb.ListenerProtocol_LISTENER_PROTOCOL_PASSTHROUGH
		return
	}
	if len(settings.get("certificateRefs").items()) == 0 {
		l.refuse(resolvedRefs, problemf("InvalidCertificateRef", "certificateRefs is empty"))
	}
	for _, f := range settings.get("certificateRefs").items() {
		secret := referenceIn(f, "", "Secret", l.parent.Namespace)
		if !t.permitted(l.parent.Reference, secret) {
			l.refuse(resolvedRefs, notPermitted(l.parent.Reference, secret))
		} else if !secret.is("", "Secret") {
			l.refuse(resolvedRefs, problemf("InvalidCertificateRef", "a certificate must be in a Secret, not in %s", secret))
		} else if c, err := t.certificate(l, f, secret); err != nil {
			l.refuse(resolvedRefs, problemf("InvalidCertificateRef", "%v", err))
		} else {
			port.Certificates = append(port.Certificates, c)
		}
	}
	if settings.get("frontendValidation") != nil { // its place before Gateway API 1.4
		l.refuse(accepted, problemf("UnsupportedValue", "move frontendValidation to spec.tls.frontend, which applies to a whole port"))
	}
	if l.protocol == "HTTPS" {
		t.verifyClients(l, port)
	}
}

func (t *translator) verifyClients(l *listener, port *pb.GatewayListener) {
	g := l.parent.gateway
	frontend := g.spec.get("tls", "frontend")
	validation := frontend.get("default", "validation")
	for _, f := range frontend.get("perPort").items() {
		if f.get("port").number(0) == l.Number {
			validation = f.get("tls", "validation")
		}
	}
	if validation == nil {
		return
	}
	ca, p := t.authorities(g.object, validation.get("caCertificateRefs"), "InvalidCACertificateKind")
	if p != nil {
		l.refuse(resolvedRefs, p)
		l.refuse(accepted, &problem{"NoValidCACertificate", p.message})
		return
	}
	insecure := validation.get("mode").value() == "AllowInsecureFallback"
	port.Clients = &pb.ClientCertificates{Ca: ca, Optional: insecure, AcceptInvalid: insecure}
	if !validation.understood("") {
		l.refuse(accepted, problemf("UnsupportedValue", "spec.tls.frontend has a field that is unknown"))
	}
}

// wider returns the HTTP listener of the result that could give the requests of a listener to the routes of one with a wider host name.
func (l *listener) wider() *pb.GatewayListener {
	for _, other := range l.parent.gateway.ports[l.Port] {
		if other.port != nil && other.isHTTP() && other.hostname != l.hostname && covers(other.hostname, l.hostname) {
			return other.port
		}
	}
	return nil
}

// notFound returns a route that keeps the requests of an HTTP listener from wider listeners, or nil if it needs none.
func (t *translator) notFound(l *listener) *pb.Route {
	port := l.wider()
	if port == nil || !slices.Contains(l.parent.gateway.ports[l.Port], l) {
		return nil
	}
	r := &pb.Route{Name: "check", Hosts: []string{l.hostname}, Listeners: []string{port.GetName()}, Priority: -1, Answer: &pb.Answer{Status: 404}}
	if t.valid(r) != nil {
		return nil // no request has this host
	}
	return r
}

// separateHosts makes an HTTPS port reject the requests that a client sends on a connection to another listener.
func (g *gateway) separateHosts() {
	for _, all := range g.ports {
		at := slices.IndexFunc(all, func(l *listener) bool { return l.port != nil })
		if at < 0 || all[at].protocol != "HTTPS" {
			continue
		}
		var hosts []string
		for _, l := range all {
			if l.port != nil {
				hosts = append(hosts, l.hostname)
			}
		}
		if len(hosts) > 1 {
			all[at].port.SeparateHosts = slices.SortedFunc(slices.Values(hosts), cmp.Compare)
		}
	}
}
