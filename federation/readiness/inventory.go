package readiness

import (
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// maxNames limits the names in one category.
const maxNames = 100

// inventory finds what depends on one region in a view.
type inventory struct {
	view *registry.View
	// covers selects the tenants, by ID. 0 stands for what belongs to the whole region.
	covers func(tenant uint32) bool
	// mayName selects the items that are named as well as counted.
	mayName   func(registry.Ref) bool
	federated func(tenant, namespace uint32) bool
}

func (i inventory) add(loss *pb.RegionLoss, kind record.Kind, in registry.NamespaceKey, name string) {
	loss.Count++
	if len(loss.Names) < maxNames && i.mayName(registry.Ref{NamespaceKey: in, Kind: kind, Name: name}) {
		parts := slices.DeleteFunc([]string{in.Tenant, in.Namespace, name}, func(part string) bool { return part == "" })
		loss.Names = append(loss.Names, strings.Join(parts, "/"))
	}
}

func (i inventory) namespaces() (all []registry.NamespaceKey) {
	for t := range i.view.Tenants() {
		if i.covers(t.GetId()) {
			for n := range i.view.Namespaces(t.GetName()) {
				all = append(all, registry.NamespaceOf(t.GetName(), n.GetName()))
			}
		}
	}
	return all
}

// own returns what exists only in this region.
func (i inventory) own(now time.Time) *pb.RegionReadiness {
	out := &pb.RegionReadiness{
		Namespaces: &pb.RegionLoss{}, Secrets: &pb.RegionLoss{}, Certificates: &pb.RegionLoss{},
		Tokens: i.tokens(now), Services: i.services(record.ScopeRegion),
	}
	for _, in := range i.namespaces() {
		if tenant, namespace, _ := i.view.NamespaceIDs(in.Tenant, in.Namespace); !i.federated(tenant, namespace) {
			i.add(out.Namespaces, record.KindNamespace, registry.NamespaceKey{Tenant: in.Tenant}, in.Namespace)
		}
		for s := range i.view.Secrets(in) {
			if !secretHasCopy(s.Message) {
				i.add(out.Secrets, record.KindSecret, in, s.Message.GetName())
			}
		}
		for _, c := range i.view.ProxyRecords(in, []record.Kind{record.KindCertificate}) {
			if !certificateHasCopy(c.Message.(*pb.TLSCertificate)) {
				i.add(out.Certificates, c.Kind, in, c.Name)
			}
		}
	}
	return out
}

func (i inventory) tokens(now time.Time) *pb.RegionLoss {
	loss := &pb.RegionLoss{}
	for t := range i.view.Policy().AllTokens() {
		tenant, exists := access.AllTenants, true
		if t.GetTenantId() != 0 {
			tenant, exists = i.view.TenantName(t.GetTenantId())
		}
		if exists && i.covers(t.GetTenantId()) && !t.IsLogin() && !t.Expired(now) && !tokenWorksElsewhere(t) {
			i.add(loss, record.KindToken, registry.NamespaceKey{Tenant: tenant}, t.GetName())
		}
	}
	slices.Sort(loss.Names)
	return loss
}

func (i inventory) services(alias uint32) *pb.RegionLoss {
	loss := &pb.RegionLoss{}
	for _, in := range i.namespaces() {
		for s := range i.view.KnownServices(in.Tenant, in.Namespace) {
			if presenceOf(i.view, s).needs(alias) {
				i.add(loss, record.KindService, in, s.Key.Name)
			}
		}
	}
	return loss
}

func (i inventory) homes(placements []*pb.Placement, region string) *pb.RegionLoss {
	loss := &pb.RegionLoss{}
	for _, p := range placements {
		if p.GetHome() == region {
			i.add(loss, record.KindPlacement, registry.NamespaceOf(p.GetTenant(), p.GetNamespace()), p.GetPrefix())
		}
	}
	return loss
}
