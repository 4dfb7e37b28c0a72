package standalone

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
)

// hazard is a valid document with which a protection or a host is lost. It has no position, since edits move documents.
type hazard struct {
	registry.Ref
	cause string
}

// hazards has the text for each.
type hazards map[hazard]string

func (h hazards) add(d docfile.Document, cause, text string) {
	h[hazard{d.Ref, cause}] = d.Describe(text)
}

func (h hazards) warnings() []string { return bounded(slices.Sorted(maps.Values(h))) }

// since returns an error for the hazards that an earlier version did not have.
func (h hazards) since(earlier hazards) error {
	added := maps.Clone(h)
	maps.DeleteFunc(added, func(k hazard, _ string) bool { return earlier[k] != "" })
	if len(added) == 0 {
		return nil
	}
	return fault.List(fault.Invalid, added.warnings())
}

// protects reports whether a document is a policy that rejects requests or withholds data.
func protects(x registry.Item) bool {
	if t, ok := x.Message.(*pb.Transform); ok {
		return len(withheld(t)) > 0
	}
	return ir.IsGuard(x.Kind)
}

// withheld lists the ways in which a transform protects.
func withheld(t *pb.Transform) (all []string) {
	if t.GetMaxBodySize() > 0 {
		all = append(all, "max_body_size")
	}
	for _, name := range t.GetRequest().GetHeaders().GetRemove() {
		all = append(all, "the removal of the header "+strings.ToLower(name))
	}
	for _, body := range []*pb.BodyChange{t.GetRequest().GetBody(), t.GetResponse().GetBody()} {
		for _, name := range body.GetDrop() {
			all = append(all, "the removal of the field "+name)
		}
		if len(body.GetPick()) > 0 {
			all = append(all, "body.pick")
		}
	}
	return all
}

func targetOf(d docfile.Document) registry.TargetKey {
	return registry.TargetOf(d.Message.(registry.TrafficPolicy))
}

// entrance is a route, or a listener that forwards connections.
type entrance struct {
	registry.NamespaceKey
	// title is its kind and name.
	title string
	// route is nil for a listener.
	route *pb.Route
	hosts []string
	// targets are those whose policies apply to it.
	targets []registry.TargetKey
}

func serviceTarget(in registry.NamespaceKey, namespace, name string) registry.TargetKey {
	return registry.NamespaceOf(in.Tenant, cmp.Or(namespace, in.Namespace)).Target(pb.TargetKind_TARGET_KIND_SERVICE, name)
}

func servicesOf(in registry.NamespaceKey, service string, backends []*pb.Backend) (all []registry.TargetKey) {
	if service != "" {
		all = append(all, serviceTarget(in, "", service))
	}
	for _, b := range backends {
		if b.GetService() != "" {
			all = append(all, serviceTarget(in, b.GetNamespace(), b.GetService()))
		}
	}
	return all
}

// entrances lists the routes of some hosts, or all routes and forwarding listeners if hosts is nil.
func (c *configuration) entrances(hosts []string) (all []entrance) {
	add := func(e entrance, gateway registry.GatewayKey, targets []registry.TargetKey) {
		for _, t := range targets {
			targets = append(targets, t.Target(pb.TargetKind_TARGET_KIND_NAMESPACE, ""))
		}
		e.targets = append(targets, gateway.Target(pb.TargetKind_TARGET_KIND_GATEWAY, gateway.Name), registry.ForTenant(e.Tenant))
		all = append(all, e)
	}
	for _, in := range c.namespaces {
		addRoute := func(m *pb.Route) {
			add(entrance{NamespaceKey: in, title: fmt.Sprintf("route %q", m.GetName()), route: m, hosts: m.GetHosts()},
				registry.GatewayKey{NamespaceKey: c.namespaces[0], Name: c.Gateway},
				append(servicesOf(in, m.GetService(), m.GetBackends()), in.Target(pb.TargetKind_TARGET_KIND_ROUTE, m.GetName())))
		}
		if hosts != nil {
			for m := range c.view.RoutesOnHosts(in, hosts) {
				addRoute(m)
			}
			continue
		}
		for r := range c.view.Routes(in.Tenant, in.Namespace) {
			addRoute(r.Route)
		}
		for g := range c.view.Gateways(in.Tenant, in.Namespace) {
			for _, l := range g.Message.GetListeners() {
				for _, f := range l.GetForward() {
					e := entrance{NamespaceKey: in, title: fmt.Sprintf("listener %q", l.GetName()), hosts: f.GetHosts()}
					if len(e.hosts) == 0 {
						e.hosts = []string{"*"}
					}
					add(e, registry.GatewayKey{NamespaceKey: in, Name: g.Message.GetName()}, servicesOf(in, f.GetService(), f.GetBackends()))
				}
			}
		}
	}
	return all
}

func byTarget(all []entrance) map[registry.TargetKey][]entrance {
	index := map[registry.TargetKey][]entrance{}
	for _, e := range all {
		for _, t := range e.targets {
			index[t] = append(index[t], e)
		}
	}
	return index
}

// findHazards examines the documents of a valid configuration.
func (c *configuration) findHazards(docs []docfile.Document) {
	c.hazards = hazards{}
	exists, listeners := map[registry.Ref]bool{}, map[string]bool{}
	for _, d := range docs {
		exists[d.Ref] = true
		if protects(d.Item) {
			c.guards = append(c.guards, d)
		}
		for _, l := range d.Resource().GetGateway().GetListeners() {
			listeners[l.GetName()] = true
		}
	}
	for _, d := range docs {
		c.checkRepeated(d.Versions)
	}
	if len(c.guards) == 0 {
		return
	}
	used := byTarget(c.entrances(nil))
	for _, d := range c.guards {
		t := targetOf(d)
		kind := policy.TargetKindName(t.Kind)
		found := t.Name == "" || exists[registry.RefTo(record.KindNamed(kind), t.Tenant, t.Namespace, t.Name)]
		if t.Kind == pb.TargetKind_TARGET_KIND_SERVICE {
			// A route to a service without instances is still protected, so the last instance can be removed.
			_, known := c.view.Service(t.Service(t.Name))
			found = known || len(used[t]) > 0
			if known && len(used[t]) == 0 {
				c.checkBypassed(d, used)
			}
		}
		if r, ok := c.view.Route(t.Tenant, t.Namespace, t.Name); ok && t.Kind == pb.TargetKind_TARGET_KIND_ROUTE && c.Gateway != "" {
			for _, name := range r.Route.GetListeners() {
				if !listeners[name] { // other routes take its requests
					c.hazards.add(d, "listener "+name,
						fmt.Sprintf("route %q names the listener %q, which no gateway has: correct its `listeners`", t.Name, name))
				}
			}
		}
		if !found {
			c.hazards.add(d, t.String(),
				fmt.Sprintf("there is no %s %q, so the policy protects nothing: correct its target, or remove the policy", kind, t.Name))
		}
	}
}

// checkBypassed finds a route that reaches the backends of a policy's unused service under another name, as with `to`.
func (c *configuration) checkBypassed(d docfile.Document, used map[registry.TargetKey][]entrance) {
	addresses := func(t registry.TargetKey) (all []string) {
		if s, ok := c.view.Service(t.Service(t.Name)); ok && t.Kind == pb.TargetKind_TARGET_KIND_SERVICE {
			for _, in := range s.Instances {
				all = append(all, fmt.Sprint(in.Instance.GetAddress(), ":", in.Instance.GetPort()))
			}
		}
		return all
	}
	t := targetOf(d)
	own := addresses(t)
	for other, entrances := range used {
		if !slices.ContainsFunc(addresses(other), func(a string) bool { return slices.Contains(own, a) }) {
			continue
		}
		for _, e := range entrances {
			applies := func(g docfile.Document) bool { return g.Kind == d.Kind && slices.Contains(e.targets, targetOf(g)) }
			if !slices.ContainsFunc(c.guards, applies) {
				c.hazards.add(d, e.title, fmt.Sprintf("nothing leads to service %q, and %s reaches its backends without the policy: "+
					"correct its target, or remove the policy", t.Name, e.title))
			}
		}
	}
}

// judge returns an error for what a configuration takes away from the previous one, and adds warnings for the doubtful cases.
func (c *configuration) judge(previous *configuration) error {
	all, overlaps := c.exposed(previous, nil)
	c.Warnings = append(overlaps.warnings(), c.Warnings...)
	maps.Copy(all, c.hazards)
	return all.since(previous.hazards)
}

// samePath reports whether two versions of a route lead from the same listeners to the same services.
func samePath(a, b *pb.Route) bool {
	same := a.GetService() == b.GetService() && slices.Equal(a.GetListeners(), b.GetListeners())
	return same && slices.EqualFunc(a.GetBackends(), b.GetBackends(), func(x, y *pb.Backend) bool {
		return x.GetNamespace() == y.GetNamespace() && x.GetService() == y.GetService()
	})
}
