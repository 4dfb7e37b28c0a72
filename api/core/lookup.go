package core

import (
	"context"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// Question is what lookups ask.
type Question interface {
	GetRead() *pb.ReadOptions
	GetTenant() string
	GetNamespace() string
	GetService() string
	GetPort() string
	GetTag() string
	GetZone() string
	GetRegion() string
	GetAllRegions() bool
}

// Planned is a plan and what it was made of.
type Planned struct {
	*Reading
	Header  *pb.ReadHeader
	Service *registry.ServiceView
	Plan    plan.Plan
	// Bounded fails when the plan shows a copy that is older than was asked for.
	Bounded func() error
}

// Plan makes the plan that answers a question; xDS and DNS follow the same.
func (r *Reads) Plan(ctx context.Context, q Question) (*Planned, error) {
	v, header, err := r.View(ctx, q.GetRead())
	if err != nil {
		return nil, err
	}
	if r.cfg.Observed != nil {
		if observed := r.cfg.Observed.View(); observed.At() == v.At() { // the header describes that state
			v.View = observed
		}
	}
	return r.planIn(ctx, v, header, r.Reach(), q)
}

// PlanPast is Plan for a recorded state. The result has no header, and the ages of its records are unknown.
func (r *Reads) PlanPast(ctx context.Context, v *registry.View, reach *plan.Reach, q Question) (*Planned, error) {
	return r.planIn(ctx, &Reading{View: v, reads: r}, nil, reach, q)
}

func (r *Reads) planIn(ctx context.Context, v *Reading, header *pb.ReadHeader, reach *plan.Reach, q Question) (*Planned, error) {
	sv, err := FindService(v.View, q.GetTenant(), q.GetNamespace(), "service", q.GetService())
	if err != nil {
		return nil, err
	}
	if err := regionsAsked(v.View, q); err != nil {
		return nil, err
	}
	origin, err := CallFrom(ctx).Visitor.Origin(v.View, sv.Key)
	if err != nil {
		return nil, err
	}
	p, ok := plan.For(v.View, reach, plan.Client{Region: r.cfg.RegionName, Zone: q.GetZone()}, plan.Query{
		Service: sv.Key, Port: q.GetPort(), Tag: q.GetTag(), Region: q.GetRegion(), AllRegions: q.GetAllRegions(), Origin: origin,
	})
	if !ok {
		e := fault.New(fault.NotFound, "service %q has no port %q", q.GetService(), q.GetPort()).
			WithHint("port names come from the service definition or from its instances")
		e.Field = "port"
		return nil, e
	}
	bounded := func() error { return v.Bounded(q.GetRead(), func(t Touched) { t.Service(sv) }) }
	return &Planned{Reading: v, Header: header, Service: sv, Plan: p, Bounded: bounded}, nil
}

// Origin returns the plan.Query.Origin of a client. c is nil for a client of this region. It fails if the
// endpoints of a service depend on a region that the client does not know, so that it keeps those that it has.
func (c *Visitor) Origin(v *registry.View, k registry.ServiceKey) (string, error) {
	if c == nil {
		return "", nil
	}
	if r, ok := v.RegionNamed(c.Region); ok {
		return r.Name, nil
	}
	if plan.FailoverOf(v, k, plan.UnknownOrigin).HasRules() {
		return "", failover.Refuse(c.Region, "the failover policy of service %q depends on the caller's region", k.Name)
	}
	return plan.UnknownOrigin, nil
}

// regionsAsked checks which regions a lookup is for.
func regionsAsked(v *registry.View, req Question) error {
	if req.GetRegion() != "" && req.GetAllRegions() {
		return fault.Field("all_regions", "cannot be combined with `region`").WithHint("set only one of the two fields")
	}
	_, err := FindRegion(v, req.GetRegion())
	return err
}

// FindRegion finds a region by what a request calls it; 0: it names none.
func FindRegion(v *registry.View, name string) (uint32, error) {
	if name == "" {
		return 0, nil
	}
	if r, ok := v.RegionNamed(name); ok {
		return r.Alias, nil
	}
	if err := v.CheckRegionName(name); err != nil {
		return 0, err
	}
	var known []string
	for region := range v.Regions() {
		if known = append(known, region.Name); len(known) == maxNamed {
			break
		}
	}
	err := fault.New(fault.NotFound, "region %q not found", name).WithHint("known regions: %s", strings.Join(known, ", "))
	err.Field = "region"
	return 0, err
}

// maxNamed bounds the regions that an error names.
const maxNamed = 16

// FindService finds a service or says how one comes to be. field is the request field that names it.
func FindService(v *registry.View, tenant, namespace, field, name string) (*registry.ServiceView, error) {
	if _, err := v.Resolve("", tenant, namespace); err != nil {
		return nil, err
	}
	sv, ok := v.Service(registry.ServiceOf(tenant, namespace, name))
	if !ok {
		e := fault.New(fault.NotFound, "service %q not found", name).
			WithHint("a service exists once it has an instance or a definition: supercluster service register %s --address ADDRESS --port PORT", name)
		e.Field = field
		return nil, e
	}
	return sv, nil
}

// FindKnown finds a service that exists here, or that another region sends a summary of.
func FindKnown(v *registry.View, tenant, namespace, name string) (*registry.ServiceView, error) {
	if sv, ok := v.KnownService(registry.ServiceOf(tenant, namespace, name)); ok {
		return sv, nil
	}
	return FindService(v, tenant, namespace, "name", name)
}

// Reach returns how this region reaches the others, or nil if nothing is known.
func (r *Reads) Reach() *plan.Reach {
	if r.cfg.Reach == nil {
		return nil
	}
	return r.cfg.Reach()
}
