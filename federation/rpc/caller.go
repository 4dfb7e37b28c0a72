package rpc

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"supercluster/federation/link"
	"supercluster/internal/base/fault"
)

// Caller makes calls on a stream.
type Caller struct {
	stream *link.Stream

	mu      sync.Mutex
	next    uint64
	waiting map[uint64]chan Answer
	clock   int64     // time of the peer in its last answer to Clock; 0 without one
	clocked time.Time // when that answer arrived
	quiet   time.Time // when the last answer arrived, or the first call after none was waiting
	err     error
}

// NewCaller returns a Caller for a stream. It works while Run runs.
func NewCaller(s *link.Stream) *Caller { return &Caller{stream: s, waiting: map[uint64]chan Answer{}} }

// Run receives answers until the stream ends.
func (c *Caller) Run(ctx context.Context) error {
	for {
		m, err := c.stream.Recv(ctx)
		if err != nil {
			return err
		}
		id, n := binary.Uvarint(m.Body)
		if n <= 0 || m.Type != frameAnswer {
			return fault.New(fault.Invalid, "a peer sent a message that is not a response")
		}
		c.mu.Lock()
		w := c.waiting[id]
		c.drop(id)
		c.mu.Unlock()
		if w != nil {
			w <- DecodeAnswer(m.Body[n:])
		}
	}
}

// End fails all calls that still wait, and all later ones.
func (c *Caller) End(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err = err; err == nil {
		c.err = fault.New(fault.Unavailable, "the link is closed")
	}
	for id, w := range c.waiting {
		w <- Answer{lost: fault.Wrap(fault.OutcomeUnknown, c.err, "the link closed before the peer responded")}
		delete(c.waiting, id)
	}
}

// Call makes a call and returns the body of the answer, or the error that the peer answered with.
func (c *Caller) Call(ctx context.Context, method Method, payload []byte) ([]byte, error) {
	a, err := c.Exchange(ctx, method, payload)
	if err != nil {
		return nil, err
	}
	return a.Body, a.Err
}

// Exchange is Call for callers that must distinguish an error of the peer, which is in the Answer, from a call or answer that was lost.
func (c *Caller) Exchange(ctx context.Context, method Method, payload []byte) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	w := make(chan Answer, 1)
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return Answer{}, fault.Wrap(fault.Unavailable, c.err, "the link is closed")
	}
	c.next++
	id := c.next
	if len(c.waiting) == 0 {
		c.quiet = time.Now()
	}
	c.waiting[id] = w
	c.mu.Unlock()
	body := append(append(binary.AppendUvarint(nil, id), method), payload...)
	if err := c.stream.Send(ctx, link.Message{Type: frameCall, Body: body}); err != nil {
		c.forget(id)
		return Answer{}, err
	}
	select {
	case a := <-w:
		return a, a.lost
	case <-ctx.Done():
		c.forget(id)
		return Answer{}, fault.Wrap(fault.OutcomeUnknown, ctx.Err(), "the peer did not respond in time")
	}
}

// forget removes a call whose caller no longer waits. That is no sign of life of the peer, so quiet stays.
func (c *Caller) forget(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.waiting, id)
}

// drop removes an answered call. The lock must be held.
func (c *Caller) drop(id uint64) {
	delete(c.waiting, id)
	c.quiet = time.Now()
}

// AskClock asks for the time of the peer, for PeerTime.
func (c *Caller) AskClock(ctx context.Context) error {
	b, err := c.Call(ctx, Clock, nil)
	stamp, n := binary.Varint(b)
	if err != nil || n <= 0 {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock, c.clocked = stamp, time.Now()
	return nil
}

// PeerTime returns a lower bound of the peer's current time, by its own monotonic clock; 0 if it is unknown.
func (c *Caller) PeerTime() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clock == 0 {
		return 0
	}
	return c.clock + int64(time.Since(c.clocked))
}

// silentAfter is how long calls may remain unanswered until the peer counts as silent. Since it is called at least every other second, a dead connection is
// noticed before it times out.
const silentAfter = 3 * time.Second

// Silent reports whether calls wait and the peer has answered none for silentAfter.
func (c *Caller) Silent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.waiting) > 0 && time.Since(c.quiet) > silentAfter
}
