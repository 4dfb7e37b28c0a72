package progress

import (
	"context"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Await waits until this node has everything that a region wrote up to a revision, in the channels of some classes.
func (t *Tracker) Await(ctx context.Context, region [16]byte, incarnation, revision uint64, classes ...record.Class) error {
	return t.AwaitWrite(ctx, Write{Region: region, Incarnation: incarnation, Revision: revision}, Subject{}, classes)
}

// AwaitWrite waits until a read of a subject shows a write, and fails as soon as it is known that
// the write is lost or hidden. For a write of this region, the caller must have caught up first.
func (t *Tracker) AwaitWrite(ctx context.Context, w Write, s Subject, classes []record.Class) error {
	if deadline, ok := ctx.Deadline(); ok { // end early enough for the client to receive the reason
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-min(time.Until(deadline)/5, 500*time.Millisecond)))
		defer cancel()
	}
	for began := time.Now(); ; {
		changed, heard := t.here.Store.Changed(), t.Ages.heard()
		var visible, moving bool
		err := t.here.Read(func(r state.Reader) (err error) {
			check := sessionCheck{t: t, rows: r, write: w, subject: s, classes: classes}
			visible, err = check.visible()
			moving = fault.Is(err, fault.Unavailable) && time.Since(began) < followWithin && check.moving()
			return err
		})
		if !moving && (err != nil || visible) {
			return err
		}
		select {
		case <-changed:
		case <-heard:
		case <-ctx.Done():
			if err != nil {
				return err
			}
			return fault.Wrap(fault.Deadline, ctx.Err(), "the local copy of region %q has not reached revision %d yet: the write is delayed, or was lost with that region", t.peers.Name(w.Region), w.Revision).
				WithHint("check the links with `supercluster federation links`; read level local responds immediately")
		}
	}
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
