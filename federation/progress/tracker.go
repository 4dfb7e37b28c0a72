package progress

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/federation/feed"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Tracker tells up to which revision of another region this one has everything, and how old that is.
type Tracker struct {
	here  *local.Region
	peers *peering.Registry
	Ages  *Ages
	// last caches the rows that Progress answers from.
	last lastPicture
	seen *seen
	// BackupRevision returns the data revision of the backup from which a healing region was restored,
	// or 0. It may be nil, and must be set before the Tracker is used.
	BackupRevision func(r state.Reader, row *record.Federation) uint64
	// published is the system revision that PublishMilestones has handled.
	published uint64
}

// New returns a Tracker that has no ages yet.
func New(here *local.Region, peers *peering.Registry) *Tracker {
	return &Tracker{here: here, peers: peers, Ages: NewAges(), seen: newSeen()}
}

// Run records the revisions of other regions for Seen, and fetches ages from the leader, until ctx ends.
func (t *Tracker) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return t.learn(ctx) })
	g.Go(func() error { return t.keepSeen(ctx) })
	return g.Wait()
}

// Watched is what a watch selects: records of a namespace whose names begin with a prefix, of one kind or, with 0, of all.
type Watched struct {
	Tenant    uint32
	Namespace uint32
	Kind      record.Kind
	Prefix    string
}

// Region is the replication progress of one other region, for the channels that bring what a watch selects.
type Region struct {
	Region [16]byte
	// Incarnation and Revision: everything that the region wrote up to here has arrived. Both are 0 while that is unknown.
	Incarnation, Revision uint64
	// Heard is when, by this node's clock, the data was last known to be equal to its source; zero if that is unknown.
	Heard    time.Time
	Channels []Channel
}

// Channel is the position that one channel has reached here.
type Channel struct {
	Class, Name           string
	Incarnation, Sequence uint64
}

// picture is an immutable snapshot of the progress of all regions.
type picture struct {
	made    time.Time
	homes   <-chan struct{} // closed when peers or placements have changed since
	at      record.Positions
	regions []regionProgress
}

// holds reports whether peers and placements are still those of the snapshot. After a change of placements a backfill follows, which older rows
// do not show.
func (s *picture) holds() bool {
	select {
	case <-s.homes:
		return false
	default:
		return true
	}
}

type regionProgress struct {
	id       [16]byte
	heard    time.Time
	tenants  []uint32 // tenants of this region that are linked to one of the other region
	channels []channelProgress
	// known are the classes with a channel here, including channels that this region may no longer have. unnamed reports a channel whose class is
	// unknown, because its first snapshot has not arrived yet.
	known   map[record.Class]bool
	unnamed bool
}

type channelProgress struct {
	class    record.Class
	name     string
	position record.FeedPosition
	revision uint64
	filling  bool // a backfill is under way: records that arrived earlier may appear later
}

// pictureFor is how long a snapshot is reused, so that many watches cause one read of the rows.
const pictureFor = 250 * time.Millisecond

// lastPicture holds the newest snapshot. Making it twice at the same time is harmless.
type lastPicture struct{ atomic.Pointer[picture] }

// Progress returns the progress of the regions whose records a watch can show, and the positions of this node's rows at which it was read. It is
// valid for a watch once that has delivered everything up to these positions.
func (t *Tracker) Progress(w Watched) ([]Region, record.Positions, error) {
	for {
		s, err := t.lately()
		if err != nil {
			return nil, record.Positions{}, err
		}
		shown, homes := t.peers.Federated(w.Tenant, w.Namespace), t.peers.Homes(w.Tenant, w.Namespace, w.Prefix)
		switch {
		case !s.holds():
		case !shown:
			return nil, s.at, nil
		default:
			return s.of(w, homes), s.at, nil
		}
	}
}

// lately returns the cached snapshot, or a new one if that is too old.
func (t *Tracker) lately() (*picture, error) {
	if s := t.last.Load(); s != nil && time.Since(s.made) < pictureFor && s.holds() {
		return s, nil
	}
	s, err := t.read()
	if err == nil {
		t.last.Store(s)
	}
	return s, err
}

// of returns the progress of the regions whose records a watch can show.
func (s *picture) of(w Watched, homes []peering.Home) []Region {
	var all []Region
	for i := range s.regions {
		r := &s.regions[i]
		home := slices.ContainsFunc(homes, func(h peering.Home) bool { return h.Region == r.id })
		if !slices.Contains(r.tenants, w.Tenant) {
			continue
		}
		if out := r.of(w.Kind, home); len(out.Channels) > 0 {
			all = append(all, out)
		}
	}
	return all
}

// of returns the progress of the channels that bring a kind. Placed records come from their home only.
func (r *regionProgress) of(kind record.Kind, home bool) Region {
	out := Region{Region: r.id, Heard: r.heard}
	all := !r.unnamed
	for _, c := range catalogue {
		all = all && (r.known[c] || !brings(c, kind, home))
	}
	for _, c := range r.channels {
		if !brings(c.class, kind, home) {
			continue
		}
		i, first := c.position.Incarnation, len(out.Channels) == 0
		if first || i < out.Incarnation || i == out.Incarnation && c.revision < out.Revision {
			out.Incarnation, out.Revision = i, c.revision
		}
		out.Channels = append(out.Channels, Channel{c.class.Name(), c.name, i, c.position.Sequence})
		all = all && !c.filling && c.revision > 0
	}
	if !all {
		out.Incarnation, out.Revision = 0, 0
	}
	return out
}

// catalogue lists the classes of which every region has a channel with records that watches show. Summaries are optional.
var catalogue = [...]record.Class{record.ClassConfig, record.ClassServices, record.ClassEndpoints}

// brings reports whether channels of a class can contain records of a kind; home reports that the region is the home of what is watched.
func brings(c record.Class, kind record.Kind, home bool) bool {
	if kind != 0 && kind.Row().Class != c {
		return false
	}
	return c == record.ClassEndpoints || c == record.ClassSummaries || home && (c == record.ClassConfig || c == record.ClassServices)
}

// read makes a snapshot. It takes the ages before the rows: an age that arrives later may be of newer rows.
func (t *Tracker) read() (*picture, error) {
	ages := t.Ages.snapshot()
	peers, changed := t.peers.List()
	s := &picture{made: time.Now(), homes: changed, regions: make([]regionProgress, 0, len(peers))}
	err := t.here.Read(func(r state.Reader) (err error) {
		if s.at, err = state.PositionsOf(r); err != nil {
			return err
		}
		for _, p := range peers {
			one, err := t.readRegion(r, p)
			if err != nil {
				return err
			}
			if _, known := ages.of(p.ID); known {
				one.heard = ages.at[p.ID]
			}
			s.regions = append(s.regions, one)
		}
		return nil
	})
	return s, err
}

func (t *Tracker) readRegion(r state.Reader, p *peering.Peer) (regionProgress, error) {
	out := regionProgress{id: p.ID, known: map[record.Class]bool{}}
	links, err := state.Links(r, p.Alias)
	if err != nil {
		return out, err
	}
	for _, l := range links {
		out.tenants = append(out.tenants, l.Tenant)
	}
	return out, state.EachFeedState(r, p.Alias, func(channel uint32, s *record.FeedState) error {
		doc, err := record.DecodeChannelDocument(s.Document)
		if err != nil {
			out.unnamed = true
			return nil
		}
		out.known[doc.Channel.Class] = true
		if !doc.Channel.MayHave(t.here.Identity.RegionID) {
			return nil // this region may no longer have the channel
		}
		out.channels = append(out.channels, channelProgress{
			class: doc.Channel.Class, name: doc.Channel.Name, position: s.Position, filling: s.Backfilling || s.Deferred,
			revision: max(s.Revision, t.Ages.revision(feed.ChannelID{Region: p.ID, Channel: channel}, s.Position)),
		})
		return nil
	})
}
