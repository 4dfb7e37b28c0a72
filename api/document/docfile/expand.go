package docfile

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// Expand replaces each route that has `to` with its long form. A service document with the name of such a route supplies the
// settings of its service. The documents must be distinct.
func Expand(all []Entry) ([]Entry, error) {
	short := map[registry.Ref]bool{}
	for _, x := range all {
		if registry.IsShortRoute(x.Message) {
			short[ServiceOfRoute(x.Item().Ref)] = true
		}
	}
	if len(short) == 0 {
		return all, nil
	}
	settings, instances := map[registry.Ref]Entry{}, map[registry.Ref]Entry{}
	for _, x := range slices.Backward(all) {
		if service, ok := x.Service(); ok && x.Kind == record.KindService {
			settings[service] = x
		} else if ok {
			instances[service] = x
		}
	}
	var long []Entry
	var problems []string
	for _, x := range all {
		route, _ := x.Message.(*pb.Route)
		if !registry.IsShortRoute(route) {
			if x.Kind != record.KindService || !short[x.Item().Ref] {
				long = append(long, x)
			}
			continue
		}
		ref := ServiceOfRoute(x.Item().Ref)
		e, err := registry.ExpandRoute(route)
		if other, ok := instances[ref]; ok {
			err = fault.Field("to", "creates the service %q, but %s:%d has the %s %s",
				x.Name, other.File, other.Line, other.Kind.Name(), other.Name).
				WithHint("rename the route, or replace `to` with `service: %s` and instances", x.Name)
		}
		service, ok := settings[ref]
		if err == nil && ok {
			err = service.accompany(e)
		} else if err == nil {
			service = x.Generate(record.KindService, e.Service, "to")
		}
		if err != nil {
			problems = append(problems, x.Problem(errtext.Of(err)))
			continue
		}
		long = append(long, service)
		for i, instance := range e.Instances {
			long = append(long, x.Generate(record.KindInstance, instance, fmt.Sprintf("to[%d]", i)))
		}
		x.Message, x.Warnings = e.Route, slices.Concat(x.Warnings, e.Warnings)
		long = append(long, x)
	}
	if len(problems) > 0 {
		return nil, fault.List(fault.Invalid, problems)
	}
	return long, nil
}

// accompany adds what `to` implies to a service document. The service then belongs to the route, like a generated one, so it
// cannot replace a stored service that was not created for the route.
func (x *Entry) accompany(e registry.Expansion) error {
	s, implied := proto.CloneOf(x.Message.(*pb.Service)), e.Service
	if s.GetTls() != nil && implied.GetTls() == nil {
		return fault.Field("to", "has backends without TLS, but the service at %s:%d has `tls`", x.File, x.Line).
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
	x.Message, x.Origin, x.accompanies = s, x.Kind.Name()+" "+x.Name, true
	return nil
}

// generatedFrom returns the origin of a document that is not in the files.
func (x *Entry) generatedFrom() string {
	if x.accompanies {
		return ""
	}
	return x.Origin
}

// Generate returns a document for which a field of a route stands.
func (x *Entry) Generate(kind record.Kind, m proto.Message, field string) Entry {
	return Entry{
		Kind: kind, Name: registry.KindOf(kind).Document.Name(m), Message: m, File: x.File, Line: x.Line,
		Origin: "route " + x.Name + ": " + field,
	}
}

// Service returns the service that a document defines, or of which it is an instance.
func (x *Entry) Service() (registry.Ref, bool) {
	switch m := x.Message.(type) {
	case *pb.Service:
		return x.Item().Ref, true
	case *pb.Instance:
		return registry.RefTo(record.KindService, m.GetTenant(), m.GetNamespace(), m.GetService()), true
	}
	return registry.Ref{}, false
}

// ServiceOfRoute returns the service that the `to` of a route creates.
func ServiceOfRoute(route registry.Ref) registry.Ref {
	route.Kind = record.KindService
	return route
}
