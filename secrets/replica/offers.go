package replica

import (
	"encoding/hex"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

// offer is what one peer sends for a name.
type offer struct {
	replicas
	origin origin
	alias  uint32
	homes  homes
	// named is set if the secret exists in the peer and names this region.
	named bool
	// settled is false while records of the peer may be missing only temporarily.
	settled bool
	// incarnation is the newest incarnation of the peer that this region has imported.
	incarnation uint64
}

func (o *offer) homeID() string { return hex.EncodeToString(o.origin.home[:]) }

// maxRegions is the number of regions that a secret can name.
const maxRegions = 32

// regions returns the IDs of the regions that the offer names.
func (o *offer) regions() (all []string) {
	for _, entry := range o.metadata.GetRecipients() {
		if len(entry.GetRegion()) == len(o.origin.home) && len(all) < maxRegions {
			all = append(all, hex.EncodeToString(entry.GetRegion()))
		}
	}
	return all
}

// offers are the records of all regions for a name. Peers are in the order in which they joined.
type offers struct {
	// named are the offers that name this region, and claims those of adopted secrets, except home.
	named, claims []*offer
	// home is nil unless the home of the copy is a peer.
	home *offer
	// own is the metadata record of this region, or nil.
	own *pb.StoredSecretReplica
	// followed is read only if the secret is claimed.
	followed takeovers
}

// claimed reports whether there are claims or competing offers.
func (all offers) claimed() bool { return len(all.claims) > 0 || len(all.named) > 1 }

func (r *Runner) readOffers(rows state.Reader, id secretID, namespace, homeID string) (all offers, err error) {
	regions, err := state.Regions(rows)
	if err != nil {
		return all, err
	}
	for i, region := range regions {
		o := &offer{alias: uint32(i + 1), origin: origin{home: region.ID, namespace: namespace, name: id.name}}
		if region.Removed {
			continue
		}
		if o.replicas, err = readReplicas(rows, id, o.alias); err != nil {
			return all, err
		}
		if o.alias == record.ScopeRegion {
			all.own = o.metadata
			continue
		}
		if o.named = entryOf(o.metadata, r.cfg.Self) != nil; o.named {
			all.named = append(all.named, o)
		}
		if o.homes = announced(o.metadata, o.homeID()); o.homeID() == homeID {
			all.home = o
		} else if len(o.homes) > 1 && !givenUp(o.metadata) {
			all.claims = append(all.claims, o)
		} else if !o.named {
			continue
		}
		if err := o.readProgress(rows, id); err != nil {
			return all, err
		}
	}
	if all.claimed() {
		all.followed, err = readTakeovers(rows, id)
		all.followed = r.withVoted(r.permitted(all.followed, all.claims, id.tenant), all.claims, id.tenant)
	}
	return all, err
}

func (o *offer) readProgress(rows state.Reader, id secretID) (err error) {
	if o.origin.tenant, _, err = state.LinkedTenant(rows, o.alias, id.tenant); err != nil {
		return err
	}
	fill, err := state.FillOf(rows, o.origin.home)
	if err != nil {
		return err
	}
	return state.EachFeedState(rows, o.alias, func(_ uint32, s *record.FeedState) error {
		o.settled, o.incarnation = !fill.InProgress, max(o.incarnation, s.Position.Incarnation)
		return nil
	})
}
