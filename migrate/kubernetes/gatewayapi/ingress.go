package gatewayapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

const ingressGroup = "networking.k8s.io"

// ingressGateway serves all Ingresses of a class.
type ingressGateway struct {
	*served
	plain, secure *listener
	ingressTLS
	hosts map[string]*ingressHost
	// catchAll is the oldest Ingress that has a default backend and no rules.
	catchAll *ingress
	// trustsHeaders is set if a load balancer can state the client and its scheme in HTTP headers.
	trustsHeaders bool
	// passed has the hosts with ssl-passthrough.
	passed []*pb.Forward
}

// ingress is an Ingress that is being converted.
type ingress struct {
	*route
	settings *annotations
	// place counts the older Ingresses of the class.
	place int
	// secured has the hosts under `tls`, and certificates those of its Secrets that are served.
	secured      []string
	certificates []*ingressCertificate
	// withheld has those that would replace the certificate of another namespace, and so serve only the hosts reserved for them.
	withheld []*ingressCertificate
	result   outcome
	report   *IngressReport
	// served is set if some host does not close the Ingress.
	served bool
}

// note records why an Ingress does not behave as it does with ingress-nginx.
func (in *ingress) note(verdict IngressVerdict, reason, format string, args ...any) {
	w := Warning{in.Reference, reason, fmt.Sprintf(format, args...)}
	in.report.Verdict = max(in.report.Verdict, verdict)
	if !slices.Contains(in.report.Reasons, w) {
		in.report.Reasons = append(in.report.Reasons, w)
	}
}

// classNamedBy returns the class of an Ingress, or nothing. As in ingress-nginx, the field wins over the annotation.
func classNamedBy(o *object) string {
	return cmp.Or(o.spec.get("ingressClassName").value(), o.root.get("metadata", "annotations", "kubernetes.io/ingress.class").value())
}

func (c *cluster) addIngresses(classes, ingresses []*object) {
	for _, class := range classes {
		if class.spec.get("controller").value() != c.Controller {
			continue
		}
		isDefault := class.root.get("metadata", "annotations", "ingressclass.kubernetes.io/is-default-class").value() == "true"
		own := slices.DeleteFunc(slices.Clone(ingresses), func(o *object) bool {
			name := classNamedBy(o)
			return name != class.Name && (name != "" || !isDefault) || c.out.Statuses[o.Reference] != nil
		})
		if _, hasAddress := c.classService(class); len(own) == 0 && !hasAddress {
			continue // a class that has never been used would only cost a load balancer
		}
		c.serveIngresses(c.newIngressGateway(class), own)
	}
}

// serveIngresses translates the Ingresses of a class, the oldest first. It reads all of them before it writes the routes
// of any host, because an annotation of one can change the paths of the others.
func (c *cluster) serveIngresses(g *ingressGateway, objects []*object) {
	var all []*ingress
	for i, o := range objects {
		in := &ingress{route: &route{object: o}, place: i, secured: securedHosts(o), report: &IngressReport{Ingress: o.Reference}}
		in.settings, all = c.readAnnotations(g, in), append(all, in)
		c.addIngressCertificates(g, in)
		if in.settings.canary == nil {
			g.addRules(in)
		}
	}
	for _, in := range all {
		if in.settings.canary != nil {
			c.addCanary(g, in)
		}
	}
	if len(g.listed) == 0 {
		c.addSelfSigned(g)
	}
	if len(g.secure.port.GetCertificates()) > 0 {
		g.message.Listeners = append(g.message.Listeners, g.secure.port)
	} else {
		g.secure.port = nil
	}
	for _, name := range slices.Sorted(maps.Keys(g.hosts)) {
		g.hosts[name].settle()
	}
	g.addOtherNames()
	for _, in := range all {
		g.reportTLS(in)
	}
	for _, h := range g.hostsByAge(clientSecret, sslPassthrough) {
		c.addHost(g, h)
	}
	g.finishPassthrough()
	target := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: g.out.Name}
	g.policies = append(g.policies, c.policyDocument(g.served, g.Reference, target, g.forwardingPolicy()))
	for _, in := range all {
		c.finishIngress(g, in)
	}
}

// forwardingHeaders replaces the headers that applications behind ingress-nginx trust. The listener sets X-Forwarded-Proto.
func forwardingHeaders() *pb.Transform {
	return &pb.Transform{Request: &pb.MessageChange{Headers: &pb.HeaderChange{
		// CGI programs would take Proxy for HTTP_PROXY.
		Remove: append(lookalikes("x-real-ip", "x-forwarded-for", "x-forwarded-host", "x-forwarded-port", "x-forwarded-proto",
			"x-forwarded-scheme", "x-scheme"), "proxy"),
		SetTemplate: map[string]string{
			"x-real-ip": "${client_ip}", "x-forwarded-for": "${client_ip}", "x-forwarded-host": "${authority}",
			"x-forwarded-port": "${listener_port}", "x-forwarded-scheme": "${scheme}", "x-scheme": "${scheme}",
			"x-original-forwarded-for": "${header.x-forwarded-for}", "x-original-forwarded-host": "${header.x-forwarded-host}",
		},
	}}}
}

func (c *cluster) finishIngress(g *ingressGateway, in *ingress) {
	if p := in.unresolved; p != nil {
		in.note(IngressDiffers, p.reason, "%s", p.message)
	}
	in.result.notes = append(in.spec.notes(conversion.Manual, "spec"), in.result.notes...)
	if len(in.result.notes) > 0 && in.served {
		in.note(IngressClosed, "UnsupportedValue", "Some requests are rejected. %s", &in.result)
	}
	status := c.status(in.object)
	if in.served {
		status.Gateways = []*Gateway{g.out}
	}
	c.out.Warnings, c.out.Ingresses = append(c.out.Warnings, in.report.Reasons...), append(c.out.Ingresses, in.report)
}

func (c *cluster) newIngressGateway(class *object) *ingressGateway {
	k := c.ingressClassOf(class)
	if k.problem != nil {
		c.warn(class.Reference, k.problem.reason, "%s", k.problem.message)
	}
	g := &ingressGateway{served: c.newServed(class, c.Namespace, class.Name+"-ingress", class.Name, k)}
	g.secured, g.wildcards, g.hosts = map[string]bool{}, map[[2]string]bool{}, map[string]*ingressHost{}
	g.claims, g.reserved = map[string]*ingressCertificate{}, map[string]*ingressCertificate{}
	listen := func(protocol string, number uint32) *listener {
		l := &listener{hostname: "*", protocol: protocol, Port: Port{Number: number}, parent: &g.parent}
		l.port, g.ports[l.Port] = &pb.GatewayListener{Name: c.portName(l), Port: number, Protocol: protocols[protocol].served}, []*listener{l}
		l.port.NormalizeSlashes, l.port.KeepSlashes = true, true // as in NGINX, //admin does not get around the rules for /admin
		return l
	}
	g.plain, g.secure = listen("HTTP", 80), listen("HTTPS", 443)
	g.message.Listeners = []*pb.GatewayListener{g.plain.port}
	c.applyParameters(g, k.ingress)
	return g
}

// ingressBackend returns nil if the backend is not valid.
func (c *cluster) ingressBackend(r *rule, f *field) *pb.Backend {
	to, number := c.backendOf(r.route.Namespace, f)
	b, p := c.resolve(r, to, number)
	r.route.unresolved = cmp.Or(r.route.unresolved, p)
	return b
}

// backendOf returns the Service and the port that the backend of an Ingress names.
func (c *cluster) backendOf(namespace string, f *field) (to Reference, number uint32) {
	to = Reference{Kind: "Service", Namespace: namespace, Name: f.get("service", "name").value()}
	number = f.get("service", "port", "number").number(0)
	if resource := f.get("resource"); resource != nil {
		to.Group, to.Kind, to.Name = resource.get("apiGroup").value(), resource.get("kind").value(), resource.get("name").value()
	} else if name, service := f.get("service", "port", "name").value(), c.find(to); name != "" && service != nil {
		for _, port := range service.spec.get("ports").items() {
			if port.get("name").value() == name {
				number = port.get("port").number(0)
			}
		}
	}
	return to, number
}
