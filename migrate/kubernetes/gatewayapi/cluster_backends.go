package gatewayapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
	"supercluster/registry/valid"
)

// registryGroup is the group of a reference to a service of the registry that the cluster need not have.
const registryGroup = "supercluster.io"

func (c *cluster) backend(r *rule, f *field) *pb.Backend {
	b, p := c.resolve(r, referenceIn(f, "", "Service", r.route.Namespace), f.get("port").number(0))
	r.route.unresolved = cmp.Or(r.route.unresolved, p)
	return b
}

// resolve returns the backend for a port of a Service. It can be nil without a problem if the port's BackendTLSPolicy has one.
func (c *cluster) resolve(r *rule, to Reference, number uint32) (*pb.Backend, *problem) {
	switch {
	case !to.is("", "Service") && !to.is(registryGroup, "Service"):
		return nil, problemf("InvalidKind", "a backend must be a Service of the core group or of %s, not %s", registryGroup, to)
	case !c.permitted(r.route.Reference, to):
		return nil, notPermitted(r.route.Reference, to)
	case valid.UnreservedLabel("", to.Namespace) != nil:
		return nil, problemf("UnsupportedValue", "the name of the namespace %s is reserved in the registry", to.Namespace)
	case to.Group == registryGroup:
		return c.resolveRegistered(r, to, number)
	}
	service, udp := c.find(to), r.route.Kind == "UDPRoute"
	if service == nil {
		return nil, problemf("BackendNotFound", "%s does not exist", to)
	}
	external := service.spec.get("type").value() == "ExternalName"
	if external && r.route.Kind != "Ingress" {
		return nil, problemf("UnsupportedValue", "%s has the type ExternalName; register the name as an instance, and refer to its service with the group %s", to, registryGroup)
	}
	transport := "TCP"
	if udp {
		transport = "UDP"
	}
	declared := servicePort(service, number, transport)
	if external {
		var p *problem
		if declared, p = externalPort(service, declared, number); p != nil {
			return nil, p
		}
	}
	if declared == nil {
		return nil, problemf("BackendNotFound", "%s has no %s port %d", to, transport, number)
	}
	port := Backend{Namespace: to.Namespace, Name: to.Name, Port: number, UDP: udp}
	target := c.targetOf(port)
	b := &pb.Backend{Namespace: to.Namespace, Service: target.Service, Port: target.PortName}
	if valid.UnreservedLabel("", b.GetService()) != nil {
		return nil, problemf("UnsupportedValue", "the name of %s is reserved in the registry", to)
	}
	r.closed, c.used[r] = r.closed || c.isGuarded(to, ""), append(c.used[r], port)
	r.cause = cmp.Or(r.cause, c.causes[to])
	if policy, ok := c.protected[to]; ok && b.GetService() != to.Name {
		r.closed = true
		r.cause = fmt.Sprintf("%s would not protect it: the endpoints of %s are in the service %s of the registry", policy, to, b.GetService())
		c.warn(r.route.Reference, "PolicyNotApplied", "The route is closed, because %s", r.cause)
	}
	if udp {
		return b, nil
	}
	return c.connect(r, b, to, declared)
}

// targetOf returns the names under which routes refer to a backend.
func (c *cluster) targetOf(b Backend) Target {
	service, names := Reference{Kind: "Service", Namespace: b.Namespace, Name: b.Name}, c.serviceOf(b)
	if _, protected := c.protected[service]; protected && names[0] != b.Name {
		b.Own, names = true, c.ownServiceOf(b)
	}
	return Target{b, names[0], names[1], c.canaries[service]}
}

// ownServiceOf is like serviceOf, but prefers the service that the policies of a Service name to the one that it is an alias of.
func (c *cluster) ownServiceOf(b Backend) [2]string {
	if names := c.serviceOf(b); names[0] == b.Name {
		return names
	}
	b.Own = true
	return c.serviceOf(b)
}

// resolveRegistered returns the backend for a name of the form SERVICE or SERVICE.PORT.
func (c *cluster) resolveRegistered(r *rule, to Reference, number uint32) (*pb.Backend, *problem) {
	name, port, named := strings.Cut(to.Name, ".")
	if number != 0 || valid.UnreservedLabel("", name) != nil || named && !valid.IsLabel(port) {
		return nil, problemf("BackendNotFound", "a service of the registry is named SERVICE or SERVICE.PORT, and the reference has no port number")
	}
	service := Reference{Kind: "Service", Namespace: to.Namespace, Name: name}
	r.closed, r.cause = r.closed || c.isGuarded(service, ""), cmp.Or(r.cause, c.causes[service])
	b := &pb.Backend{Service: name, Namespace: to.Namespace, Port: port}
	if r.route.Kind == "GRPCRoute" {
		b.Connection = &pb.BackendConnection{Protocol: "grpc"}
	}
	if r.route.Kind == "UDPRoute" {
		return b, nil
	}
	to.Name = name
	settings, ok := c.settingsFor(r, to, port)
	if !ok {
		return nil, nil
	}
	if settings != nil {
		b.Connection = &pb.BackendConnection{Protocol: b.GetConnection().GetProtocol(), Tls: settings}
	}
	return b, nil
}

// settingsFor returns the TLS settings for a named port, or nil. ok is false if its BackendTLSPolicy is not valid.
func (c *cluster) settingsFor(r *rule, service Reference, port string) (settings *pb.ConnectionTLS, ok bool) {
	c.services[r] = append(c.services[r], service)
	if p := c.tlsPolicyFor(service, port); p != nil {
		c.convertTLSPolicy(p)
		return p.settings, p.refusal == nil
	}
	// A policy for a port that does not exist may be meant for this one.
	return nil, !slices.ContainsFunc(c.backendTLS[service], func(p *tlsPolicy) bool {
		return slices.ContainsFunc(p.targets, func(target section) bool { return target.Reference == service && !c.exists(target) })
	})
}

// exists reports whether the target of a BackendTLSPolicy exists. The services of the registry are not known, and so do.
func (c *cluster) exists(target section) bool {
	if !target.is("", "Service") || c.find(target.Reference) == nil {
		return target.is(registryGroup, "Service")
	}
	return slices.ContainsFunc(c.find(target.Reference).spec.get("ports").items(), func(f *field) bool {
		return target.part == "" || f.get("name").value() == target.part
	})
}

// connect sets the protocol and the TLS settings of a backend.
func (c *cluster) connect(r *rule, b *pb.Backend, service Reference, declared *field) (*pb.Backend, *problem) {
	name := declared.get("name").value()
	settings, ok := c.settingsFor(r, service, name)
	if !ok {
		return nil, nil
	}
	// A sidecar reads the requests on a port that is declared as HTTP, so only its mutual TLS can protect them.
	tunneled := !expectsPlainHTTP(c.find(service), declared.get("port").number(0))
	if settings != nil && (tunneled || r.tls.GetThroughSidecars()) {
		settings = proto.CloneOf(settings)
		settings.ThroughSidecars = true
	}
	connection := &pb.BackendConnection{Tls: cmp.Or(settings, r.tls), Timeout: r.connectTimeout}
	prefix, _, _ := strings.Cut(name, "-")
	appProtocol := strings.TrimPrefix(strings.ToLower(declared.get("appProtocol").value()), "kubernetes.io/")
	switch word := cmp.Or(appProtocol, prefix); {
	case r.route.is(apiGroup, "TLSRoute", "TCPRoute"):
	case connection.GetTls() == nil && (appProtocol == "https" || appProtocol == "wss"):
		return nil, problemf("UnsupportedProtocol", "the port of %s expects TLS, which requires a BackendTLSPolicy", service)
	case r.grpc || word == "grpc" && !strings.HasPrefix(name, "grpc-web"):
		connection.Protocol = "grpc"
	case word == "h2c" || word == "http2":
		connection.Protocol = "http2"
	default:
		connection.Protocol = "http"
	}
	if connection.GetProtocol() != "" || connection.GetTls() != nil {
		b.Connection = connection
	}
	return b, nil
}

// maxAncestors is the limit of a policy's status.
const maxAncestors = 16

// use records that a gateway serves a rule.
func (c *cluster) use(s *served, r *rule) {
	for _, b := range c.used[r] {
		c.backends[b] = true
	}
	for _, service := range c.services[r] {
		for _, p := range c.backendTLS[service] {
			first := c.out.Statuses[p.Reference] == nil
			status := c.status(p.object)
			if slices.Contains(status.Gateways, s.out) || len(status.Parents) == maxAncestors {
				continue
			}
			if c.convertTLSPolicy(p); first {
				c.warnAbout(p.object, p.spec.get("options"), "spec.options", conversion.Manual)
			}
			c.checkPolicySidecars(s, p, service)
			ancestor := map[string]any{"group": s.Group, "kind": s.Kind, "name": s.Name}
			if s.Namespace != "" {
				ancestor["namespace"] = s.Namespace
			}
			conditions := []Condition{condition(accepted, cmp.Or(c.withoutEffect(p), p.refusal)), condition(resolvedRefs, p.unresolved)}
			status.Gateways, status.Parents = append(status.Gateways, s.out), append(status.Parents, ParentStatus{ancestor, conditions})
		}
	}
}

// withoutEffect returns why a BackendTLSPolicy applies to none of its targets, or nil.
func (c *cluster) withoutEffect(p *tlsPolicy) (why *problem) {
	for _, target := range p.targets {
		switch winner := c.winner(target); {
		case !c.exists(target):
			why = cmp.Or(why, problemf("TargetNotFound", "%s does not exist, or has no port named %q", target.Reference, target.part))
		case winner != p:
			why = problemf("Conflicted", "the older policy %s has the same target", winner.Name)
		default:
			return nil
		}
	}
	return why
}
