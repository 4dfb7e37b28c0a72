package placement

import (
	"encoding/hex"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Hidden is the number of records of one region that a change of homes hides. Records do not move when the home of their name changes: the new home begins
// without them, and those of the previous home are no longer shown.
type Hidden struct {
	// Region owns the records. Those of another region are hidden here; those of this region (Own) are hidden in the regions that show them.
	Region string
	Own    bool
	// Records is their number by kind.
	Records map[record.Kind]int
	// Protective is the part of Records that a region retains.
	Protective map[record.Kind]int
	// Peer is the region in which own records are hidden, if they are counted for each peer.
	Peer string
}

// Hides counts, by region, the records that would no longer be shown after a placement is added, or removed.
func (tb *Table) Hides(tenant, namespace uint32, p *pb.Placement, removed bool) (all []Hidden, err error) {
	var home [16]byte
	if !removed {
		if home, err = tb.peers.RegionID(p.GetHome()); err != nil {
			return nil, err
		}
	}
	err = tb.here.Read(func(r state.Reader) error {
		now, found, err := state.ReadFederated(r, tenant, namespace)
		if err != nil || !found {
			return err // records of a namespace that is not federated are shown in their own region only
		}
		regions, err := state.Regions(r)
		if err != nil {
			return err
		}
		h := hiding{counter: counter{r: r}, peers: tb.peers, self: tb.here.Identity.RegionID, regions: regions, now: now, next: placedAnew(now, regions, p.GetPrefix(), home, removed)}
		if h.elsewhere, err = tb.homesElsewhere(r, tenant, now.Namespace); err != nil {
			return err
		}
		err = eachPlaced(r, tenant, namespace, p.GetPrefix(), h.judge)
		all = slices.DeleteFunc(h.all, func(x Hidden) bool { return len(x.Records) == 0 })
		return err
	})
	return all, err
}

// placedAnew returns a namespace as it will be after a placement is changed or removed.
func placedAnew(now *record.FederatedNamespace, regions []record.Region, prefix string, home [16]byte, removed bool) *record.FederatedNamespace {
	next := &record.FederatedNamespace{}
	for _, p := range now.Placements {
		if p.Prefix != prefix {
			next.Placements = append(next.Placements, p)
		}
	}
	if removed {
		return next
	}
	alias := uint32(slices.IndexFunc(regions, func(g record.Region) bool { return g.ID == home }) + 1)
	at, _ := slices.BinarySearchFunc(next.Placements, prefix, func(p record.Placement, prefix string) int { return strings.Compare(p.Prefix, prefix) })
	next.Placements = slices.Insert(next.Placements, at, record.Placement{Prefix: prefix, Home: alias})
	return next
}

// hiding counts the records that a change hides.
type hiding struct {
	counter
	peers     *peering.Registry
	self      [16]byte
	regions   []record.Region
	now, next *record.FederatedNamespace
	elsewhere [][]homeSaid
	all       []Hidden
}

func (h *hiding) judge(rec *record.Record) error {
	before, after := h.now.Home(rec.Key.Name).Home, h.next.Home(rec.Key.Name).Home
	if n := int(before); before == after || n < 1 || n > len(h.regions) {
		return nil
	}
	home, own := h.regions[before-1], before == state.AliasSelf
	switch {
	case own && rec.Origin == (record.Origin{}):
		if !h.shownElsewhere(rec.Key.Name) {
			return nil
		}
	case own || rec.Origin.Home != home.ID || home.Removed:
		return nil // not shown now, or about to be removed anyway
	}
	name := h.peers.Name(home.ID)
	at := slices.IndexFunc(h.all, func(x Hidden) bool { return x.Region == name })
	if at < 0 {
		at, h.all = len(h.all), append(h.all, newHidden(name, own))
	}
	return h.add(&h.all[at], rec.Key)
}

// Shown counts the placed records of another region that are shown here under one tenant of this region, or under all with 0. They disappear when the exchange
// with that region ends. Instances do too, as everybody expects, so they are not counted.
func (tb *Table) Shown(region [16]byte, tenant uint32) (Hidden, error) {
	return tb.countShown(region, tenant, func(*record.FeedKey) bool { return true })
}

// eachPlaced calls fn with the placed records of a namespace whose names begin with a prefix, without their values.
func eachPlaced(r state.Reader, tenant, namespace uint32, prefix string, fn func(*record.Record) error) error {
	for _, kind := range record.PlacedKinds() {
		err := state.EachHead(r, record.Range{
			Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: kind, Scope: record.ScopePlaced,
			From: prefix, To: record.PrefixEnd(prefix),
		}, fn)
		if err != nil {
			return err
		}
	}
	return nil
}

// shownElsewhere reports whether another region has this one as the home of a name, and so shows its record.
func (h *hiding) shownElsewhere(name string) bool {
	return slices.ContainsFunc(h.elsewhere, func(said []homeSaid) bool { return homeIn(said, name) == h.self })
}

// homeIn returns the home of a name by the placements of another region; zero if it has none.
func homeIn(said []homeSaid, name string) (home [16]byte) {
	longest := -1
	for _, p := range said {
		if len(p.prefix) > longest && strings.HasPrefix(name, p.prefix) {
			home, longest = p.home, len(p.prefix)
		}
	}
	return home
}

// homeSaid is a placement of another region.
type homeSaid struct {
	prefix string
	home   [16]byte
}

// homesElsewhere returns the placements of a namespace that each peer has, as far as this region knows.
func (tb *Table) homesElsewhere(r state.Reader, tenant uint32, namespace string) (all [][]homeSaid, err error) {
	err = tb.eachPeersPlacements(r, tenant, namespace, func(_ [16]byte, theirs []record.Record) { all = append(all, saidOf(theirs)) })
	return all, err
}

func saidOf(records []record.Record) (all []homeSaid) {
	for i := range records {
		p := &pb.Placement{}
		if proto.Unmarshal(records[i].Value, p) != nil {
			continue // written by a later version
		}
		if home, err := hex.DecodeString(p.GetHome()); err == nil && len(home) == 16 {
			all = append(all, homeSaid{p.GetPrefix(), [16]byte(home)})
		}
	}
	return all
}
