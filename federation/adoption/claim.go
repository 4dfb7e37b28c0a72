package adoption

import (
	"encoding/hex"
	"fmt"
	"slices"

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
	claims  []claim
}

func (s *space) id(alias uint32) [16]byte { return s.regions[alias-1].ID }

// alias returns 0 for a region that is not known.
func (s *space) alias(id string) uint32 {
	return uint32(1 + slices.IndexFunc(s.regions, func(g record.Region) bool { return hex.EncodeToString(g.ID[:]) == id }))
}

// claim is an adopted placement in the records of a region. Regions are aliases.
type claim struct {
	by, home, from uint32
	prefix         string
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
	s := &space{Space: in, FederatedNamespace: ns, rows: r}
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
		if known.Unmarshal(rec.Value, p) != nil || known.Unmarshal(rec.Value, stored) != nil || len(stored.GetFrom()) == 0 {
			continue
		}
		c := claim{by: by, home: s.alias(p.GetHome()), from: s.alias(hex.EncodeToString(stored.GetFrom())), prefix: rec.Key.Name[len(front):], stored: stored}
		c.arrived, err = s.arrived(r, &c)
		s.claims = append(s.claims, c)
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

// place returns the operation that makes a claim this region's placement. Its record is a Placement followed by a StoredAdoption, which versions
// without adoption skip as unknown fields.
func (s *space) place(c *claim, w record.Writer) (record.Op, error) {
	ns, home, from := s.FederatedNamespace, s.id(c.home), s.id(c.from)
	stored := proto.CloneOf(c.stored)
	stored.From = from[:]
	value, err := proto.Marshal(&pb.Placement{Namespace: ns.Namespace, Prefix: c.prefix, Home: hex.EncodeToString(home[:])})
	if err == nil && c.home == state.AliasSelf && c.by == 0 { // a new adoption, not the announcement of one
		stored.Steps, err = s.stepsTo(c)
	}
	if err == nil {
		value, err = proto.MarshalOptions{}.MarshalAppend(value, stored)
	}
	return record.Op{Type: record.OpPlace, Place: &record.Place{
		Tenant: s.Space.Tenant, Namespace: s.Space.Namespace, UID: ns.Tenant, Name: ns.Namespace, Prefix: c.prefix, Home: home, From: from, Value: value, Writer: w,
	}}, err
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

// each calls fn with the records that the placement of a prefix governs, without their values.
func (s *space) each(r state.Reader, prefix string, fn func(*record.Record)) error {
	for _, kind := range record.PlacedKinds() {
		if err := state.EachHead(r, s.records(kind, record.ScopePlaced, prefix), func(rec *record.Record) error {
			if s.Home(rec.Key.Name).Prefix == prefix {
				fn(rec)
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}
