package native

import (
	"context"
	"encoding/hex"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

func (f federationService) LinkTenant(ctx context.Context, req *pb.LinkTenantRequest) (*pb.LinkTenantResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbAdmin, Kind: access.KindTenant, Tenant: req.GetTenant(), Name: req.GetTenant()})
	if err != nil {
		return nil, err
	}
	p, resp := f.api.newPreview(), &pb.LinkTenantResponse{}
	link, err := p.link(ctx, req, func() (bool, error) { return f.api.askLeader(ctx, c, req, resp) })
	if err != nil || link == nil {
		return resp, err
	}
	link.Writer = f.api.core.Writes.Of(ctx, c.Caller, nil).Writer
	if err := f.api.withLinkAccess(ctx, link, req.GetAccess(), func() error {
		return fed.LinkTenant(ctx, link.RegionID, link.Remote, link.Tenant, link.Writer)
	}); err != nil {
		return nil, err
	}
	return &pb.LinkTenantResponse{Warnings: p.GetWarnings()}, nil
}

// link resolves the names in a request. It returns nil if askLeader has passed the call on.
func (p *preview) link(ctx context.Context, req *pb.LinkTenantRequest, askLeader func() (bool, error)) (*record.Link, error) {
	if err := p.api.checkLinkAccess(ctx, req); err != nil {
		return nil, err
	}
	fed := p.api.cfg.Federation
	region, err := p.regionNamed(ctx, "region", req.GetRegion())
	if err != nil {
		return nil, err
	}
	tenant, _, err := p.placeOf(ctx, "", req.GetTenant(), "")
	if err != nil {
		return nil, err
	}
	remote, resolved := peering.ParseID(req.GetRemote())
	if !resolved && p.api.cfg.Views.View().Policy().Lowers(tenant.ID, hex.EncodeToString(region[:]), req.GetAccess()) {
		// A peer that is unreachable or compromised must not be able to prevent this.
		if remote, resolved, err = fed.Linked(region, tenant.ID); err != nil {
			return nil, err
		}
	}
	switch {
	case req.GetRemote() == "" && !req.GetRemove():
		return nil, fault.Field("remote", "is missing; specify a tenant of region %q", req.GetRegion())
	case req.GetRemote() == "":
		if remote, err = linked(fed, region, req.GetRegion(), tenant); err != nil {
			return nil, err
		}
	case !resolved:
		// The name is known to the peer alone, and the link to it is on the node that leads.
		if asked, err := askLeader(); asked || err != nil {
			return nil, err
		}
		if remote, err = remoteTenant(ctx, fed, region, req); err != nil {
			return nil, err
		}
	}
	link, former := &record.Link{RegionID: region, Remote: remote, Tenant: tenant.ID}, tenant.ID
	if req.GetRemove() {
		link.Tenant = 0
	}
	if admin, ok := p.admin(); ok {
		former, err = admin.LinkedTo(region, remote)
	}
	if err == nil && link.Tenant != 0 && former != link.Tenant && p.api.cfg.Adopter != nil {
		err = p.api.cfg.Adopter.CheckLinking(region, tenant.ID, tenant.Name)
	}
	if err != nil || former == 0 || former == link.Tenant {
		return link, err
	}
	if err := p.api.checkLeaving(ctx, region, former); err != nil {
		return nil, err
	}
	return link, p.shown(region, former)
}

// linked finds the tenant of a region that is shown under one of this region.
func linked(fed Federation, region [16]byte, name string, t federation.Tenant) ([16]byte, error) {
	remote, found, err := fed.Linked(region, t.ID)
	if err == nil && !found {
		err = fault.New(fault.NotFound, "no tenant of region %q is linked to tenant %q", name, t.Name)
	}
	return remote, err
}

// remoteTenant asks a region for the uid of its tenant.
func remoteTenant(ctx context.Context, fed Federation, region [16]byte, req *pb.LinkTenantRequest) ([16]byte, error) {
	list, err := fed.Tenants(ctx, region, req.GetRemote())
	if err != nil {
		return [16]byte{}, err
	}
	var names []string
	for _, t := range list.GetTenants() {
		if uid, ok := peering.ParseID(t.GetUid()); ok && t.GetName() == req.GetRemote() {
			return uid, nil
		}
		names = append(names, t.GetName())
	}
	e := fault.New(fault.NotFound, "region %q has no tenant %q", req.GetRegion(), req.GetRemote()).WithHint("run `supercluster tenant ls` in region %[1]q to list its tenants", req.GetRegion())
	if len(names) > 0 {
		e = e.WithHint("linked tenants: %s; run `supercluster tenant ls` in region %q to list all tenants", strings.Join(names, ", "), req.GetRegion())
	}
	e.Field = "remote"
	return [16]byte{}, e
}

func (f federationService) PutPlacement(ctx context.Context, req *pb.PutPlacementRequest) (*pb.PutPlacementResponse, error) {
	in := req.GetPlacement()
	ref := registry.RefTo(record.KindPlacement, in.GetTenant(), in.GetNamespace(), in.GetPrefix())
	warnings := f.api.placementWarnings(ctx, ref, registry.ResourceOf(ref.Kind, in))
	_, answer, err := resourceService{api: f.api}.put(ctx, ref, &pb.Resource{Value: &pb.Resource_Placement{Placement: in}}, registry.Condition{}, nil, req.GetForce())
	if err != nil {
		return nil, err
	}
	made := answer.GetPlacement()
	all, err := f.api.cfg.Federation.Placements(func(id uint32) string {
		name, _ := f.api.cfg.Views.View().TenantName(id)
		return name
	})
	if err != nil {
		return nil, err
	}
	for _, p := range all { // with its epoch
		if p.GetTenant() == ref.Tenant && p.GetNamespace() == ref.Namespace && p.GetPrefix() == made.GetPrefix() {
			made = p
		}
	}
	warnings = append(warnings, f.api.warningsOf(ctx, f.api.cfg.Views.View(), registry.ResourceOf(ref.Kind, made))...)
	return &pb.PutPlacementResponse{Placement: made, Warnings: warnings}, nil
}

func (f federationService) DeletePlacement(ctx context.Context, req *pb.DeletePlacementRequest) (*pb.DeletePlacementResponse, error) {
	ref := registry.RefTo(record.KindPlacement, req.GetTenant(), req.GetNamespace(), req.GetPrefix())
	warnings := f.api.placementWarnings(ctx, ref, nil)
	_, err := resourceService{api: f.api}.delete(ctx, ref, 0, nil, req.GetForce())
	return &pb.DeletePlacementResponse{Warnings: warnings}, err
}

// notFederated says how a namespace becomes federated, where that is what a placement lacks.
func notFederated(err error, ref registry.Ref) error {
	e, ok := fault.As(err)
	if !ok || ref.Kind != record.KindPlacement || e.Kind != fault.NotFound || e.Hint != "" {
		return err
	}
	return e.WithHint("`supercluster placement ls` lists the placements; `supercluster namespace federate %s --home REGION` federates the namespace", ref.Namespace)
}

func (f federationService) ListPlacements(ctx context.Context, req *pb.ListPlacementsRequest) (*pb.ListPlacementsResponse, error) {
	_, fed, err := f.begin(ctx, access.Request{Verb: access.VerbList, Kind: access.KindPlacement, Tenant: req.GetTenant(), Match: access.MatchAny})
	if err != nil {
		return nil, err
	}
	v := f.api.cfg.Views.View()
	if req.GetTenant() != "" {
		if _, err := v.Resolve("", req.GetTenant(), ""); err != nil {
			return nil, err
		}
	}
	names := map[uint32]string{}
	for t := range v.Tenants() {
		names[t.GetId()] = t.GetName()
	}
	all, err := fed.Placements(func(id uint32) string { return names[id] })
	if err != nil {
		return nil, err
	}
	resp, visible := &pb.ListPlacementsResponse{}, visibleTo(ctx, access.VerbList, access.KindPlacement)
	for _, p := range all {
		if (req.GetTenant() == "" || p.GetTenant() == req.GetTenant()) && visible.one(p.GetTenant(), p.GetNamespace(), p.GetPrefix()) {
			resp.Placements = append(resp.Placements, p)
		}
	}
	if f.api.cfg.Adopter != nil {
		resp.Changes, err = f.api.cfg.Adopter.HomeChanges(names, resp.GetPlacements())
	}
	return resp, err
}

// namespaceID is a namespace by its number in this region and its name.
type namespaceID struct {
	id   uint32
	name string
}

// placeOf finds a tenant and a namespace by their names, which may be empty for the default ones.
func (f federationService) placeOf(ctx context.Context, message, tenant, namespace string) (federation.Tenant, namespaceID, error) {
	type place struct {
		tenant    federation.Tenant
		namespace namespaceID
	}
	p, err := core.Find(ctx, f.api.core.Reads, func(v *registry.View) (place, error) {
		k, err := v.Resolve(message, tenant, namespace)
		if err != nil {
			return place{}, err
		}
		stored, _ := v.Tenant(k.Tenant)
		uid, ok := peering.ParseID(stored.GetUid())
		if !ok {
			return place{}, fault.New(fault.Unsupported, "tenant %q has no global ID that other regions can refer to", k.Tenant)
		}
		_, id, _ := v.NamespaceIDs(k.Tenant, k.Namespace)
		return place{federation.Tenant{ID: stored.GetId(), UID: uid, Name: k.Tenant}, namespaceID{id, k.Namespace}}, nil
	})
	return p.tenant, p.namespace, err
}

// regionNamed finds a region by its name or id. One that joined a moment ago is waited for.
func (f federationService) regionNamed(ctx context.Context, field, name string) ([16]byte, error) {
	region, err := f.api.cfg.Federation.RegionID(name)
	if fault.Is(err, fault.NotFound) && f.api.core.Reads.CatchUp(ctx) == nil {
		if known, ok := f.api.cfg.Views.View().HomeNamed(name); ok && known.Region != nil {
			f.settleRegion(ctx, known.Region.GetId(), true)
			region, err = f.api.cfg.Federation.RegionID(name)
		}
	}
	if e, ok := fault.As(err); ok && e.Field == "" {
		named := *e
		named.Field = field
		err = &named
	}
	return region, err
}

// settleRegion waits, within bounds, until this node knows a region, or does not any more: whoever changed that through
// this node finds it so.
func (f federationService) settleRegion(ctx context.Context, id string, known bool) {
	region, ok := peering.ParseID(id)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, core.SettleTimeout)
	defer cancel()
	_ = f.api.cfg.Federation.AwaitRegion(ctx, region, known) // it is so all the same: only this node does not show it yet
}

func idText(id [16]byte) string { return hex.EncodeToString(id[:]) }
