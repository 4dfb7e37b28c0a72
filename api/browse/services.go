package browse

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// ServiceFilter selects the services of a ListServices request.
type ServiceFilter struct {
	// In is the namespace of the request, or the default namespace if it covers the whole tenant.
	In registry.NamespaceKey

	req      *pb.ListServicesRequest
	who      *access.Principal
	contains string
	names    []string // sorted
}

// NewServiceFilter validates and authorizes a request. A list of all namespaces requires that the
// caller may list the services of at least one namespace in a view.
func NewServiceFilter(c *core.Caller, v *registry.View, req *pb.ListServicesRequest) (*ServiceFilter, error) {
	f := &ServiceFilter{
		In: registry.NamespaceOf(req.GetTenant(), req.GetNamespace()), req: req, who: &c.Principal,
		contains: strings.ToLower(req.GetNameContains()), names: slices.Compact(slices.Sorted(slices.Values(req.GetNames()))),
	}
	if err := core.CheckAllNamespaces(req.GetAllNamespaces(), req.GetNamespace()); err != nil {
		return nil, err
	}
	if slices.Contains(req.GetHealth(), pb.ServiceHealth_SERVICE_HEALTH_UNSPECIFIED) {
		return nil, fault.Field("health", "must not contain SERVICE_HEALTH_UNSPECIFIED").WithHint("omit the field to list all services")
	}
	if allowed := f.namespaces(v); len(allowed) > 0 {
		return f, c.Decide(f.required(allowed[0]))
	}
	return f, c.Decide(f.required(f.In))
}

// required returns the permission without which a namespace is not listed at all.
func (f *ServiceFilter) required(in registry.NamespaceKey) access.Request {
	if f.req.GetAllowedOnly() {
		return listIn(in).ForAnyName()
	}
	return listIn(in)
}

func listIn(in registry.NamespaceKey) access.Request {
	return core.On(access.VerbList, access.KindService, in.Tenant, in.Namespace, "")
}

// Identity returns everything that distinguishes this list from others, for page tokens. It must stay the same
// across releases, so that a list can continue on another node during an upgrade.
func (f *ServiceFilter) Identity() []string {
	all := []string{"services", f.In.Tenant, f.In.Namespace, f.req.GetTag()}
	if f.contains == "" && len(f.names) == 0 && len(f.req.GetHealth()) == 0 && !f.req.GetAllNamespaces() {
		return all
	}
	all = append(all, f.contains, strings.Join(f.names, "/"), strconv.FormatBool(f.req.GetAllNamespaces()))
	for _, h := range f.req.GetHealth() {
		all = append(all, h.String())
	}
	return all
}

// Position returns the key by which the list is ordered.
func (f *ServiceFilter) Position(sv *registry.ServiceView) string {
	if f.req.GetAllNamespaces() {
		return sv.Key.Namespace + "\x00" + sv.Key.Name
	}
	return sv.Key.Name
}

// Counted yields the services that match every filter except health, by Position.
func (f *ServiceFilter) Counted(v *registry.View) iter.Seq[*registry.ServiceView] {
	return func(yield func(*registry.ServiceView) bool) {
		for _, in := range f.namespaces(v) {
			whole := !f.req.GetAllowedOnly() || f.who.Allows(listIn(in))
			for sv := range f.candidates(v, in) {
				if (whole || f.who.Allows(listIn(in).ForName(sv.Key.Name))) && f.named(sv) && !yield(sv) {
					return
				}
			}
		}
	}
}

// named reports whether the name of a service, or one of its Consul names, matches the filter.
func (f *ServiceFilter) named(sv *registry.ServiceView) bool {
	return strings.Contains(sv.Key.Name, f.contains) ||
		slices.ContainsFunc(ConsulNames(sv), func(name string) bool { return strings.Contains(strings.ToLower(name), f.contains) })
}

// maxConsulNames limits the spellings of one service that are reported and searched.
const maxConsulNames = 16

// ConsulNames returns the other names under which Consul clients have registered a service.
func ConsulNames(sv *registry.ServiceView) (names []string) {
	for _, in := range sv.Instances {
		name := in.Instance.GetConsul().GetName()
		if name != "" && name != sv.Key.Name && len(names) < maxConsulNames && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// Copies returns the other regions that have instances of some services, with their ages.
func Copies(v *core.Reading, services iter.Seq[*registry.ServiceView]) (copies []*pb.Source) {
	var seen []uint32
	for sv := range services {
		for _, in := range sv.Instances[sv.LocalCounts.Instances:] {
			if !slices.Contains(seen, in.Key.Scope) {
				seen, copies = append(seen, in.Key.Scope), append(copies, v.Source(in.Key.Scope, in.Instance.GetRegion(), 0, 0))
			}
		}
	}
	return copies
}

// HasHealth reports whether a service matches the health filter.
func (f *ServiceFilter) HasHealth(sv *registry.ServiceView) bool {
	return len(f.req.GetHealth()) == 0 || slices.Contains(f.req.GetHealth(), HealthOf(sv))
}

func (f *ServiceFilter) namespaces(v *registry.View) (all []registry.NamespaceKey) {
	if !f.req.GetAllNamespaces() {
		return []registry.NamespaceKey{f.In}
	}
	for ns := range v.Namespaces(f.In.Tenant) {
		if in := registry.NamespaceOf(f.In.Tenant, ns.GetName()); f.who.Allows(f.required(in)) {
			all = append(all, in)
		}
	}
	return all
}

// candidates yields the services of a namespace that match the names and the tag.
func (f *ServiceFilter) candidates(v *registry.View, in registry.NamespaceKey) iter.Seq[*registry.ServiceView] {
	tag := f.req.GetTag()
	switch {
	case len(f.names) > 0:
		return func(yield func(*registry.ServiceView) bool) {
			for _, name := range f.names {
				if sv, ok := v.KnownService(in.Service(name)); ok && (tag == "" || slices.Contains(sv.Tags(), tag)) && !yield(sv) {
					return
				}
			}
		}
	case tag != "":
		return v.ServicesTagged(in.Tenant, in.Namespace, tag)
	default:
		return v.KnownServices(in.Tenant, in.Namespace)
	}
}

// HealthOf summarizes the health of the instances of a service.
func HealthOf(sv *registry.ServiceView) pb.ServiceHealth {
	switch n := sv.Counts; n.Instances {
	case 0:
		return pb.ServiceHealth_SERVICE_HEALTH_EMPTY
	case n.Passing:
		return pb.ServiceHealth_SERVICE_HEALTH_PASSING
	case n.Critical:
		return pb.ServiceHealth_SERVICE_HEALTH_CRITICAL
	default:
		return pb.ServiceHealth_SERVICE_HEALTH_WARNING
	}
}

// Count counts services by health.
func Count(services iter.Seq[*registry.ServiceView]) *pb.ServiceCounts {
	n := &pb.ServiceCounts{}
	for sv := range services {
		n.Total++
		switch HealthOf(sv) {
		case pb.ServiceHealth_SERVICE_HEALTH_PASSING:
			n.Passing++
		case pb.ServiceHealth_SERVICE_HEALTH_WARNING:
			n.Warning++
		case pb.ServiceHealth_SERVICE_HEALTH_CRITICAL:
			n.Critical++
		default:
			n.Empty++
		}
	}
	return n
}
