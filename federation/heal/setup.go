package heal

import (
	"context"
	"encoding/hex"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
)

// publishSetup keeps the peers, tenant links, tenant names and revocations in this region's document. The peers
// store the document, so a region that has lost these settings can take them back.
func (f *Healer) publishSetup(ctx context.Context) error {
	var setup *pb.RegionSetup
	var at record.Positions
	var own peering.OwnPart // it can follow the system revision with a delay
	if f.OwnPart != nil {
		own = f.OwnPart()
	}
	err := f.here.Read(func(r state.Reader) (err error) {
		if at, err = state.PositionsOf(r); err == nil && (at.System != f.published || !own.Equal(f.publishedOwn)) {
			setup, err = readSetup(r)
		}
		return err
	})
	if err == nil && setup != nil {
		_, err = f.peers.ChangeSelf(ctx, record.Writer{Actor: "federation"}, func(doc *pb.Region) error {
			setup.RevokedTokens, setup.ForgottenRevocations = doc.GetSetup().GetRevokedTokens(), doc.GetSetup().GetForgottenRevocations()
			before := doc.GetSetup().GetSignedPeers()
			doc.Setup = setup
			return f.signPeers(setup, own, before)
		})
	}
	done := true
	if err == nil && setup != nil {
		done, err = f.publishRevocations(ctx)
	}
	if err == nil && done {
		f.published, f.publishedOwn = at.System, own
	}
	return err
}

// readSetup returns nil if this region has never had a peer.
func readSetup(r state.Reader) (*pb.RegionSetup, error) {
	regions, err := state.Regions(r)
	if err != nil || len(regions) < 2 {
		return nil, err
	}
	tenants, err := readTenants(r)
	if err != nil {
		return nil, err
	}
	setup := &pb.RegionSetup{Tenants: map[string]string{}}
	for alias := state.AliasSelf + 1; int(alias) <= len(regions); alias++ {
		p, err := peering.ReadSetup(r, regions[alias-1])
		if err != nil {
			return nil, err
		}
		links, err := state.Links(r, alias)
		if err != nil {
			return nil, err
		}
		p.Links, p.AcceptsAccess = map[string]string{}, map[string]bool{}
		for _, l := range links {
			if t := tenants[l.Tenant]; t != nil {
				p.Links[hex.EncodeToString(l.Remote[:])], setup.Tenants[t.GetUid()] = t.GetUid(), t.GetName()
				if err := readAccess(r, regions[0].ID, t, p); err != nil {
					return nil, err
				}
			}
		}
		selector, err := state.ImportSelector(r, alias)
		if err != nil {
			return nil, err
		}
		if len(selector) > 0 {
			p.ImportSelector = record.AppendSelectorRow(nil, selector)
		}
		setup.Peers = append(setup.Peers, p)
	}
	if err := readVotes(r, setup); err != nil {
		return nil, err
	}
	return setup, state.EachFederated(r, func(tenant, _ uint32, ns *record.FederatedNamespace) error {
		setup.Tenants[hex.EncodeToString(ns.Tenant[:])] = tenants[tenant].GetName()
		return nil
	})
}

// readTenants returns the tenants by their number.
func readTenants(r state.Reader) (map[uint32]*pb.Tenant, error) {
	all := map[uint32]*pb.Tenant{}
	found, err := state.ReadRange(r, record.Range{Shard: record.ShardSystem, Kind: record.KindTenant}, 0)
	for i := range found.Records {
		if rec, t := &found.Records[i], new(pb.Tenant); proto.Unmarshal(rec.Value, t) == nil {
			t.Id, t.Name = uint32(rec.Attributes.Flags), rec.Key.Name
			all[t.GetId()] = t
		}
	}
	return all, err
}
