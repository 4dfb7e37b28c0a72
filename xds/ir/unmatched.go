package ir

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/merging"
)

// Unmatched returns the transform for responses that belong to no route, such as 404: the response
// headers, CORS, error pages and script of the policies for a tenant, a namespace and a gateway. It is nil if these
// have none.
func Unmatched(v *registry.View, in registry.NamespaceKey, gateway ...registry.TargetKey) *pb.Transform {
	t := merged[*pb.Transform](&Mesh{}, v, record.KindTransform, append(general(in), gateway...))
	headers := t.GetResponse().GetHeaders()
	if proto.Size(headers) == 0 && len(t.GetCors().GetOrigins()) == 0 && t.GetLua() == "" && len(t.GetErrorPages()) == 0 {
		return nil
	}
	return &pb.Transform{Response: &pb.MessageChange{Headers: headers}, Cors: t.GetCors(), Lua: t.GetLua(), ErrorPages: t.GetErrorPages()}
}

// unmatchedBy returns Unmatched for a gateway. Without scripts, only the gateway's own script runs.
func unmatchedBy(v *registry.View, in registry.NamespaceKey, gateway registry.TargetKey, scripts bool) *pb.Transform {
	t := Unmatched(v, in, gateway)
	if t != nil && !scripts {
		t.Lua = merged[*pb.Transform](&Mesh{}, v, record.KindTransform, []registry.TargetKey{gateway}).GetLua()
	}
	return t
}

// responseOnly returns a result of Unmatched without its script.
func responseOnly(t *pb.Transform) *pb.Transform {
	if t == nil {
		return nil
	}
	return &pb.Transform{Response: t.GetResponse(), Cors: t.GetCors()}
}

// unmatched updates Unmatched for the namespaces that a change affects. A namespace with such a
// transform has the host `*`, also without a route for it.
func (s *step) unmatched(c registry.Changes) {
	m := s.mesh
	for _, name := range s.namespacesWithPolicies(c) {
		now := Unmatched(s.view, registry.NamespaceOf(m.tenant, name))
		if now == nil && m.namespaces[name] == nil {
			continue
		}
		ns := m.namespaceOf(name)
		if merging.SameMessage(ns.unmatched, now) {
			continue
		}
		ns.unmatched = now
		for _, host := range append(slices.Sorted(maps.Keys(ns.hosts)), "*") {
			s.changeOf(name).hosts[host] = true
		}
	}
}

// namespacesWithPolicies returns the namespaces whose own or tenant's policies may have changed.
func (s *step) namespacesWithPolicies(c registry.Changes) []string {
	var names []string
	all := c.All || c.Tenancy
	for t := range c.Targets {
		if t.Tenant == s.mesh.tenant && t.Name == "" {
			names = append(names, t.Namespace)
			all = all || t.Kind == pb.TargetKind_TARGET_KIND_TENANT
		}
	}
	if all {
		names = slices.AppendSeq(names, maps.Keys(s.mesh.namespaces))
		for ns := range s.view.Namespaces(s.mesh.tenant) {
			names = append(names, ns.GetName())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
