package adoption

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Space is a namespace of this region, by the numbers in its keys.
type Space struct{ Tenant, Namespace uint32 }

// space is a federated namespace as one snapshot has it.
type space struct {
	Space
	*record.FederatedNamespace
	rows    state.Reader
	regions []record.Region
	// placed has the placement records of all regions, and claims those that are adoptions.
	placed map[placedBy]*claim
	claims []claim
	// tracked are the prefixes that have taken part in a move or a takeover in any region. unknown are the
	// records of those for which this region has no placement.
	tracked map[string]bool
	unknown []*claim
}

type placedBy struct {
	region uint32
	prefix string
}

// id returns zero for the alias 0.
func (s *space) id(alias uint32) (id [16]byte) {
	if alias > 0 {
		id = s.regions[alias-1].ID
	}
	return id
}

// alias returns 0 for a region that is not known.
func (s *space) alias(id string) uint32 {
	return uint32(1 + slices.IndexFunc(s.regions, func(g record.Region) bool { return hex.EncodeToString(g.ID[:]) == id }))
}

// claim is a placement in the records of a region. Regions are aliases.
type claim struct {
	by, home, from uint32
	prefix, tenant string
	revision       uint64 // of the record
	stored         *pb.StoredAdoption
	// arrived: the region has announced that its channels have all records, and this region has imported that far.
	arrived bool
}

// noteExported records the position at which a channel of this region has all adopted records.
// Session reads compare it with what a later restore or adoption has kept.
func (c *claim) noteExported(channel uint32, incarnation, revision uint64) {
	if steps := c.stored.GetSteps(); c.home == state.AliasSelf && len(steps) > 0 && steps[len(steps)-1].GetAdopted() != nil {
		steps[len(steps)-1].Adopted[local.AdopterChannel|channel] = &pb.AdoptedPosition{Incarnation: incarnation, Revision: revision}
	}
}

// find returns the claim that a region makes for a home and a prefix, or nil.
func (s *space) find(by, home uint32, prefix string) *claim {
	if at := slices.IndexFunc(s.claims, func(c claim) bool { return c.by == by && c.home == home && c.prefix == prefix }); at >= 0 {
		return &s.claims[at]
	}
	return nil
}

// readSpace returns nil for a namespace that is not federated.
func readSpace(r state.Reader, in Space) (*space, error) {
	ns, found, err := state.ReadFederated(r, in.Tenant, in.Namespace)
	if err != nil || !found {
		return nil, err
	}
	s := &space{Space: in, FederatedNamespace: ns, rows: r, placed: map[placedBy]*claim{}, tracked: map[string]bool{}}
	if s.regions, err = state.Regions(r); err != nil {
		return nil, err
	}
	err = s.readClaims(r, state.AliasSelf, ns.Tenant)
	for alias := uint32(state.AliasSelf + 1); err == nil && int(alias) <= len(s.regions); alias++ {
		var links []state.TenantLink
		links, err = state.Links(r, alias)
		if at := slices.IndexFunc(links, func(l state.TenantLink) bool { return l.Tenant == in.Tenant }); at >= 0 && !s.regions[alias-1].Removed {
			err = s.readClaims(r, alias, links[at].Remote)
		}
	}
	return s, err
}

func (s *space) readClaims(r state.Reader, by uint32, tenant [16]byte) error {
	front := fmt.Sprintf("%x/%s/", tenant, s.FederatedNamespace.Namespace)
	all, err := state.ReadRange(r, record.Range{Kind: record.KindPlacement, Scope: by, From: front, To: record.PrefixEnd(front), Limit: record.MaxPlacements}, 0)
	known := proto.UnmarshalOptions{DiscardUnknown: true}
	for i := 0; err == nil && i < len(all.Records); i++ {
		rec, p, stored := &all.Records[i], &pb.Placement{}, &pb.StoredAdoption{}
		if known.Unmarshal(rec.Value, p) != nil || known.Unmarshal(rec.Value, stored) != nil {
			continue
		}
		c := claim{by: by, home: s.alias(p.GetHome()), from: s.aliasOf(stored.GetFrom()), prefix: rec.Key.Name[len(front):], stored: stored}
		c.tenant, c.revision, s.placed[placedBy{by, c.prefix}] = p.GetTenant(), rec.ModifyRevision, &c
		if len(stored.GetFrom()) > 0 {
			c.arrived, err = s.arrived(r, &c)
			s.claims = append(s.claims, c)
		}
		if stored.GetMove() != nil {
			if s.tracked[c.prefix] = true; s.Home(c.prefix).Prefix != c.prefix {
				s.unknown = append(s.unknown, &c)
			}
		}
	}
	return err
}

// arrived needs a channel of each class of placed records, so that a region which gets none does not give up its copies for nothing.
func (s *space) arrived(r state.Reader, c *claim) (bool, error) {
	if c.by == state.AliasSelf {
		return c.stored.GetIncarnation() > 0, nil
	}
	return state.ImportedThrough(r, c.by, c.stored.GetIncarnation(), c.stored.GetSequences())
}

// place returns the operation that makes a claim this region's placement.
func (s *space) place(c *claim, w record.Writer) (_ record.Op, err error) {
	next, p := *c, record.Placement{Home: c.home, From: c.from}
	next.stored = proto.CloneOf(c.stored)
	if from := s.id(c.from); c.from != 0 {
		next.stored.From = from[:]
	}
	if c.home == state.AliasSelf && c.by == 0 { // a new adoption, not the announcement of one
		if next.stored.Steps, err = s.stepsTo(c); err != nil {
			return record.Op{}, err
		}
	}
	m, handedOver, err := s.stateAfter(&next)
	if err != nil {
		return record.Op{}, err
	}
	if next.stored.Move = m; handedOver {
		p.State = record.PlacementHandedOver
	}
	return s.store(c.prefix, p, next.stored, w)
}

// settled reports whether no backfill or remap is under way.
func (s *space) settled(r state.Reader) (done bool, err error) {
	done = true
	for alias := uint32(state.AliasSelf); err == nil && int(alias) <= len(s.regions); alias++ {
		err = state.EachFeedState(r, alias, func(_ uint32, f *record.FeedState) error {
			done = done && !f.Backfilling
			return nil
		})
	}
	return done, err
}

func (in Space) records(kind record.Kind, scope uint32, prefix string) record.Range {
	return record.Range{Shard: record.ShardData, Tenant: in.Tenant, Namespace: in.Namespace, Kind: kind, Scope: scope, From: prefix, To: record.PrefixEnd(prefix)}
}

// covers reports whether the placement of a prefix governs a name, or would if it existed.
func (s *space) covers(prefix, name string) bool {
	return strings.HasPrefix(name, prefix) && len(s.Home(name).Prefix) <= len(prefix)
}

// each calls fn with the records that the placement of a prefix governs, without their values.
func (s *space) each(r state.Reader, prefix string, fn func(*record.Record)) error {
	for _, kind := range record.PlacedKinds() {
		if err := state.EachHead(r, s.records(kind, record.ScopePlaced, prefix), func(rec *record.Record) error {
			if s.covers(prefix, rec.Key.Name) {
				fn(rec)
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}
