package imports

import (
	"sync"
	"time"

	"supercluster/federation/feed"
	"supercluster/federation/link"
	"supercluster/internal/base/fault"
)

const (
	// maxAhead and maxAheadBytes bound the messages that wait for a missing one.
	maxAhead      = 4096
	maxAheadBytes = 64 << 20
	// gapWithin is how long a message may be missing while later ones are here. After that its substream must have been lost.
	gapWithin = 3 * time.Second
)

// sequencer delivers the numbered messages of several substreams once and in order.
type sequencer struct {
	mu    sync.Mutex
	next  uint64
	ahead map[uint64]link.Message
	bytes int       // size of the messages in ahead
	saved func()    // called when a duplicate arrives before its original; may be nil
	since time.Time // since when a message is missing; zero if none is
}

// take accepts a message and delivers all that are due now.
func (q *sequencer) take(m link.Message, now time.Time, deliver func(link.Message) error) error {
	n, body, err := feed.CutNumber(m.Body)
	if err != nil {
		return err
	}
	m.Body = body
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, twice := q.ahead[n]; twice || n < q.next {
		return nil // the message is here already: as a duplicate or as the original
	}
	if m.Duplicate && q.saved != nil {
		q.saved()
	}
	if n != q.next {
		if len(q.ahead) >= maxAhead || q.bytes+len(m.Body) > maxAheadBytes {
			return fault.New(fault.Invalid, "received message %d, expected %d", n, q.next)
		}
		if q.ahead == nil {
			q.ahead = map[uint64]link.Message{}
		}
		if q.since.IsZero() {
			q.since = now
		}
		q.ahead[n], q.bytes = m, q.bytes+len(m.Body)
		return nil
	}
	for ok := true; ok; {
		q.next++
		if err := deliver(m); err != nil {
			return err
		}
		if m, ok = q.ahead[q.next]; ok {
			delete(q.ahead, q.next)
			q.bytes -= len(m.Body)
		}
	}
	q.since = time.Time{}
	if len(q.ahead) > 0 {
		q.since = now
	}
	return nil
}

// stuck reports whether a message is missing for longer than gapWithin.
func (q *sequencer) stuck(now time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.since.IsZero() && now.Sub(q.since) > gapWithin
}
