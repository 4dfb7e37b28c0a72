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

// service is a Service that routes refer to.
type service struct {
	Reference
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
func (im *importer) surveyBackends(routes []*route) {
	namespaces := map[string]string{}
	for _, route := range routes {
		for _, rule := range route.spec.get("rules").items() {
			for _, f := range backendReferences(rule) {
				to := referenceIn(f, "", "Service", route.Namespace)
				if to.Group != "" || to.Kind != "Service" || !im.permitted(route.Reference, to) || f.get("weight").number(1) == 0 {
					continue
				}
				s := im.services[to]
				if s == nil {
					s = &service{Reference: to, manifest: im.objects[to]}
					im.services[to] = s
				}
				if number := f.get("port").number(0); !slices.Contains(s.numbers, number) {
					s.numbers = append(s.numbers, number)
				}
				namespaces[to.Name] = cmp.Or(namespaces[to.Name], to.Namespace)
				im.qualify = im.qualify || namespaces[to.Name] != to.Namespace
			}
		}
	}
}

// describeProvider says how the discovery provider must be set up for the services to get their instances.
func (im *importer) describeProvider() {
	owners, followed := map[string]*service{}, map[string]bool{}
	for _, s := range im.serviceOrder {
		owners[s.Name], followed[s.Namespace] = s, true
	}
	settings := "namespaces: [" + strings.Join(slices.Sorted(maps.Keys(followed)), ", ") + "]"
	if im.qualify {
		im.Steps = append(im.Steps, "create a Kubernetes discovery resource with qualify_names: true and "+settings)
		return
	}
	im.Steps = append(im.Steps, "create a Kubernetes discovery resource with "+settings)
	for to, o := range im.objects { // the provider gives a name to only one Service
		switch s := owners[to.Name]; {
		case s == nil || to.Group != "" || to.Kind != "Service" || to.Namespace == s.Namespace:
		case followed[to.Namespace]:
			o.directive.Manual("no route uses it, but it could receive the requests for the %s; leave it out with the selector of the "+
				"discovery provider, or import with --qualify-names and set qualify_names", s.Reference)
		default:
			o.directive.Differs("no route uses it, but it has the name of the %s; the discovery provider must set %s", s.Reference, settings)
		}
	}
}

func (im *importer) backend(r *rule, f *field) *pb.Backend {
	to, number := referenceIn(f, "", "Service", r.route.Namespace), f.get("port").number(0)
	s := im.services[to]
	const fails = "; until then, its requests fail"
	switch {
	case to.Group != "" || to.Kind != "Service":
		f.manual("only Services are converted; register this backend as a service and add it to the route" + fails)
		return nil
	case !im.permitted(r.route.Reference, to):
		f.manual("no ReferenceGrant in the input allows this reference; add it, or remove the backend" + fails)
		return nil
	case s == nil || number == 0:
		f.manual("a reference to a Service requires a name and a port; correct it" + fails)
		return nil
	case s.manifest == nil && len(s.numbers) > 1:
		f.manual("routes use several ports of %s; add it to the input, which names them"+fails, to)
		return nil
	}
	declared, ok := s.port(f, number)
	if !ok {
		f.manual("%s has no TCP port %d; correct the reference"+fails, to, number)
		return nil
	}
	name, port := to.Name, ""
	if im.qualify {
		name += "-" + to.Namespace
		f.get("name").differs("the service is named %s, so the discovery provider must set qualify_names", name)
	}
	if len(s.ports()) > 1 {
		port = declared.get("name").value()
	}
	next := proto.CloneOf(cmp.Or(s.message, &pb.Service{Name: name}))
	setProtocol(next, port, r.route.Kind, declared.get("appProtocol").value())
	if !im.secure(s, next, declared) || im.isGuarded(to, "") {
		r.close(f.get("name"), "a policy for %s is not converted; see its verdict", to)
	}
	if err := conversion.Check(next); err != nil {
		f.manual("rename the Service or its port (%v)"+fails, err)
		return nil
	}
	if s.message == nil {
		im.serviceOrder = append(im.serviceOrder, s)
	}
	s.message, s.from = next, append(s.from, directives(f.get("name"))...)
	return &pb.Backend{Service: name, Port: port}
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
		from.get("port").differs("%s is not in the input, so its default port is used; add the Service if it has several ports", s.Reference)
		return nil, true
	}
	s.manifest.directive.Converted()
	if s.manifest.spec.get("type").value() == "ExternalName" {
		s.manifest.directive.Manual("the discovery provider does not import this type; register the external name as an instance of the service")
		if len(s.ports()) == 0 {
			return nil, true
		}
	}
	f := servicePort(s.manifest, number, "TCP")
	return f, f != nil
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

// policyOf returns the BackendTLSPolicy for a port of a Service, or nil.
func (im *importer) policyOf(s *service, declared *field) *tlsPolicy {
	if all := im.backendTLS[s.Reference]; s.manifest == nil && len(all) > 0 { // only one port is in use, and its name is unknown
		return all[0]
	}
	return im.tlsPolicyFor(s.Reference, declared.get("name").value())
}

// secure applies the BackendTLSPolicy of a port to the service, and reports whether it is converted.
func (im *importer) secure(s *service, message *pb.Service, declared *field) bool {
	p := im.policyOf(s, declared)
	if p == nil {
		return true
	}
	if im.convertTLSPolicy(p); p.refusal != nil {
		return false
	}
	if slices.ContainsFunc(s.ports(), func(f *field) bool {
		return slices.Contains(s.numbers, f.get("port").number(0)) && im.policyOf(s, f) != p
	}) {
		p.directive.Manual("TLS applies to all ports of a service; split the Service" + closed)
		return false
	}
	settings, names := &pb.BackendTLS{Ca: p.settings.GetCa(), Name: p.settings.GetSni()}, p.settings.GetNames()
	if len(names) > 0 {
		settings.Sni, settings.Name = settings.GetName(), names[0]
	}
	if len(names) > 1 || im.valid(&pb.Service{Name: "check", Tls: settings}) != nil {
		p.spec.get("validation", "subjectAltNames").manual("a service verifies exactly one host name; set connection.tls of the backends by hand" + closed)
		return false
	}
	message.Tls = settings
	return true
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
