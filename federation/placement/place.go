package placement

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Table reads placements, and reads and changes tenant links.
type Table struct {
	here  *local.Region
	peers *peering.Registry
}

// New returns the Table of this region.
func New(here *local.Region, peers *peering.Registry) *Table {
	return &Table{here: here, peers: peers}
}

// Tenant is a tenant of this region: its number in the store, its id in all regions, and its name.
type Tenant struct {
	ID   uint32
	UID  [16]byte
	Name string
}

func (tb *Table) placements(r state.Reader, tenant string, s *record.FederatedNamespace) (all []*pb.Placement, err error) {
	regions, err := state.Regions(r)
	if err != nil {
		return nil, err
	}
	for _, p := range s.Placements {
		home := "unknown"
		if n := int(p.Home); n >= 1 && n <= len(regions) {
			home = tb.peers.Name(regions[n-1].ID)
		}
		all = append(all, &pb.Placement{Tenant: tenant, Namespace: s.Namespace, Prefix: p.Prefix, Home: home, Epoch: p.Epoch})
	}
	return all, nil
}

// Placements lists all placements; tenantOf returns the name of a tenant.
func (tb *Table) Placements(tenantOf func(uint32) string) (all []*pb.Placement, err error) {
	err = tb.here.Read(func(r state.Reader) error {
		return state.EachFederated(r, func(tenant, _ uint32, s *record.FederatedNamespace) error {
			some, err := tb.placements(r, tenantOf(tenant), s)
			all = append(all, some...)
			return err
		})
	})
	return all, err
}

// LinkTenant shows the records of a remote tenant of a region under a tenant of this one. Tenant 0 removes the link.
func (tb *Table) LinkTenant(ctx context.Context, region, remote [16]byte, tenant uint32, w record.Writer) error {
	_, err := tb.here.Propose(ctx, record.Op{Type: record.OpLink, Link: &record.Link{RegionID: region, Remote: remote, Tenant: tenant, Writer: w}})
	return err
}

// Linked returns the tenant of a region that is linked to one of this region; false if none is.
func (tb *Table) Linked(region [16]byte, tenant uint32) (remote [16]byte, found bool, err error) {
	err = tb.here.Read(func(r state.Reader) error {
		alias, _, known, err := state.FindRegion(r, region)
		if err != nil || !known {
			return err
		}
		links, err := state.Links(r, alias)
		for _, l := range links {
			if l.Tenant == tenant {
				remote, found = l.Remote, true
			}
		}
		return err
	})
	return remote, found, err
}
