package progress

import (
	"context"
	"encoding/hex"
	"sync"
	"time"

	"supercluster/federation/feed"
	"supercluster/internal/fault"
	"supercluster/internal/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Await waits until this node has everything that a region wrote up to a revision, in the channels of some classes.
func (t *Tracker) Await(ctx context.Context, region [16]byte, incarnation, revision uint64, classes ...record.Class) error {
	for {
		changed, heard := t.here.Store.Changed(), t.Ages.heard()
		var covered bool
		err := t.here.Read(func(r state.Reader) (err error) {
			covered, err = t.covered(r, region, incarnation, revision, classes)
			return err
		})
		if err != nil || covered {
			return err
		}
		select {
		case <-changed:
		case <-heard:
		case <-ctx.Done():
			return fault.Wrap(fault.Deadline, ctx.Err(), "the local copy of region %q has not reached revision %d yet", t.peers.Name(region), revision).
				WithHint("check the links with `supercluster federation links`; read level local responds immediately")
		}
	}
}

func (t *Tracker) covered(r state.Reader, region [16]byte, incarnation, revision uint64, classes []record.Class) (bool, error) {
	alias, _, found, err := state.FindRegion(r, region)
	if err != nil {
		return false, err
	}
	if !found {
		return false, fault.New(fault.NotFound, "unknown region id %s", hex.EncodeToString(region[:]))
	}
	left := map[record.Class]bool{}
	for _, c := range classes {
		left[c] = true
	}
	all := true
	err = state.EachFeedState(r, alias, func(channel uint32, s *record.FeedState) error {
		doc, err := record.DecodeChannelDocument(s.Document)
		if err != nil || !wanted(classes, doc.Channel.Class) {
			return nil // of another class, or its first snapshot has not arrived
		}
		if !doc.Channel.MayHave(t.here.Identity.RegionID) {
			return nil // this region may no longer have the channel
		}
		if s.Position.Incarnation > incarnation {
			return fault.New(fault.Compacted, "region %q has been restored since the token was issued: its earlier state at revision %d may be lost", t.peers.Name(region), revision).
				WithHint("read without the token, and continue with the token from your next write")
		}
		delete(left, doc.Channel.Class)
		all = all && s.Position.Incarnation == incarnation &&
			max(s.Revision, t.Ages.revision(feed.ChannelID{Region: region, Channel: channel}, s.Position)) >= revision
		return nil
	})
	return all && len(left) == 0, err
}

func wanted(classes []record.Class, c record.Class) bool {
	for _, w := range classes {
		if w == c {
			return true
		}
	}
	return false
}

// Every seenEvery the revisions of other regions are recorded, and the last keepSeen of each region are kept. That is longer than regions remember
// request ids.
const (
	seenEvery = 5 * time.Second
	keepSeen  = 1024
)

// seen maps revisions of this region to revisions that other regions had already reached then. A client sends with a request id the revision that
// it had seen at its first try. When the request is forwarded, the home needs that as a revision of its own.
type seen struct {
	mu    sync.Mutex
	notes map[[16]byte][]sight
}

type sight struct{ here, there uint64 }

func newSeen() *seen { return &seen{notes: map[[16]byte][]sight{}} }

func (s *seen) note(region [16]byte, here, there uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.notes[region]
	if n := len(all); n > 0 && (all[n-1].here == here || all[n-1].there == there) {
		return // the first entry for a revision is the safe one
	}
	if len(all) == keepSeen {
		all = append(all[:0], all[1:]...)
	}
	s.notes[region] = append(all, sight{here, there})
}

// of returns a revision that the region had reached when this one was at here; 0 if none is known.
func (s *seen) of(region [16]byte, here uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.notes[region]
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].here <= here {
			return all[i].there
		}
	}
	return 0
}

// Seen returns a revision that another region had reached when this one was at revision here; 0 if none is known.
func (t *Tracker) Seen(region [16]byte, here uint64) uint64 { return t.seen.of(region, here) }

// noteSeen records the current revisions of all peers.
func (t *Tracker) noteSeen(r state.Reader, here uint64) error {
	peers, _ := t.peers.List()
	for _, p := range peers {
		there := uint64(0)
		if err := state.EachFeedState(r, p.Alias, func(_ uint32, s *record.FeedState) error {
			if doc, err := record.DecodeChannelDocument(s.Document); err == nil && doc.Channel.Class != record.ClassControl {
				there = max(there, s.Revision)
			}
			return nil
		}); err != nil {
			return err
		}
		if there > 0 {
			t.seen.note(p.ID, here, there)
		}
	}
	return nil
}

// keepSeen calls noteSeen periodically until ctx ends.
func (t *Tracker) keepSeen(ctx context.Context) error {
	for lifecycle.Sleep(ctx, seenEvery) {
		_ = t.here.Read(func(r state.Reader) error { // fails while the store is not open; the next round tries again
			at, err := state.PositionsOf(r)
			if err != nil {
				return err
			}
			return t.noteSeen(r, at.Data)
		})
	}
	return nil
}
