package http2

import (
	"sync/atomic"
	"time"

	wire "golang.org/x/net/http2"
)

const (
	// initialWindow is the default of the protocol, with which uploads start. Responses start with freeWindow, up to
	// which a window needs no loan.
	initialWindow = 1<<16 - 1
	freeWindow    = 256 << 10
	maxWindow     = 8 << 20
	// A window follows windowRounds times the bytes that its reader takes in a round trip, but at most multiplies by
	// maxGrowth in one step. Shorter round trips than minRoundTrip are mostly the scheduling of the two programs.
	windowRounds = 4
	maxGrowth    = 8
	minRoundTrip = time.Millisecond

	// freeBytes is what the uploads of a connection may hold without the budget, and loanStep the unit in which they borrow more.
	freeBytes = 1 << 20
	loanStep  = 256 << 10
	// sharedWindow is the window of a connection to a backend. One client that does not read must not stop the others there.
	sharedWindow = 1 << 30

	// budgetBytes is what all connections of the process may borrow, for larger windows and for many waiting uploads.
	budgetBytes = 256 << 20
	// budgetShare divides what is left of the budget into the most that one stream can take at a time.
	budgetShare = 8
	// reserveBytes can be borrowed beyond the budget, but only for data that has already arrived.
	reserveBytes = 128 << 20
)

// borrowed is the part of budgetBytes that is in use.
var borrowed atomic.Int64

// borrow returns as many of the wanted bytes as the budget allows.
func borrow(wanted int64) int64 {
	for {
		used := borrowed.Load()
		granted := min(wanted, max(budgetBytes-used, 0)/budgetShare)
		if borrowed.CompareAndSwap(used, used+granted) {
			return granted
		}
	}
}

// borrowReserve returns all of the wanted bytes, or 0.
func borrowReserve(wanted int64) int64 {
	if borrowed.Add(wanted) > budgetBytes+reserveBytes {
		borrowed.Add(-wanted)
		return 0
	}
	return wanted
}

// inflow is the flow control of what a connection receives.
type inflow struct {
	// shared is set on a connection to a backend.
	shared bool
	// window is what the peer may still send, and buffered what the streams hold.
	window, buffered int64
	// grown is what the streams have borrowed for their windows, and loan what the connection has borrowed besides.
	grown, loan int64
	// roundTrip is the time that the peer took to acknowledge the SETTINGS sent at greeted. gRPC servers would punish pings.
	greeted   time.Time
	roundTrip time.Duration
}

// refill opens the window of the connection regardless of streams that are not being read, as far as the budget covers
// what those hold. It reports whether it does.
func (c *conn) refill() (covered bool) {
	capacity := sharedWindow + c.buffered
	if !c.shared {
		wanted := (max(c.buffered-c.grown-freeBytes/2, 0) + loanStep - 1) / loanStep * loanStep
		if wanted > c.loan {
			c.loan += borrow(wanted - c.loan)
		} else if wanted < c.loan {
			borrowed.Add(wanted - c.loan)
			c.loan = wanted
		}
		if missing := c.buffered - freeBytes - c.grown - c.loan; missing > 0 {
			c.loan += borrowReserve(missing)
		}
		capacity = freeBytes + c.grown + c.loan
	}
	if free := capacity - c.buffered - c.window; free > c.window/4 {
		c.window += free
		c.writeControl(wire.FrameWindowUpdate, 0, 0, uint32(free))
	}
	return c.buffered <= capacity
}

// streamInflow is the flow control of what a stream receives.
type streamInflow struct {
	// size is the sum of open, which the peer may still send, of what the stream holds, and of owed, which has been read.
	size, open, owed int64
	// loan is what it has borrowed. That covers size while the stream is busy, and otherwise only what it holds.
	loan int64
	// checked is what the stream had received at the last check of its connection.
	checked int64
	// taken counts the bytes that have been read since the size was last considered.
	taken int64
	since time.Time
}

// consumed lets the peer replace bytes that the stream no longer holds.
func (s *stream) consumed(bytes int64) {
	s.owed += bytes
	if s.receivedEnd || s.err != nil {
		s.repayBeyond(s.held)
		return
	}
	if s.since.IsZero() {
		s.since = time.Now()
	}
	s.taken += bytes
	if s.taken >= s.size-s.size/4 && !s.conn.standsIn { // less than what arrives in a round trip if the window is the limit
		s.resize()
	}
	if s.owed >= max(s.size/8, maxFrameBytes) {
		s.conn.writeControl(wire.FrameWindowUpdate, 0, s.id, uint32(s.owed))
		s.open, s.owed = s.open+s.owed, 0
	}
}

// resize adapts the window to the rate at which the stream is read. It shrinks only by what the peer has not been promised.
func (s *stream) resize() {
	c, now := s.conn, time.Now()
	roundTrip, elapsed := c.roundTrip, max(now.Sub(s.since), 1)
	if roundTrip == 0 {
		roundTrip = now.Sub(c.greeted)
	}
	roundTrip = max(roundTrip, minRoundTrip)
	needed := float64(s.taken) * windowRounds * float64(roundTrip) / float64(elapsed)
	wanted := max(int64(min(needed, float64(min(maxGrowth*s.size, maxWindow)))), min(s.size, freeWindow))
	s.borrowFor(wanted, borrow)
	change := max(min(wanted, freeWindow+s.loan)-s.size, -s.owed)
	s.size, s.owed, s.taken, s.since = s.size+change, s.owed+change, 0, now
	s.repayBeyond(s.size)
}

// borrowFor tries to cover some bytes, and reports whether it does.
func (s *stream) borrowFor(bytes int64, from func(wanted int64) int64) bool {
	if missing := bytes - freeWindow - s.loan; missing > 0 {
		granted := from(missing)
		s.loan, s.conn.grown = s.loan+granted, s.conn.grown+granted
	}
	return bytes <= freeWindow+s.loan
}

// repayBeyond returns what the stream does not need to cover some bytes.
func (s *stream) repayBeyond(bytes int64) {
	if spare := s.loan - max(bytes-freeWindow, 0); spare > 0 {
		borrowed.Add(-spare)
		s.loan, s.conn.grown = s.loan-spare, s.conn.grown-spare
	}
}

// reclaim takes back the loans of streams that have slowed down. A few that stay open after a burst would otherwise keep
// the whole budget. Their windows remain open, so they must borrow again for what they hold.
func (c *conn) reclaim() {
	if c.grown == 0 {
		return
	}
	for _, s := range c.streams {
		s.repayBeyond(s.held + maxGrowth*(s.received-s.checked))
		s.checked = s.received
	}
}
