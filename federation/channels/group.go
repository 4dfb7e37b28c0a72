package channels

import (
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Nobody can edit the channels of a group, and its tenants can have different members. Each tenant therefore has its own
// channels for placed records, which only its members may import.

var placingClasses = [...]record.Class{record.ClassConfig, record.ClassServices}

// MaxGroupTenants is the number of tenants for which a group has channels, beside those of the classes control and endpoints.
const MaxGroupTenants = (record.MaxChannels - 2) / len(placingClasses)

// FollowTenants gives a group the channels of its tenants, and keeps their audiences current. It does nothing in a region.
func (cs *Set) FollowTenants(ctx context.Context) error {
	if _, healing := cs.peers.HealingSince(); healing || cs.here.Identity.Group == nil {
		return nil
	}
	for _, share := range cs.peers.SharedTenants() {
		changes, err := cs.changesFor(share)
		if err != nil {
			return err
		}
		for _, doc := range changes {
			// A tenant beyond the limit must not stop the other duties. Its namespaces cannot move here.
			_, err := cs.here.Propose(ctx, record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: doc}})
			if err != nil && !fault.Is(err, fault.Exists) && !fault.Is(err, fault.TooLarge) {
				return err
			}
		}
	}
	return nil
}

// OffersTenant reports whether the channels of a group offer a tenant to all of its members.
func (cs *Set) OffersTenant(name string) bool {
	return slices.ContainsFunc(cs.peers.SharedTenants(), func(share *pb.SharedTenant) bool {
		if share.GetName() != name {
			return false
		}
		changes, err := cs.changesFor(share)
		return err == nil && len(changes) == 0
	})
}

// changesFor returns the channels of a tenant that are missing or outdated.
func (cs *Set) changesFor(share *pb.SharedTenant) (changes []record.Channel, err error) {
	uid, _ := peering.ParseID(share.GetUid())
	selector := record.Selector{{Tenant: uid}}
	err = cs.here.Read(func(r state.Reader) error {
		audience, err := cs.audienceOf(r, share)
		if err != nil {
			return err
		}
		docs, err := state.Channels(r)
		for _, class := range placingClasses {
			want := record.Channel{Name: share.GetName(), Class: class, Projection: record.ProjectionFull, Selector: selector, Audience: audience}
			if at := slices.IndexFunc(docs, func(c record.Channel) bool { return c.Class == class && c.Name == want.Name }); at >= 0 {
				if slices.Equal(docs[at].Selector, selector) && slices.Equal(sortIDs(docs[at].ConfiguredAudience()), audience) {
					continue
				}
				want.ID = docs[at].ID
			}
			changes = append(changes, want)
		}
		return err
	})
	return changes, err
}

// audienceOf returns the group and the members of a tenant, without those that it has unlinked.
func (cs *Set) audienceOf(r state.Reader, share *pb.SharedTenant) ([][16]byte, error) {
	audience := [][16]byte{cs.here.Identity.RegionID} // an empty one would admit every peer
	for member, remote := range share.GetMembers() {
		id, _ := peering.ParseID(member)
		uid, listed := peering.ParseID(remote)
		alias, _, found, err := state.FindRegion(r, id)
		if err != nil {
			return nil, err
		}
		if !found || !listed {
			continue
		}
		links, err := state.Links(r, alias)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(links, func(l state.TenantLink) bool { return l.Remote == uid }) {
			audience = append(audience, id)
		}
	}
	return sortIDs(audience), nil
}

func sortIDs(all [][16]byte) [][16]byte {
	slices.SortFunc(all, func(a, b [16]byte) int { return slices.Compare(a[:], b[:]) })
	return all
}
