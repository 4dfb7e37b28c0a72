package core

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// placedDocuments is placedOf for requests with several documents. write is nil for a check.
func placedDocuments(documents []*pb.Document, write **pb.WriteOptions) (placed, bool) {
	items, err := registry.ItemsOf(documents)
	if err != nil || len(items) == 0 {
		return placed{}, false // the handler says what is wrong
	}
	first := items[0].Ref
	return placed{
		tenant: &first.Tenant, namespace: &first.Namespace, kind: first.Kind, verb: access.VerbPut,
		name: first.Name, items: items, write: write, staged: true,
	}, true
}

// setItemsTenant gives the items of a forwarded request the name that their tenant has here. Another
// region may only send records that have a home.
func setItemsTenant(items []registry.Item, tenant string) error {
	for _, x := range items {
		if !hasHome(x.Kind) {
			return fault.New(fault.Unsupported, "a %s cannot be forwarded", x.Kind.Name())
		}
		there, _ := placeIn(x.Resource())
		*there = tenant
	}
	return nil
}

// HomeOfItem returns the region that writes an item, by the placements in the store of this node.
func (f *Forwards) HomeOfItem(x registry.Item) (federation.Home, error) {
	here := federation.Home{Name: f.cfg.RegionName, Here: true, Known: true}
	if f.cfg.Homes == nil || !hasHome(x.Kind) {
		return here, nil
	}
	tenant, namespace, ok := f.cfg.Views.View().NamespaceIDs(x.Tenant, x.Namespace)
	if !ok {
		return here, nil
	}
	home, err := f.cfg.Homes.FreshHome(tenant, namespace, x.Name)
	if home.Here {
		here.State = home.State
		home = here
	}
	return home, err
}

// homeOfItems returns the one region that writes all items of a transaction.
func (f *Forwards) homeOfItems(items []registry.Item) (federation.Home, error) {
	home, err := f.HomeOfItem(items[0])
	if err != nil {
		return home, err
	}
	for _, x := range items[1:] {
		other, err := f.HomeOfItem(x)
		switch {
		case err != nil:
			return home, err
		case other.Region != home.Region:
			return home, fault.New(fault.Invalid, "all records in a transaction must have the same home: %s belongs to region %q, but %s belongs to region %q",
				items[0].Ref, home.Name, x.Ref, other.Name).WithHint("split it into separate transactions")
		case !home.Here && x.Tenant != items[0].Tenant:
			return home, fault.New(fault.Invalid, "a transaction that is forwarded to region %q must have a single tenant, not both %q and %q",
				home.Name, items[0].Tenant, x.Tenant).WithHint("split it into separate transactions")
		}
	}
	return home, nil
}

// CheckAtHome has another region validate items of one tenant whose home it is.
func (f *Forwards) CheckAtHome(ctx context.Context, c Call, home federation.Home, items []registry.Item, atOnce bool) ([]*pb.DocumentCheck, error) {
	req := &pb.CheckResourcesRequest{AtOnce: atOnce}
	for _, x := range items {
		req.Documents = append(req.Documents, x.Document())
	}
	p := &placed{tenant: &items[0].Tenant, namespace: &items[0].Namespace, name: items[0].Name, items: items}
	switch {
	case c.Forwarded() && home.State != 0:
		return nil, errMoving(p)
	case c.Forwarded():
		return nil, notHome(p, home, placementsDiffer)
	case !home.Known:
		return nil, notHome(p, home, "that region is not a peer of this region")
	case c.stays(ctx):
		return nil, notHome(p, home, "send the write to that region, or allow forwarding")
	}
	resp, err := f.hand(ctx, &c, p, home, pb.ResourceService_CheckResources_FullMethodName, req)
	if err != nil {
		return nil, err
	}
	results := resp.(*pb.CheckResourcesResponse).GetResults()
	if len(results) != len(items) {
		return nil, fault.New(fault.Internal, "region %q validated only %d of %d documents", home.Name, len(results), len(items))
	}
	return results, nil
}
