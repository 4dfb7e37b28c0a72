package heal

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/federation/imports"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/rpc"
	"supercluster/internal/fault"
	"supercluster/internal/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

// maxKeptNames bounds the names of records in a report.
const maxKeptNames = 100

// firstWait is the pause before peers are asked a second time. It doubles each time, up to 1 s.
const firstWait = 50 * time.Millisecond

// Healer restores records that this region lost because it was started from old data. Peers have them.
type Healer struct {
	here  *local.Region
	peers *peering.Registry
	links *imports.Uplinks
	fence *Fence
	// started is the data revision at which this process began. Records with a newer one were written since and are not overwritten.
	started atomic.Uint64

	mu     sync.Mutex
	unkept *pb.Healing // a report that could not be stored yet because the disk was full

	announced int64 // time of the fence whose healing was logged last; used by Heal only
}

// New returns a Healer. Begun must be called before Heal.
func New(here *local.Region, peers *peering.Registry, links *imports.Uplinks, fence *Fence) *Healer {
	return &Healer{here: here, peers: peers, links: links, fence: fence}
}

// Begun records the revision at which this process began. It waits until the store can be read, and returns false if ctx ends before. Without that revision
// every record would look as if it had been written since the start.
func (f *Healer) Begun(ctx context.Context) bool {
	for {
		at, err := f.here.Positions()
		if err == nil {
			f.started.Store(at.Data)
			return true
		}
		f.here.Log.Debug("cannot read the starting revision of this process yet", "error", err)
		if !lifecycle.Sleep(ctx, firstWait) {
			return false
		}
	}
}

// Started returns the revision at which this process began, or 0 before Begun.
func (f *Healer) Started() uint64 { return f.started.Load() }

// Heal does nothing unless the region is fenced because of old data. Then it gets the lost records back from the peers and begins a new incarnation, which
// ends the fence. Records that were changed here since the start are kept, and named in the report. Only the leader calls it.
func (f *Healer) Heal(ctx context.Context) error {
	var row record.Federation
	restored := uint64(0) // records that an interrupted try under the same fence restored
	if err := f.here.Read(func(r state.Reader) (err error) {
		if row, _, err = state.ReadFederation(r); err != nil {
			return err
		}
		before, err := keptReport(r)
		if underWay(before, &row) {
			restored = before.GetRestored()
		}
		return err
	}); err != nil {
		return err
	}
	if row.Fence != record.FenceHealing {
		return f.keepLate(ctx)
	}
	report := &pb.Healing{At: timestamppb.New(f.here.Now()), Restored: restored}
	if f.announced != row.FencedAt {
		f.announced = row.FencedAt
		f.here.Log.Warn("healing from peers", "reason", row.Reason)
	}
	var channels []record.Channel
	if err := f.here.Read(func(r state.Reader) (err error) {
		if channels, err = state.Channels(r); err != nil {
			return err
		}
		at, err := state.PositionsOf(r)
		report.Revision = at.Data
		return err
	}); err != nil {
		return err
	}
	h := newHealing(f, report, row.Seen, channels)
	if err := h.bringBack(ctx, channels); err != nil {
		return err
	}
	if err := h.nameLosses(); err != nil {
		return err
	}
	return f.beginAnew(ctx, report, &row, h.seen)
}

// beginAnew stores the report and then begins a new incarnation. Afterwards the report could not be made again.
func (f *Healer) beginAnew(ctx context.Context, report *pb.Healing, row *record.Federation, seen uint64) error {
	fitReport(report)
	ctx, done := context.WithTimeout(context.WithoutCancel(ctx), rpc.Timeout)
	defer done()
	unkept, err := f.keepReport(ctx, report)
	if err != nil {
		return err
	}
	if _, err := f.here.Propose(ctx, record.Op{Type: record.OpMint, Mint: &record.Mint{Incarnation: row.Incarnation, Seen: seen}}); err != nil {
		return err
	}
	f.mu.Lock()
	f.unkept = unkept
	f.mu.Unlock()
	f.fence.healed()
	f.here.Log.Warn("healed from peers; started a new incarnation", "restored", report.Restored, "kept", report.Kept,
		"kept_names", report.KeptNames, "unreachable", report.Unreachable, "lost", report.Lost)
	return nil
}

// source is what one peer has of a channel of this region.
type source struct {
	u        *imports.Uplink
	at       record.FeedPosition
	revision uint64          // the revision of this region that the peer has reached
	document *record.Channel // the channel's document at the peer; nil if this region did not sign it
}

// survey asks all peers what they have of this region. It returns the sources of each channel, the newest first, and the names of peers that did not answer.
// It waits up to HealWithin for all of them, because any peer may be the only one with the newest records; but only a third of that if the peers that
// answered have at least the head that proved the loss.
func (f *Healer) survey(ctx context.Context) (found map[uint32][]source, silent []string) {
	began := time.Now()
	for wait := firstWait; ; wait = min(2*wait, time.Second) {
		found = map[uint32][]source{}
		answered := 0
		peers, _ := f.peers.List()
		missing := map[[16]byte]string{}
		for _, p := range peers {
			missing[p.ID] = f.peers.Name(p.ID)
		}
		for _, u := range f.links.Up() {
			if f.shownBy(ctx, u, found) {
				answered++
				delete(missing, u.Peer.ID)
			}
		}
		waited := time.Since(began)
		enough := answered > 0 && waited > f.here.Tuning.HealWithin/3 && f.proven(found)
		if answered == len(peers) && f.proven(found) || enough || waited > f.here.Tuning.HealWithin || !lifecycle.Sleep(ctx, wait) {
			for _, all := range found {
				slices.SortStableFunc(all, func(a, b source) int {
					if a.at.After(b.at) {
						return -1
					}
					return 1
				})
			}
			return found, slices.Sorted(maps.Values(missing))
		}
	}
}

// proven reports whether a source has at least the head that proved the loss.
func (f *Healer) proven(found map[uint32][]source) bool {
	p := f.fence.proven()
	return p == nil || slices.ContainsFunc(found[p.Channel], func(s source) bool { return !p.Position.After(s.at) })
}

// healing is one attempt to heal.
type healing struct {
	f       *Healer
	report  *pb.Healing
	unknown unknownRecords
	seen    uint64   // the newest incarnation of this region that any peer has
	silent  []string // peers that did not answer

	channels     map[uint32]*record.Channel // channels of the region by id
	young        map[uint32]*record.Channel // those that did not exist here and were made again
	lostChannels map[uint32]string          // why a channel could not be made again
}

func newHealing(f *Healer, report *pb.Healing, seen uint64, channels []record.Channel) *healing {
	h := &healing{
		f: f, report: report, unknown: unknownRecords{}, seen: seen,
		channels: map[uint32]*record.Channel{}, young: map[uint32]*record.Channel{}, lostChannels: map[uint32]string{},
	}
	for i := range channels {
		h.channels[channels[i].ID] = &channels[i]
	}
	return h
}

// bringBack restores the channels. If a peer has records and fails to send them, for example because its link ended, it is asked again for up to HealWithin:
// the new incarnation will replace these records at the peer, too, and then they are lost.
func (h *healing) bringBack(ctx context.Context, left []record.Channel) error {
	began := time.Now()
	for wait := firstWait; ; wait = min(2*wait, time.Second) {
		last := time.Since(began) > h.f.here.Tuning.HealWithin
		failed, had, err := h.round(ctx, left, last)
		if err != nil || !had || last || !lifecycle.Sleep(ctx, wait) {
			return errors.Join(err, ctx.Err())
		}
		left = failed
	}
}

// round tries each channel once and returns those that failed; had reports that a peer has records of one of these. Only the last round accepts peers that do
// not have the newest head.
func (h *healing) round(ctx context.Context, left []record.Channel, last bool) (failed []record.Channel, had bool, err error) {
	found, silent := h.f.survey(ctx)
	h.silent, h.report.Unreachable = silent, nil
	young, err := h.documents(ctx, found)
	if err != nil {
		return nil, false, err
	}
	left = slices.Concat(left, young)
	for i := range left {
		c, from := &left[i], found[left[i].ID]
		for _, s := range from {
			h.seen = max(h.seen, s.at.Incarnation)
			h.report.SeenRevision = max(h.report.SeenRevision, s.revision)
		}
		err := h.channel(ctx, c, from, last)
		switch {
		case ctx.Err() != nil:
			return nil, false, ctx.Err()
		case errors.Is(err, errNotNow):
			return nil, false, err
		case err != nil:
			failed, had = append(failed, *c), had || len(from) > 0
			h.report.Unreachable = append(h.report.Unreachable, fmt.Sprintf("channel %d: %v", c.ID, err))
		}
	}
	return failed, had, nil
}

// channel restores one channel from the source with the newest head, or from the next one if that fails. It skips a source at a position that this region
// has already passed: that has no lost records, and records that were added later would look deleted there.
func (h *healing) channel(ctx context.Context, c *record.Channel, from []source, all bool) error {
	f := h.f
	var err error = fault.New(fault.Unavailable, "no peer that has the channel was reachable in time")
	for i, s := range from {
		if !all && from[0].at.After(s.at) {
			break
		}
		been, readErr := f.been(c.ID, s.at)
		switch {
		case readErr != nil:
			return readErr
		case been && i == 0:
			return nil
		case been:
			continue
		}
		loss := &loss{f: f, channel: c, selector: c.Selector, unknown: unknownRecords{}}
		if s.document != nil {
			loss.selector = s.document.Selector
		}
		if err = loss.restoreFrom(ctx, s, all); err == nil {
			err = loss.bringBack(ctx, h.report)
		}
		if err == nil {
			loss.addTo(h.report)
			h.unknown.add(loss.unknown)
			return nil
		}
		if errors.Is(err, errNotNow) {
			return err
		}
		f.here.Log.Warn("cannot recover a channel of this region from a peer", "peer", f.peers.Name(s.u.Peer.ID), "channel", c.ID, "error", err)
	}
	return err
}

// been reports whether a channel of this region has passed a position. That is so for positions before the beginning of its log, and for those of earlier
// incarnations.
func (f *Healer) been(channel uint32, at record.FeedPosition) (been bool, err error) {
	err = f.here.Read(func(r state.Reader) error {
		s, found, err := state.FeedStateOf(r, state.AliasSelf, channel)
		switch {
		case err != nil || !found:
			return err
		case at.Incarnation != s.Position.Incarnation:
			been = at.Incarnation < s.Position.Incarnation
			return nil
		case at.Sequence <= s.FloorSequence:
			been = true
			return nil
		}
		_, been, err = state.FeedDigestAt(r, state.AliasSelf, channel, &s, at)
		return err
	})
	return been, err
}

// shownBy adds the sources of one peer to found. It is false if the peer did not answer.
func (f *Healer) shownBy(ctx context.Context, u *imports.Uplink, found map[uint32][]source) bool {
	ctx, cancel := context.WithTimeout(ctx, f.here.Tuning.HealWithin/10)
	defer cancel()
	body, err := u.Call(ctx, rpc.Offers, nil)
	if err != nil {
		return false
	}
	offers, err := feed.DecodeOffers(body)
	if err != nil {
		return false
	}
	for i := range offers {
		head, err := record.DecodeFeedHead(offers[i].Head)
		if err == nil && head.Region == f.here.Identity.RegionID && f.peers.Signed(head.Region, head.Signed(), head.Signature) {
			doc := f.ownDocument(head.Channel, offers[i].Document)
			found[head.Channel] = append(found[head.Channel], source{u, head.Position, head.Revision, doc})
		}
	}
	return true
}
