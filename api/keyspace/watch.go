package keyspace

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// Watch selects the events of one watcher.
type Watch struct {
	// ID identifies the watcher within its stream.
	ID int64
	Span
	// Start is the first revision to report. 0 starts after the current one.
	Start           uint64
	NoPut, NoDelete bool
	// Previous adds the preceding version of the key to each event.
	Previous bool
	// Progress asks for a message every ProgressEvery while there are no events.
	Progress bool
	// Fragment allows an API to split the events of one revision.
	Fragment bool
}

// MessageType is the type of a message on a stream.
type MessageType uint8

// The types of messages.
const (
	// Created is the first message of a watcher.
	Created MessageType = iota + 1
	// Events has all of a watcher's events of one or more revisions.
	Events
	// Progress says that the watcher, or with AllWatchers each one, has received every event up to Revision.
	Progress
	// Canceled is the last message of a watcher.
	Canceled
	// Rejected stands for a watcher that was not created.
	Rejected
)

// AllWatchers is the ID in a message that concerns no single watcher.
const AllWatchers = -1

// Message is what a stream sends to its client.
type Message struct {
	Type     MessageType
	ID       int64
	Revision uint64
	Events   []*Event
	// Previous and Fragment are those of the watcher.
	Previous, Fragment bool
	// Err is why a watcher was canceled or rejected, or nil if the client canceled it. For a compacted
	// revision, it is a fault with the oldest revision.
	Err error
}

// Event is a change of a key. Watchers share it, so it must not be changed.
type Event struct {
	record.Event
	// Converted is where an API keeps its message for the event, without and with the preceding version.
	Converted [2]atomic.Value
	once      sync.Once
	before    *record.Record
	beforeErr error
}

// Before returns the preceding version of the key, or nil. It is valid only in a message with Previous.
func (e *Event) Before() *record.Record { return e.before }

type watcher struct {
	Watch
	stream *Stream
	// next is the first revision that the watcher may still need.
	next uint64
	// active is set if the watcher has had events since the last round of progress messages.
	active bool
	// open is the watcher's last message, which takes further events while the stream is in the same round.
	open struct {
		round       uint64
		index, size int
	}
}

// weight is the share of a watcher in the limits on watches. It grows with the memory of its keys.
func (w *Watch) weight() int { return 1 + (len(w.From)+len(w.To))/1024 }

// Bounds of a stream. A client that stops reading holds at most one full queue, and one that is being sent.
const (
	// MaxWatchers bounds the watchers of one stream.
	MaxWatchers = 100_000
	// WatchersPerWatch is how many watchers of a stream count as one watch of the caller and the tenant.
	WatchersPerWatch = 100
	maxQueuedBytes   = 4 << 20
	// queuedOverhead is what a message counts in addition to its events.
	queuedOverhead = 128
)

// Stream delivers the events of several watchers in one namespace. Each watcher receives its events in
// order, without gaps or duplicates. One goroutine calls Next, and any may call the other methods.
type Stream struct {
	hub   *hub
	space Space
	at    place
	wake  chan struct{}
	// stopping belongs to the node, and storeStopping to its replica of the store.
	stopping, storeStopping <-chan struct{}

	// doubtful is set when the namespace may have been deleted, or have left the store.
	doubtful atomic.Bool
	// taken has messages that Next has taken from the queue but not yet returned.
	taken []Message

	// The hub's mutex guards these fields.
	watchers map[int64]*watcher
	// behind has the watchers that read from the store. The others are in the hub's index.
	behind watchers
	queue  []Message
	// queued is the size of the queue, and replies that of its messages without events.
	queued, replies int
	// round changes whenever the queued messages can no longer take events.
	round uint64
	// weight is that of the watchers. counted releases the watches that they need beyond the first.
	weight  int
	counted []func()
	// asked is the revision at which the client last asked for progress; 0 if that has been answered.
	asked  uint64
	ticker *time.Ticker
	closed bool
}

// CountWatch counts a watch against the limits of the caller and the tenant until release is called.
func (s Space) CountWatch() (release func(), err error) {
	return s.host.cfg.Core.Watches.Count(s.caller, s.name.Tenant)
}

// Stream opens a stream without watchers. It must be closed.
func (s Space) Stream(ctx context.Context) (*Stream, error) {
	if err := s.caller.Decide(withMatch(s.Request(access.VerbWatch, One("")), access.MatchAny)); err != nil {
		return nil, err
	}
	at, err := s.resolve(ctx)
	if err != nil {
		return nil, err
	}
	stream := s.openStream(at)
	stream.space = s
	return stream, nil
}

// openStream opens a stream that ends when the node or the store stops, or the namespace leaves the store.
func (s Space) openStream(at place) *Stream {
	stream := s.keys.hub.open(at, s.host.cfg.Stopping)
	stream.storeStopping = s.keys.cfg.Stopping
	stream.doubtful.Store(true) // the view can be older than the hub
	return stream
}

// Add creates a watcher. It fails with Exists if the ID is in use. A watcher that starts at a compacted
// revision is created and then canceled.
func (s *Stream) Add(w Watch) error {
	if err := s.space.allow(access.VerbWatch, w.Span); err != nil {
		return err
	}
	return s.add(w)
}

func (s *Stream) add(watch Watch) error { return s.addUnlessLost(watch, false) }

// addUnlessLost creates a watcher. If a restore may have lost its revision, it is canceled as compacted.
func (s *Stream) addUnlessLost(watch Watch, lost bool) error {
	snap, err := pin(s.hub.region, s.at)
	if err != nil {
		return err
	}
	floor, err := state.KeyFloor(snap.rows, s.at.tenant, s.at.namespace)
	if snap.release(); err != nil {
		return err
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	switch {
	case s.closed:
		return context.Canceled
	case s.watchers[watch.ID] != nil:
		return fault.New(fault.Exists, "watch ID %d is in use", watch.ID)
	case len(s.watchers) >= MaxWatchers:
		return fault.New(fault.Exhausted, "a stream can have at most %d watchers", MaxWatchers)
	}
	if err := s.weigh(watch.weight()); err != nil {
		return err
	}
	now := max(snap.revision, s.hub.revision)
	s.push(Message{Type: Created, ID: watch.ID, Revision: now})
	if lost || watch.Start != 0 && watch.Start < floor {
		why := errCompacted(watch.Start, floor)
		if lost && watch.Start >= floor {
			why = errRestored(watch.Start, now)
		}
		s.push(Message{Type: Canceled, ID: watch.ID, Revision: now, Err: why})
		s.lighten(watch.weight())
		return nil
	}
	w := &watcher{Watch: watch, stream: s, next: watch.Start}
	if w.next == 0 {
		w.next = now + 1
	}
	if s.watchers[w.ID] = w; w.next <= s.hub.revision {
		s.behind[w] = struct{}{}
	} else {
		s.hub.index(w)
	}
	if w.Progress && s.ticker == nil {
		s.ticker = time.NewTicker(ProgressEvery)
	}
	return nil
}

// weigh counts more watchers against the limits. The owner of the stream has counted the first watch, and
// streams without a caller belong to a call that has been counted.
func (s *Stream) weigh(weight int) error {
	for s.weight += weight; s.space.caller != nil && s.weight > WatchersPerWatch*(len(s.counted)+1); {
		release, err := s.space.CountWatch()
		if err != nil {
			s.lighten(weight)
			return err
		}
		s.counted = append(s.counted, release)
	}
	return nil
}

func (s *Stream) lighten(weight int) {
	s.weight -= weight
	for n := len(s.counted); n > 0 && s.weight <= WatchersPerWatch*n; n-- {
		s.counted[n-1]()
		s.counted = s.counted[:n-1]
	}
}

// Reject queues the message for a watcher that could not be created.
func (s *Stream) Reject(err error) {
	now := s.hub.region.Freshness().Positions.Data
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.push(Message{Type: Rejected, ID: AllWatchers, Revision: now, Err: err})
}

// Cancel ends a watcher, if it exists.
func (s *Stream) Cancel(id int64) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if w := s.watchers[id]; w != nil {
		s.cancel(w, nil)
	}
}

// Has reports whether a watcher exists.
func (s *Stream) Has(id int64) bool {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	return s.watchers[id] != nil
}

// Flooded reports whether the client has left so many messages unread that its requests must not add more.
func (s *Stream) Flooded() bool {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	return s.replies > 3*MaxWatchers*queuedOverhead
}

func (s *Stream) cancel(w *watcher, why error) {
	s.drop(w)
	s.push(Message{Type: Canceled, ID: w.ID, Revision: max(s.hub.revision, s.hub.region.Freshness().Positions.Data), Err: why})
}

func (s *Stream) drop(w *watcher) {
	if _, behind := s.behind[w]; !behind {
		s.hub.unindex(w)
	}
	delete(s.behind, w)
	delete(s.watchers, w.ID)
	s.lighten(w.weight())
}

// Close ends all watchers.
func (s *Stream) Close() {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.closed {
		return
	}
	for _, w := range s.watchers {
		s.drop(w)
	}
	if s.closed = true; s.ticker != nil {
		s.ticker.Stop()
	}
	delete(h.pending, s)
	if delete(h.streams, s); len(h.streams) == 0 {
		h.stop()
	}
}
