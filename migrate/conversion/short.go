package conversion

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// serviceDocuments are the documents that define a service or refer to it.
type serviceDocuments struct {
	definition          *Document
	instances, policies []*Document
	// routes have it as their `service`. references counts these and all other uses of its name.
	routes     []*Document
	references int
}

// inConsul reports whether an instance has a name in Consul's DNS. Its routes keep naming the service, which `import consul` can fill.
func inConsul(d *Document) bool {
	return strings.HasSuffix(strings.TrimSuffix(d.Message.(*pb.Instance).GetAddress(), "."), ".consul")
}

// shortened returns the documents with `to` in one route of each service for whose instances it can stand.
func shortened(documents []*Document, kept []string) []*Document {
	services := map[string]*serviceDocuments{}
	service := func(name string) *serviceDocuments {
		if services[name] == nil {
			services[name] = &serviceDocuments{}
		}
		return services[name]
	}
	for _, name := range kept {
		service(name).references++
	}
	hashes := false
	for _, d := range documents {
		switch m := d.Message.(type) {
		case *pb.Service:
			service(m.GetName()).definition = d
			continue
		case *pb.Instance:
			service(m.GetService()).instances = append(service(m.GetService()).instances, d)
			continue
		case *pb.Route:
			if name := m.GetService(); name != "" {
				service(name).routes = append(service(name).routes, d)
			}
		case interface{ GetTarget() *pb.Target }:
			if t := m.GetTarget(); t.GetKind() == pb.TargetKind_TARGET_KIND_SERVICE {
				service(t.GetName()).policies = append(service(t.GetName()).policies, d)
			}
		}
		resilience, _ := d.Message.(*pb.Resilience)
		hashes = hashes || resilience.GetBalance().GetHash() != nil
		eachService(d.Message.ProtoReflect(), func(name string) { service(name).references++ })
	}
	replaced := map[*Document][]*Document{}
	for _, s := range services {
		// The shortest name is usually that of the route for the whole site.
		slices.SortStableFunc(s.routes, func(a, b *Document) int { return len(nameOf(a)) - len(nameOf(b)) })
		// `to` creates a service with the route's name. It cannot take over one that an earlier import has written.
		i := slices.IndexFunc(s.routes, func(d *Document) bool { return services[nameOf(d)] == nil })
		if i >= 0 && s.references == len(s.routes) && !slices.ContainsFunc(s.instances, inConsul) {
			s.shorten(s.routes[i], hashes, replaced)
		}
	}
	var all []*Document
	for _, d := range documents {
		if others, ok := replaced[d]; ok {
			all = append(all, others...)
		} else {
			all = append(all, d)
		}
	}
	return all
}

func nameOf(d *Document) string {
	m := d.Message.ProtoReflect()
	return m.Get(m.Descriptor().Fields().ByName("name")).String()
}

// eachService visits the names of the services that a message refers to.
func eachService(m protoreflect.Message, visit func(string)) {
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		one := func(v protoreflect.Value) {
			if field.Message() != nil {
				eachService(v.Message(), visit)
			} else if strings.Contains(string(field.Name()), "service") {
				visit(v.String())
			}
		}
		switch {
		case field.IsList():
			for i := range v.List().Len() {
				one(v.List().Get(i))
			}
		case !field.IsMap():
			one(v)
		}
		return true
	})
}

// shorten records the replacements for a route and the documents of its service.
// With keepIDs, the instances must keep their IDs, on which a hash may depend.
func (s *serviceDocuments) shorten(d *Document, keepIDs bool, replaced map[*Document][]*Document) {
	route, _ := d.Message.(*pb.Route)
	definition := &pb.Service{}
	if s.definition != nil {
		proto.Merge(definition, s.definition.Message)
	}
	short := proto.CloneOf(route)
	short.Service = ""
	var instances []*pb.Instance
	for _, d := range s.instances {
		instance, _ := proto.Clone(d.Message).(*pb.Instance)
		if keepIDs && instance.GetId() != "" {
			return
		}
		instances, short.To = append(instances, instance), append(short.To, backendOf(instance, definition.GetTls() != nil))
		if checks := instance.GetChecks(); len(checks) > 0 {
			short.Check = checks[0].GetPath()
		}
	}
	implied := expansion(short, definition, instances)
	if implied == nil {
		return
	}
	for _, other := range s.routes {
		renamed, _ := proto.Clone(other.Message).(*pb.Route)
		renamed.Service = route.GetName()
		replaced[other] = []*Document{{renamed, other.From, other.Comment}}
	}
	own := &Document{short, slices.Clone(d.From), d.Comment}
	replaced[d] = []*Document{own}
	for _, gone := range s.instances {
		replaced[gone], own.From = nil, append(own.From, gone.From...)
	}
	if s.definition != nil {
		definition.Name, replaced[s.definition] = route.GetName(), nil
		if definition.GetProtocol() == pb.Protocol_PROTOCOL_HTTP {
			definition.Protocol = pb.Protocol_PROTOCOL_UNSPECIFIED
		}
		implied.Metadata = nil
		if proto.Equal(definition, implied) {
			own.From = append(own.From, s.definition.From...)
		} else {
			replaced[d] = append(replaced[d], &Document{definition, s.definition.From, s.definition.Comment})
		}
	}
	for _, p := range s.policies {
		target := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: route.GetName()}
		replaced[p] = []*Document{{Targeted(p.Message, nameOf(p), target), p.From, p.Comment}}
	}
}

func backendOf(instance *pb.Instance, tls bool) string {
	address := instance.GetAddress()
	if instance.GetPort() != 0 {
		address = net.JoinHostPort(address, strconv.Itoa(int(instance.GetPort())))
	}
	if tls {
		return "https://" + address
	}
	return address
}

// expansion returns the service that a short route implies, or nil unless the route and the settings of a service stand for
// that service and these instances, apart from their names. It changes the instances.
func expansion(short *pb.Route, service *pb.Service, instances []*pb.Instance) *pb.Service {
	x, err := registry.ExpandRoute(proto.CloneOf(short))
	if err != nil || len(x.Warnings) > 0 || len(instances) > 256 || !proto.Equal(x.Route.GetRewrite(), short.GetRewrite()) {
		return nil
	}
	// `to` would supply another default name, and pass the settings on to the checks.
	if tls := service.GetTls(); tls != nil && (tls.GetName() == "" || short.GetCheck() != "") {
		return nil
	}
	if !slices.EqualFunc(instances, x.Instances, func(long, made *pb.Instance) bool {
		long.Service, long.Id, made.Metadata = made.GetService(), made.GetId(), nil
		return proto.Equal(long, made)
	}) {
		return nil
	}
	return x.Service
}
