package progress

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/federation/feed"
	"supercluster/region/record"
)

// headEvery is the least time between two writes of a channel's head that brought no records, only a newer revision of its home.
const headEvery = 10 * time.Second

// Ages holds the age of each imported channel: how long ago the copy here was last known to be equal to its source. Only this node's clock counts.
// The leader sends its own time with each question; the answer returns it, with the age that the copy had at the source's side if that is a relay.
type Ages struct {
	began time.Time

	mu      sync.RWMutex
	fresh   map[feed.ChannelID]time.Time // when the channel was last known to be equal to its source
	heads   map[feed.ChannelID]coveredHead
	written map[feed.ChannelID]writtenHead
	moved   chan struct{} // closed and replaced when heads change

	// endpoints are the channels that carry the health of instances.
	endpoints map[feed.ChannelID]bool

	// regions is the result of snapshot; nil after fresh has changed.
	regions atomic.Pointer[regionAges]
}

// coveredHead says that a channel at this position contains everything that its home wrote up to revision. The store learns that only every
// headEvery while a channel is idle, so it is also kept here.
type coveredHead struct{ incarnation, sequence, revision uint64 }

type writtenHead struct {
	at       time.Time
	revision uint64
}

func NewAges() *Ages {
	return &Ages{
		began: time.Now(), fresh: map[feed.ChannelID]time.Time{}, heads: map[feed.ChannelID]coveredHead{},
		written: map[feed.ChannelID]writtenHead{}, moved: make(chan struct{}), endpoints: map[feed.ChannelID]bool{},
	}
}

// Stamp returns this node's time as it is sent in questions: nanoseconds since the process began.
func (a *Ages) Stamp() int64 { return int64(time.Since(a.began)) }

// Note records that what is here of a channel was at most age behind its source at stamp, a time of this node.
func (a *Ages) Note(name feed.ChannelID, stamp int64, age time.Duration) {
	// The stamp comes back from a peer: one of the future, or a negative age, must not make the copy fresher than it is.
	at := a.began.Add(time.Duration(min(stamp, a.Stamp()))).Add(-max(age, 0))
	a.mu.Lock()
	defer a.mu.Unlock()
	if at.After(a.fresh[name]) {
		a.fresh[name] = at
		a.regions.Store(nil)
	}
}

// Expect adds channels without an age. A region's age is unknown until there is one for each of its channels: after a start some are confirmed
// before others.
func (a *Ages) Expect(names ...feed.ChannelID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range names {
		if _, known := a.fresh[name]; !known {
			a.fresh[name] = a.began.Add(-NeverHeard)
			a.regions.Store(nil)
		}
	}
}

// Forget removes channels, which then no longer count for the age of their region.
func (a *Ages) Forget(which func(feed.ChannelID) bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.fresh, func(name feed.ChannelID, _ time.Time) bool { return which(name) })
	maps.DeleteFunc(a.endpoints, func(name feed.ChannelID, _ bool) bool { return which(name) })
	a.regions.Store(nil)
}

// NeverHeard is the age of a channel that was not confirmed since the start.
const NeverHeard = 24 * 365 * time.Hour

// Of returns the age of a channel, or NeverHeard.
func (a *Ages) Of(name feed.ChannelID) time.Duration {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if at, ok := a.fresh[name]; ok {
		return max(time.Since(at), 0)
	}
	return NeverHeard
}

// Region returns the age of a region, which is that of its oldest channel. It is unknown (false) until each channel was confirmed.
func (a *Ages) Region(id [16]byte) (time.Duration, bool) {
	return a.snapshot().of(id)
}

// regionAges is an immutable snapshot: when the oldest channel of each region was last known to be equal to its source.
type regionAges struct {
	at map[[16]byte]time.Time
	// age is the method value of, made once so that reads do not allocate it.
	age func(region [16]byte) (time.Duration, bool)
}

// of returns the age of a region by now.
func (r *regionAges) of(region [16]byte) (time.Duration, bool) {
	at, known := r.at[region]
	if age := time.Since(at); known && age < NeverHeard {
		return max(age, 0), true
	}
	return 0, false
}

// snapshot returns the ages of all regions. It makes them anew only after a change.
func (a *Ages) snapshot() *regionAges {
	if s := a.regions.Load(); s != nil {
		return s
	}
	a.mu.RLock()
	defer a.mu.RUnlock()
	s := &regionAges{at: map[[16]byte]time.Time{}}
	for name, at := range a.fresh {
		if oldest, known := s.at[name.Region]; !known || at.Before(oldest) {
			s.at[name.Region] = at
		}
	}
	s.age = s.of
	a.regions.Store(s) // still under the read lock, so that a later change of fresh resets it
	return s
}

// Newest returns the stamp at which the freshest channel of a region was confirmed; false if none was. It is a sign of life, not an age.
func (a *Ages) Newest(id [16]byte) (time.Duration, bool) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	var newest time.Time
	for name, at := range a.fresh {
		if name.Region == id && at.After(newest) {
			newest = at
		}
	}
	return newest.Sub(a.began), newest.After(a.began.Add(-NeverHeard))
}

// SetClass records the class of an imported channel.
func (a *Ages) SetClass(name feed.ChannelID, class record.Class) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if class == record.ClassEndpoints {
		a.endpoints[name] = true
	} else {
		delete(a.endpoints, name)
	}
}

// NewestEndpoints is Newest for the channels that carry the health of instances. It returns false if none is imported.
func (a *Ages) NewestEndpoints(id [16]byte) (time.Duration, bool) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	var newest time.Time
	for name := range a.endpoints {
		if name.Region == id && a.fresh[name].After(newest) {
			newest = a.fresh[name]
		}
	}
	return newest.Sub(a.began), !newest.IsZero()
}

// Silence returns the time since any channel of a region was confirmed; false if none was.
func (a *Ages) Silence(id [16]byte) (time.Duration, bool) {
	at, heard := a.Newest(id)
	return time.Since(a.began.Add(at)), heard
}

// Cover stores the head of the position that a channel has reached.
func (a *Ages) Cover(name feed.ChannelID, head *record.FeedHead) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.coverLocked(name, coveredHead{head.Position.Incarnation, head.Position.Sequence, head.Revision})
}

func (a *Ages) coverLocked(name feed.ChannelID, h coveredHead) {
	if old := a.heads[name]; h.incarnation < old.incarnation || h.incarnation == old.incarnation && h.revision <= old.revision {
		return
	}
	a.heads[name] = h
	close(a.moved)
	a.moved = make(chan struct{})
}

// revision returns the revision of the home up to which a channel at a position is complete; 0 if that is unknown.
func (a *Ages) revision(name feed.ChannelID, at record.FeedPosition) uint64 {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if h := a.heads[name]; h.incarnation == at.Incarnation && h.sequence <= at.Sequence {
		return h.revision
	}
	return 0
}

// heard returns a Go channel that is closed at the next Cover that brings a newer revision.
func (a *Ages) heard() <-chan struct{} {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.moved
}

// WorthWriting reports whether a head without records should be written to the store: its revision is newer, and headEvery is over.
func (a *Ages) WorthWriting(name feed.ChannelID, encoded []byte) bool {
	head, err := record.DecodeFeedHead(encoded)
	if err != nil {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	last := a.written[name]
	if head.Revision == last.revision || time.Since(last.at) < headEvery {
		return false
	}
	a.written[name] = writtenHead{at: time.Now(), revision: head.Revision}
	return true
}

// Now returns the ages for a read. It is called before the read, so that what arrives during the read does not make older data look fresh; the
// result is called afterwards and returns the greatest age that the data of a region may have.
func (a *Ages) Now() func(region [16]byte) (time.Duration, bool) { return a.snapshot().age }
