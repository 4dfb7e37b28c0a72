package resource

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// expand replaces each route that has `to` with its long form. A service document with the name of such a route supplies the
// settings of its service. The documents must be distinct.
func expand(all []applied) ([]applied, error) {
	short := map[registry.Ref]bool{}
	for _, x := range all {
		if registry.IsShortRoute(x.message) {
			short[serviceOfRoute(x.item().Ref)] = true
		}
	}
	if len(short) == 0 {
		return all, nil
	}
	settings, instances := map[registry.Ref]applied{}, map[registry.Ref]applied{}
	for _, x := range slices.Backward(all) {
		if service, ok := x.service(); ok && x.kind == record.KindService {
			settings[service] = x
		} else if ok {
			instances[service] = x
		}
	}
	var long []applied
	var problems []string
	for _, x := range all {
		route, _ := x.message.(*pb.Route)
		if !registry.IsShortRoute(route) {
			if x.kind != record.KindService || !short[x.item().Ref] {
				long = append(long, x)
			}
			continue
		}
		ref := serviceOfRoute(x.item().Ref)
		e, err := registry.ExpandRoute(route)
		if other, ok := instances[ref]; ok {
			err = fault.Field("to", "creates the service %q, but %s:%d has the %s %s",
				x.name, other.file, other.line, other.kind.Name(), other.name).
				WithHint("rename the route, or replace `to` with `service: %s` and instances", x.name)
		}
		service, ok := settings[ref]
		if err == nil && ok {
			err = service.accompany(e)
		} else if err == nil {
			service = x.generate(record.KindService, e.Service, "to")
		}
		if err != nil {
			problems = append(problems, x.problem(errtext.Of(err)))
			continue
		}
		long = append(long, service)
		for i, instance := range e.Instances {
			long = append(long, x.generate(record.KindInstance, instance, fmt.Sprintf("to[%d]", i)))
		}
		x.message, x.warnings = e.Route, slices.Concat(x.warnings, e.Warnings)
		x.ownWarnings = x.warnings
		long = append(long, x)
	}
	if len(problems) > 0 {
		return nil, fault.List(fault.Invalid, problems)
	}
	return long, nil
}

// accompany adds what `to` implies to a service document. The service then belongs to the route, like a generated one, so it
// cannot replace a stored service that was not created for the route.
func (x *applied) accompany(e registry.Expansion) error {
	s, implied := proto.CloneOf(x.message.(*pb.Service)), e.Service
	if s.GetTls() != nil && implied.GetTls() == nil {
		return fault.Field("to", "has backends without TLS, but the service at %s:%d has `tls`", x.file, x.line).
			WithHint("start each entry with https://, or remove `tls`")
	}
	if own := s.GetTls(); own != nil {
		for _, instance := range e.Instances {
			for _, check := range instance.GetChecks() {
				check.Tls = &pb.BackendTLS{Ca: own.GetCa(), Name: own.GetName(), Sni: own.GetSni(), InsecureSkipVerify: own.GetInsecureSkipVerify()}
			}
		}
		host := implied.GetTls().GetName()
		if _, err := netip.ParseAddr(host); err != nil && own.GetInsecureSkipVerify() {
			own.Sni = cmp.Or(own.GetSni(), host)
		}
		if own.GetName() != "" || own.GetInsecureSkipVerify() { // the backends are not verified against their own hosts
			implied = &pb.Service{Metadata: map[string]string{registry.RouteMark: implied.GetName()}}
		}
	}
	proto.Merge(s, implied)
	x.message, x.origin, x.accompanies = s, x.kind.Name()+" "+x.name, true
	return nil
}

// generatedFrom returns the origin of a document that is not in the files.
func (x *applied) generatedFrom() string {
	if x.accompanies {
		return ""
	}
	return x.origin
}

// generate returns a document for which a field of a route stands.
func (x *applied) generate(kind record.Kind, m proto.Message, field string) applied {
	row := registry.KindOf(kind).Document
	return applied{
		kind: kind, document: row, name: row.Name(m), message: m, file: x.file, line: x.line,
		origin: "route " + x.name + ": " + field,
	}
}

// service returns the service that a document defines, or of which it is an instance.
func (x *applied) service() (registry.Ref, bool) {
	switch m := x.message.(type) {
	case *pb.Service:
		return x.item().Ref, true
	case *pb.Instance:
		return registry.RefTo(record.KindService, m.GetTenant(), m.GetNamespace(), m.GetService()), true
	}
	return registry.Ref{}, false
}

func serviceOfRoute(route registry.Ref) registry.Ref {
	route.Kind = record.KindService
	return route
}

// generatedField matches the fields of a generated instance with which an error can start.
var generatedField = regexp.MustCompile(`^(?:address|port|(checks)[^ ]*): `)

// describe prefixes a text with the position and title of a document. A generated one is named by its origin.
func describe(file string, line int, title, origin, text string) string {
	if origin != "" {
		title = origin
		if m := generatedField.FindStringSubmatch(text); m != nil {
			text = text[len(m[0]):]
			if m[1] != "" {
				text = "check: " + text
			}
		}
	}
	return fmt.Sprintf("%s:%d: %s: %s", file, line, title, text)
}
