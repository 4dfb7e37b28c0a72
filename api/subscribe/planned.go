package subscribe

import (
	"slices"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// variant holds the options of a service target.
type variant struct {
	port, tag, zone string
	// labeled adds the tags and the metadata of each instance.
	labeled bool
	// origin is as in plan.Query.
	origin string
}

func (t *target) variant() variant {
	return variant{t.GetPort(), t.GetTag(), t.GetZone(), t.GetKind() == kindInstances, t.origin}
}

// absent stands for every port or tag that a service does not have. It is not valid as either.
const absent = "\x00"

// result is the entry of a service in the view with a revision. It is immutable.
type result struct {
	entry    *pb.TargetEntry
	revision uint64
}

// planned has the results for one service, and what they were computed from.
type planned struct {
	// key has no name for the list of the services of a namespace.
	key    registry.ServiceKey
	region string
	// members is guarded by the mutex of the plans.
	members map[*target]*planMember

	// planning guards the fields below. It is acquired before the mutex of the plans.
	planning    sync.Mutex
	service     *registry.ServiceView
	reach       *plan.Reach
	failover    registry.FailoverVersion
	tags, zones []string
	// results is indexed by canonical variant.
	results map[variant]*result
	// listed has the items of the last list, so that a change encodes only its own service.
	listed map[*registry.ServiceView][]byte
}

// planMember is a target that follows a service.
type planMember struct {
	target *target
	inbox  *inbox
	// last is the result that the target has, or nil while it joins. planned.planning guards it.
	last *result
}

// reset sets new inputs, and returns the results for the previous ones.
func (x *planned) reset(service *registry.ServiceView, reach *plan.Reach) (previous map[variant]*result) {
	previous, x.results = x.results, map[variant]*result{}
	x.service, x.reach, x.tags, x.zones = service, reach, nil, nil
	if service != nil {
		x.tags, x.zones = service.Tags(), service.Zones()
	}
	return previous
}

// canonical merges the variants that name something the service does not have. Callers choose these
// names freely, and each would otherwise have its own copy of the same result.
func (x *planned) canonical(o variant) variant {
	if x.service == nil {
		return variant{}
	}
	if _, exists := x.service.Protocol(o.port); !exists {
		return variant{port: absent}
	}
	if _, exists := slices.BinarySearch(x.tags, o.tag); !exists && o.tag != "" {
		return variant{port: o.port, tag: absent}
	}
	if _, exists := slices.BinarySearch(x.zones, o.zone); !exists {
		o.zone = ""
	}
	return o
}

// resultFor returns the result for a variant in v, which must contain x.service. It reuses an equal
// result from previous.
func (x *planned) resultFor(v *registry.View, o variant, previous map[variant]*result) *result {
	o = x.canonical(o)
	if r := x.results[o]; r != nil {
		return r
	}
	r := &result{entry: x.entryFor(v, o), revision: v.At().Data}
	if old := previous[o]; old != nil && old.entry.GetValue() == r.entry.GetValue() {
		r = old
	}
	x.results[o] = r
	return r
}

func (x *planned) entryFor(v *registry.View, o variant) *pb.TargetEntry {
	if x.isList() {
		return x.listEntry(v)
	}
	// A service or a port that does not exist has an empty plan.
	computed, _ := plan.For(v, x.reach, plan.Client{Region: x.region, Zone: o.zone}, plan.Query{Service: x.key, Port: o.port, Tag: o.tag, Origin: o.origin})
	return serviceEntry(x.key.Name, &computed, func(e *plan.Endpoint) *pb.Instance {
		if o.labeled {
			if i, ok := v.Instance(x.key.InstanceIn(e.Scope, e.Instance)); ok {
				return i.Instance
			}
		}
		return nil
	})
}
