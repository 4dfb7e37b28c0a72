package gatewayapi

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

// invalidService receives the share of invalid backends. It is not defined, so those requests fail.
const invalidService = "invalid-backend"

// service is a Service that routes refer to.
type service struct {
	reference
	// manifest is nil if the Service is not in the input.
	manifest *object
	// numbers are the ports of the Service that routes refer to.
	numbers []uint32
	message *pb.Service
	from    []*conversion.Directive
}

// backendReferences returns the references to backends and mirrors in a rule.
func backendReferences(rule *field) []*field {
	all, filters := slices.Clone(rule.get("backendRefs").items()), rule.get("filters").items()
	for _, backend := range all {
		filters = slices.Concat(filters, backend.get("filters").items())
	}
	for _, filter := range filters {
		if mirror := filter.get("requestMirror", "backendRef"); mirror != nil {
			all = append(all, mirror)
		}
	}
	return all
}

// surveyBackends finds the Services and ports that routes use, since their names depend on each other.
func (im *importer) surveyBackends(routes []*object) {
	namespaces := map[string]string{}
	for _, route := range routes {
		if len(im.placements[route].attachments) == 0 {
			continue
		}
		for _, rule := range route.spec.get("rules").items() {
			for _, f := range backendReferences(rule) {
				to := referenceIn(f, "", "Service", route.namespace)
				if to.group != "" || to.kind != "Service" || !im.permitted(route.reference, to) || f.get("weight").number(1) == 0 {
					continue
				}
				s := im.services[to]
				if s == nil {
					s = &service{reference: to, manifest: im.objects[to]}
					im.services[to] = s
				}
				if number := f.get("port").number(0); !slices.Contains(s.numbers, number) {
					s.numbers = append(s.numbers, number)
				}
				namespaces[to.name] = cmp.Or(namespaces[to.name], to.namespace)
				im.qualify = im.qualify || namespaces[to.name] != to.namespace
			}
		}
	}
}

// describeProvider says how the discovery provider must be set up for the services to get their instances.
func (im *importer) describeProvider() {
	owners, followed := map[string]*service{}, map[string]bool{}
	for _, s := range im.serviceOrder {
		owners[s.name], followed[s.namespace] = s, true
	}
	settings := "namespaces: [" + strings.Join(slices.Sorted(maps.Keys(followed)), ", ") + "]"
	if im.qualify {
		im.Steps = append(im.Steps, "create a Kubernetes discovery resource with qualify_names: true and "+settings)
		return
	}
	im.Steps = append(im.Steps, "create a Kubernetes discovery resource with "+settings)
	for to, o := range im.objects { // the provider gives a name to only one Service
		switch s := owners[to.name]; {
		case s == nil || to.group != "" || to.kind != "Service" || to.namespace == s.namespace:
		case followed[to.namespace]:
			o.directive.Manual("no route uses it, but it could receive the requests for the %s; leave it out with the selector of the "+
				"discovery provider, or import with --qualify-names and set qualify_names", s.reference)
		default:
			o.directive.Differs("no route uses it, but it has the name of the %s; the discovery provider must set %s", s.reference, settings)
		}
	}
}

func (im *importer) convertBackends(r *rule, references []*field) {
	var backends []*pb.Backend
	var invalid []*field
	for _, f := range references {
		weight := f.get("weight").number(1)
		if weight == 0 {
			f.notNeeded("a backend with the weight 0 receives no requests")
			continue
		}
		name, port := im.resolve(r, f)
		if name == "" {
			name, invalid = invalidService, append(invalid, f)
		}
		if at := slices.IndexFunc(backends, func(b *pb.Backend) bool { return b.GetService() == name && b.GetPort() == port }); at >= 0 {
			*backends[at].Weight += weight
		} else {
			backends = append(backends, &pb.Backend{Service: name, Port: port, Weight: proto.Uint32(weight)})
		}
	}
	switch {
	case len(backends) == 0 || len(backends) == 1 && len(invalid) > 0:
		r.action = &pb.Route{Answer: &pb.Answer{Status: 500}}
		if r.route.kind == "GRPCRoute" {
			r.action.Answer.Status = 503 // UNAVAILABLE
		}
	case len(backends) == 1:
		r.action.Service, r.action.Port = backends[0].GetService(), backends[0].GetPort()
	default:
		r.action.Backends = backends
		for _, f := range invalid {
			f.get("name").manual("its share of the requests goes to the undefined service %s, and receives 503 instead of 500", invalidService)
		}
	}
}

func (im *importer) convertMirror(r *rule, f *field) {
	if r.action.GetMirror() != nil {
		f.manual("a route has only one mirror; this one receives no copies")
		return
	}
	percent := float64(f.get("percent").number(100))
	if fraction := f.get("fraction"); fraction != nil {
		percent = 100 * float64(fraction.get("numerator").number(0)) / float64(max(fraction.get("denominator").number(100), 1))
	}
	if name, port := im.resolve(r, f.get("backendRef")); name != "" {
		r.action.Mirror = &pb.Mirror{Service: name, Port: port, Percent: &percent, KeepHost: true}
	}
}

// resolve returns the service and the named port for a reference, or no service if it is invalid.
func (im *importer) resolve(r *rule, f *field) (name, port string) {
	to, number := referenceIn(f, "", "Service", r.route.namespace), f.get("port").number(0)
	s := im.services[to]
	const fails = "; until then, its requests fail"
	switch {
	case to.group != "" || to.kind != "Service":
		f.manual("only Services are converted; register this backend as a service and add it to the route" + fails)
		return "", ""
	case !im.permitted(r.route.reference, to):
		f.manual("no ReferenceGrant in the input allows this reference; add it, or remove the backend" + fails)
		return "", ""
	case s == nil || number == 0:
		f.manual("a reference to a Service requires a name and a port; correct it" + fails)
		return "", ""
	case s.manifest == nil && len(s.numbers) > 1:
		f.manual("routes use several ports of %s; add it to the input, which names them"+fails, to)
		return "", ""
	}
	declared, ok := s.port(f, number)
	if !ok {
		f.manual("%s has no TCP port %d; correct the reference"+fails, to, number)
		return "", ""
	}
	if name = to.name; im.qualify {
		name += "-" + to.namespace
		f.get("name").differs("the service is named %s, so the discovery provider must set qualify_names", name)
	}
	if len(s.ports()) > 1 {
		port = declared.get("name").value()
	}
	next := proto.CloneOf(cmp.Or(s.message, &pb.Service{Name: name}))
	setProtocol(next, port, r.route.kind, declared.get("appProtocol").value())
	if !im.secure(s, next, declared) || im.isGuarded(to, "") {
		r.close(f.get("name"), "a policy for %s is not converted; see its verdict", to)
	}
	if err := conversion.Check(next); err != nil {
		f.manual("rename the Service or its port (%v)"+fails, err)
		return "", ""
	}
	if s.message == nil {
		im.serviceOrder = append(im.serviceOrder, s)
	}
	s.message, s.from = next, append(s.from, directives(f.get("name"))...)
	return name, port
}

func (s *service) ports() []*field {
	if s.manifest == nil {
		return nil
	}
	return s.manifest.spec.get("ports").items()
}

// port returns the entry of the Service's ports that a reference selects. It is nil if the ports are unknown.
func (s *service) port(from *field, number uint32) (*field, bool) {
	if s.manifest == nil {
		from.get("port").differs("%s is not in the input, so its default port is used; add the Service if it has several ports", s.reference)
		return nil, true
	}
	s.manifest.directive.Converted()
	if s.manifest.spec.get("type").value() == "ExternalName" {
		s.manifest.directive.Manual("the discovery provider does not import this type; register the external name as an instance of the service")
		if len(s.ports()) == 0 {
			return nil, true
		}
	}
	for _, f := range s.ports() {
		if f.get("port").number(0) == number && f.get("protocol").or("TCP") == "TCP" {
			return f, true
		}
	}
	return nil, false
}

// setProtocol declares a port. HTTP/2 also serves the routes that would use HTTP/1.1.
func setProtocol(s *pb.Service, port, routeKind, appProtocol string) {
	protocol := pb.Protocol_PROTOCOL_UNSPECIFIED
	switch {
	case routeKind == "GRPCRoute" || appProtocol == "grpc":
		protocol = pb.Protocol_PROTOCOL_GRPC
	case appProtocol == "http2" || strings.HasSuffix(appProtocol, "h2c"):
		protocol = pb.Protocol_PROTOCOL_HTTP2
	}
	if port == "" {
		s.Protocol = max(s.GetProtocol(), protocol)
	} else if at := slices.IndexFunc(s.GetPorts(), func(p *pb.Port) bool { return p.GetName() == port }); at >= 0 {
		s.Ports[at].Protocol = max(s.GetPorts()[at].GetProtocol(), protocol)
	} else {
		s.Ports = append(s.Ports, &pb.Port{Name: port, Protocol: protocol})
	}
}

// tlsPolicy returns the BackendTLSPolicy for a port of a Service, or nil.
func (im *importer) tlsPolicy(s *service, declared *field) *object {
	if s.manifest == nil { // only one port is in use, and its name is unknown
		var found *object
		for target, policy := range im.backendTLS {
			if target.reference == s.reference && (found == nil || olderFirst(policy, found) < 0) {
				found = policy
			}
		}
		return found
	}
	return cmp.Or(im.backendTLS[section{s.reference, declared.get("name").value()}], im.backendTLS[section{reference: s.reference}])
}

// secure applies the BackendTLSPolicy of a port, and reports whether it is converted.
func (im *importer) secure(s *service, message *pb.Service, declared *field) bool {
	policy := im.tlsPolicy(s, declared)
	if policy == nil {
		return true
	}
	policy.directive.Converted()
	validation := policy.spec.get("validation")
	settings, ok := &pb.BackendTLS{Name: validation.get("hostname").value()}, true
	if validation.get("wellKnownCACertificates").value() != "System" {
		settings.Ca, ok = im.authorities(policy, validation.get("caCertificateRefs"))
	}
	for i, f := range validation.get("subjectAltNames").items() {
		if i > 0 || f.get("type").value() != "Hostname" {
			f.manual("a service verifies exactly one host name; set its tls by hand" + closed)
			ok = false
		} else {
			settings.Sni, settings.Name = settings.GetName(), f.get("hostname").value()
		}
	}
	policy.spec.get("options").manual("the TLS options of the controller are not converted")
	if slices.ContainsFunc(s.ports(), func(f *field) bool {
		return slices.Contains(s.numbers, f.get("port").number(0)) && im.tlsPolicy(s, f) != policy
	}) {
		policy.directive.Manual("TLS applies to all ports of a service; split the Service" + closed)
		return false
	}
	if err := conversion.Check(&pb.Service{Name: "check", Tls: settings}); ok && err != nil {
		validation.manual("set tls of the service by hand (%v)"+closed, err)
		return false
	}
	if ok {
		message.Tls = settings
	}
	return ok
}

func (im *importer) writeServices() {
	for _, s := range im.serviceOrder {
		im.Add(s.message, s.from...).Comment = "The instances come from the " + s.String() + "."
	}
	if len(im.serviceOrder) == 0 {
		return
	}
	im.Default("the services have no instances until a Kubernetes discovery provider imports them into the same namespace")
	im.describeProvider()
	im.Default("a request for a service without instances receives 503, also if the Service does not exist")
	im.Default("a request that cannot have reached the service is retried twice, and there is no default request timeout")
}
