package catalog

import (
	"net/http"
	"slices"

	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/consulname"
	"supercluster/registry/plan"
)

// restriction is why the callers of this region must not use an instance, whatever its health.
type restriction uint8

const (
	unrestricted restriction = iota
	drained                  // a drain has emptied its zone
	forbidden                // a residency rule excludes its region
)

// routing finds the restrictions in one view. nil has none. It is not safe for concurrent use.
type routing struct {
	view  *registry.View
	rules map[regionalService]rules
}

type regionalService struct {
	key   registry.ServiceKey
	scope uint32
}

type rules struct {
	allowed bool
	emptied []string
}

// routingOf returns nil if the view has neither a failover policy nor an emptied zone.
func routingOf(v *registry.View) *routing {
	if !registry.FailoverVersionOf(v).Any() && !slices.ContainsFunc(registry.DrainsOf(v), emptiesZone) {
		return nil
	}
	return &routing{view: v, rules: map[regionalService]rules{}}
}

func emptiesZone(d *pb.Drain) bool { return d.GetZone() != "" && d.GetPercent() == 100 }

// of returns the restriction of an instance. A proxy follows the service for which it accepts connections.
func (r *routing) of(in *registry.InstanceView) restriction {
	if r == nil || in.Key.Service.Name == consulname.NodeService || in.Key.Service.Name == serverService {
		return unrestricted
	}
	s := regionalService{in.Key.Service, in.Key.Scope}
	if target, ok := connectTarget(in.Instance); ok {
		s.key.Name = consulname.Service(target)
	}
	found, known := r.rules[s]
	if !known {
		found = rules{plan.FailoverOf(r.view, s.key, "").Allows(s.scope), emptiedZones(r.view, s)}
		r.rules[s] = found
	}
	switch {
	case !found.allowed:
		return forbidden
	case slices.Contains(found.emptied, in.Instance.GetZone()):
		return drained
	}
	return unrestricted
}

// emptiedZones returns the drained zones of a service in a region, unless no instance in its other zones is passing.
func emptiedZones(v *registry.View, s regionalService) []string {
	if !slices.ContainsFunc(registry.DrainsOf(v), emptiesZone) {
		return nil
	}
	_, zones := plan.Emptied(v, nil, s.key, s.scope)
	for _, in := range instancesOf(v, s.key) {
		serves := in.Health == pb.Health_HEALTH_PASSING && !in.Instance.GetDraining()
		if serves && in.Key.Scope == s.scope && !slices.Contains(zones, in.Instance.GetZone()) {
			return zones
		}
	}
	return nil
}

// omits reports whether an instance is left out of all responses. Those of this region get a check instead, because their
// agents would register them again.
func (r *routing) omits(in *registry.InstanceView) bool {
	return !in.Key.IsLocal() && r.of(in) == forbidden
}

const drainedCheck = "Zone drained"

// mark adds a critical check to those of a restricted instance.
func (r *routing) mark(checks []*wire.Check, in *registry.InstanceView, node string) []*wire.Check {
	switch r.of(in) {
	case drained:
		return append(checks, convert.RoutingCheck(in, node, "zone-drained", drainedCheck, "The zone of the instance is drained."))
	case forbidden:
		return append(checks, convert.RoutingCheck(in, node, "residency", "Residency", "A failover policy excludes this region."))
	default:
		return checks
	}
}

// undrain removes the checks that drains have added, and reports whether there were any.
func undrain(entries []wire.ServiceEntry) (found bool) {
	added := func(c *wire.Check) bool { return c.Type == wire.RoutingCheckType && c.Name == drainedCheck }
	for i := range entries {
		found = found || slices.ContainsFunc(entries[i].Checks, added)
		entries[i].Checks = slices.DeleteFunc(entries[i].Checks, added)
	}
	return found
}

// reroutedTopics reports the topics of the instances whose restrictions differ between two views.
func reroutedTopics(before, after *registry.View, c *registry.Changes, report func(topic)) {
	if registry.FailoverVersionOf(before) == registry.FailoverVersionOf(after) && !zonesDiffer(before, after, c) {
		return
	}
	was, now := routingOf(before), routingOf(after)
	for s := range after.AllServices() {
		for _, in := range s.Instances {
			if was.of(in) != now.of(in) {
				d := difference{place: place{ns: s.Key.In(), scope: in.Key.Scope}, report: report, registered: was.omits(in) != now.omits(in)}
				d.both(allCatalog, allHealth, "")
				d.instance(after, in, d.registered)
			}
		}
	}
}

// zonesDiffer reports whether a drain has started or stopped yielding to a service that has changed.
func zonesDiffer(before, after *registry.View, c *registry.Changes) bool {
	for _, d := range registry.DrainsOf(after) {
		region, ok := plan.DrainedRegion(after, d)
		if !ok || !emptiesZone(d) {
			continue
		}
		for key := range c.Services {
			if s := (regionalService{key, region.Alias}); !slices.Equal(emptiedZones(before, s), emptiedZones(after, s)) {
				return true
			}
		}
	}
	return false
}

// checkLost fails a read that would present the last known state of a lost region as current. Lists of names and nodes
// still work, so that clients can find the services that have no other region.
func (c *Catalog) checkLost(v *registry.View, t topic, region *registry.RegionView) error {
	reach := c.cfg.Reach()
	lost := reach.Of(region.ID).Lost
	switch t.kind {
	case serviceCatalog, serviceHealth, connectCatalog, connectHealth:
		lost = plan.Abandoned(v, reach, t.ns.Service(t.name), region)
	case nodeHealth, allHealth:
	default:
		return nil
	}
	if !lost {
		return nil
	}
	return endpoint.Errorf(http.StatusInternalServerError, "No path to datacenter %q: it is lost, so its health is unknown", region.Name)
}
