package gatewayapi

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
	"supercluster/registry/valid"
)

const ingressGroup = "networking.k8s.io"

// acmeChallenge starts the paths that must answer plain HTTP before a host can have a certificate.
const acmeChallenge = "/.well-known/acme-challenge/"

// ingressGateway serves all Ingresses of a class.
type ingressGateway struct {
	*served
	plain, secure *listener
	// secured has the hosts that any Ingress lists under `tls`.
	secured map[string]bool
}

func (c *cluster) addIngresses(classes, ingresses []*object) {
	for _, class := range classes {
		if class.spec.get("controller").value() != c.Controller {
			continue
		}
		isDefault := class.root.get("metadata", "annotations", "ingressclass.kubernetes.io/is-default-class").value() == "true"
		own := slices.DeleteFunc(slices.Clone(ingresses), func(o *object) bool {
			name := o.root.get("metadata", "annotations", "kubernetes.io/ingress.class").or(o.spec.get("ingressClassName").value())
			return name != class.Name && (name != "" || !isDefault) || c.out.Statuses[o.Reference] != nil
		})
		if len(own) == 0 {
			continue // its proxies would only cost a load balancer
		}
		g := c.newIngressGateway(class)
		for _, o := range own {
			c.addIngressCertificates(g, o)
		}
		if len(g.secure.port.GetCertificates()) > 0 {
			g.message.Listeners = append(g.message.Listeners, g.secure.port)
		} else {
			g.secure.port = nil
		}
		for _, o := range own {
			c.addIngress(g, o)
		}
	}
}

func (c *cluster) newIngressGateway(class *object) *ingressGateway {
	k := c.classOf(class.spec.get("parameters"))
	if k.problem != nil {
		c.warn(class.Reference, k.problem.reason, "%s", k.problem.message)
	}
	g := &ingressGateway{served: c.newServed(class, c.Namespace, class.Name+"-ingress", class.Name, k), secured: map[string]bool{}}
	listen := func(protocol string, number uint32) *listener {
		l := &listener{hostname: "*", protocol: protocol, Port: Port{Number: number}, parent: &g.parent}
		l.port, g.ports[l.Port] = &pb.GatewayListener{Name: c.portName(l), Port: number, Protocol: protocols[protocol].served}, []*listener{l}
		return l
	}
	g.plain, g.secure = listen("HTTP", 80), listen("HTTPS", 443)
	g.message.Listeners = []*pb.GatewayListener{g.plain.port}
	return g
}

func (c *cluster) addIngressCertificates(g *ingressGateway, o *object) {
	port := g.secure.port
	for _, host := range securedHosts(o) {
		g.secured[host] = true
	}
	for _, f := range o.spec.get("tls").items() {
		secret := Reference{Kind: "Secret", Namespace: o.Namespace, Name: f.get("secretName").value()}
		if secret.Name == "" {
			continue // another Ingress has the certificate
		}
		chosen, err := c.chooseCertificate(g.served, secret, anyChain)
		if err != nil {
			c.warn(o.Reference, "InvalidCertificateRef", "%v", err)
			continue
		}
		if len(port.GetCertificates()) == maxPerPort && !g.names[c.certificateName(g.served, secret)] {
			c.warn(o.Reference, "TooManyCertificates", "%s is not served, because an IngressClass can have only %d certificates", secret, maxPerPort)
			continue
		}
		if p := chosen.stale; p != nil {
			c.warn(o.Reference, p.reason, "%s", p.message)
		}
		name := c.addCertificate(g.served, secret, chosen)
		if !slices.ContainsFunc(port.GetCertificates(), func(other *pb.ServedCertificate) bool { return other.GetCertificate() == name }) {
			port.Certificates = append(port.Certificates, &pb.ServedCertificate{Certificate: name})
		}
	}
}

// securedHosts returns the hosts under `tls`. An entry without hosts stands for those of the rules.
func securedHosts(o *object) (hosts []string) {
	for _, f := range o.spec.get("tls").items() {
		if hosts = append(hosts, f.get("hosts").values()...); len(f.get("hosts").items()) == 0 {
			for _, rule := range o.spec.get("rules").items() {
				hosts = append(hosts, rule.get("host").value())
			}
		}
	}
	slices.Sort(hosts)
	return slices.DeleteFunc(slices.Compact(hosts), func(host string) bool { return valid.Host("", host) != nil })
}

// ingress is an Ingress that is being converted.
type ingress struct {
	*route
	settings *annotations
	secured  []string
	result   outcome
}

func (c *cluster) addIngress(g *ingressGateway, o *object) {
	in, status := &ingress{route: &route{object: o}, settings: c.readAnnotations(o), secured: securedHosts(o)}, c.status(o)
	if in.settings.canary {
		return
	}
	fallback, rules := o.spec.get("defaultBackend"), o.spec.get("rules").items()
	if len(rules) == 0 {
		rules = []*field{nil}
	}
	for _, f := range rules {
		host := strings.ToLower(cmp.Or(f.get("host").value(), "*"))
		for _, path := range f.get("http", "paths").items() {
			c.addPath(g, in, host, c.ingressMatch(in, path), path.get("backend"))
		}
		if fallback != nil {
			c.addPath(g, in, host, &match{checker: c.checker, conditions: &pb.RouteMatch{}, rank: -1}, fallback)
		}
	}
	if p := in.unresolved; p != nil {
		c.warn(o.Reference, p.reason, "%s", p.message)
	}
	if in.result.notes = append(o.spec.notes(conversion.Manual, "spec"), in.result.notes...); len(in.result.notes) > 0 && !in.settings.closed {
		c.warn(o.Reference, "UnsupportedValue", "Some requests are rejected. %s", &in.result)
	}
	if !in.settings.closed {
		status.Gateways = []*Gateway{g.out}
	}
}

// ingressMatch converts a path. As in ingress-nginx, the longer path wins, even against an expression.
func (c *cluster) ingressMatch(in *ingress, f *field) *match {
	path, kind := cmp.Or(f.get("path").value(), "/"), f.get("pathType").or("ImplementationSpecific")
	as := func(kind, value string) *match {
		m := c.convertMatch(fieldOf(map[string]any{"path": map[string]any{"type": kind, "value": value}}), false)
		if m.closed {
			f.get("path").manual("the path is not valid, or is not an RE2 expression")
		}
		return m
	}
	var m *match
	switch {
	case kind == "Exact":
		return as(kind, path)
	case kind == "Prefix" && !in.settings.regex:
		m = as("PathPrefix", path)
	case in.settings.regex:
		if m = as("RegularExpression", "(?i)(?:"+path+").*"); m.closed { // the literal start keeps other paths open
			start := plainStart.FindString(literalStart(path))
			m = as("RegularExpression", "(?i)"+regexp.QuoteMeta(start)+".*")
			m.closed, m.anyPath = true, len(start) <= len("/")
		}
	default:
		if m = (&match{checker: c.checker, conditions: &pb.RouteMatch{StartsWith: path}}); !m.check(f.get("path"), m.conditions) {
			m.closePath(path)
		}
	}
	m.rank = min(len(strings.TrimRight(path, "/")), maxPath)
	return m
}

func (c *cluster) addPath(g *ingressGateway, in *ingress, host string, m *match, backend *field) {
	if rest, wildcard := strings.CutPrefix(host, "*."); wildcard { // it stands for one label
		m.conditions.HostPattern = `[^.]+\.` + regexp.QuoteMeta(rest)
	}
	r := c.newRule(in.route, nil)
	r.grpc = in.settings.grpc
	if b := c.ingressBackend(r, backend); b != nil {
		r.forwardTo([]*pb.Backend{b})
	} else {
		r.action.Answer = &pb.Answer{Status: 503}
	}
	in.settings.apply(r, m)
	c.use(g.served, r)
	on := func(l *listener) []*portHosts { return []*portHosts{{port: l.port, hosts: []string{host}}} }
	ports, variant := on(g.plain), fmt.Sprint(host, " ", m.rank)
	var redirected []string
	switch p := m.conditions; {
	case strings.HasPrefix(cmp.Or(p.GetPath(), p.GetPrefix(), p.GetStartsWith(), m.prefix, strings.TrimPrefix(p.GetRegex(), "(?i)(?:"))+"/", acmeChallenge):
	case in.settings.redirects(g.secures(host)):
		redirected, ports = []string{host}, nil
	case in.settings.redirects(true) && strings.HasPrefix(host, "*"):
		redirected = slices.DeleteFunc(slices.Clone(in.secured), func(other string) bool { return !covers(host, other) })
	}
	if len(redirected) > 0 {
		redirect := c.newRule(in.route, nil)
		redirect.action.Redirect = &pb.Redirect{Scheme: "https", Status: 308}
		e := in.add(redirect, m)
		e.variant = variant + " redirect"
		c.writeEntry(g.served, e, []*portHosts{{port: g.plain.port, hosts: redirected}}, &in.result)
	}
	if g.secure.port != nil {
		ports = append(ports, on(g.secure)...)
	}
	e := in.add(r, m)
	e.variant = variant
	c.writeEntry(g.served, e, ports, &in.result)
}

// secures reports whether an Ingress asks for TLS for a host.
func (g *ingressGateway) secures(host string) bool {
	_, rest, _ := strings.Cut(host, ".")
	return g.secured[host] || g.secured["*."+rest]
}

// ingressBackend returns nil if the backend is not valid.
func (c *cluster) ingressBackend(r *rule, f *field) *pb.Backend {
	to := Reference{Kind: "Service", Namespace: r.route.Namespace, Name: f.get("service", "name").value()}
	number := f.get("service", "port", "number").number(0)
	if resource := f.get("resource"); resource != nil {
		to.Group, to.Kind, to.Name = resource.get("apiGroup").value(), resource.get("kind").value(), resource.get("name").value()
	} else if name, service := f.get("service", "port", "name").value(), c.find(to); name != "" && service != nil {
		for _, port := range service.spec.get("ports").items() {
			if port.get("name").value() == name {
				number = port.get("port").number(0)
			}
		}
	}
	b, p := c.resolve(r, to, number)
	r.route.unresolved = cmp.Or(r.route.unresolved, p)
	return b
}
