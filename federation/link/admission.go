package link

import (
	"hash/maphash"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"supercluster/internal/fault"
)

// admission decides which clients may begin a handshake, the most expensive operation that an unauthenticated client can
// cause.
//
// The source address of a first packet may be forged. A flood with a victim's address must not make the endpoint refuse the
// victim, so a client must first validate its address (QUIC Retry) if the source exceeds its rate, or the endpoint is under
// load. Only a validated address that exceeds its rate is refused.
type admission struct {
	limit       int
	open        atomic.Int64 // accepted connections that have not ended
	unvalidated *sourceLimiter
	validated   *sourceLimiter
	all         *sourceLimiter // a single slot for all sources together
}

// loadRate is how many handshakes per second, from all sources together, count as load.
const loadRate = 32

func newAdmission(l Limits) *admission {
	return &admission{
		limit: l.MaxConnections, unvalidated: newSourceLimiter(1024, l.Handshakes),
		validated: newSourceLimiter(1024, l.Handshakes), all: newSourceLimiter(1, loadRate),
	}
}

// needsRetry reports whether a client must validate its address first: its source exceeds the rate, all sources together
// exceed loadRate, or half of the connections are in use.
func (a *admission) needsRetry(from net.Addr) bool {
	now := time.Now()
	quiet := a.unvalidated.allow(sourceOf(from), now)
	idle := a.all.allow(netip.Addr{}, now)
	return !quiet || !idle || a.open.Load() >= int64(a.limit)/2
}

// admit returns an error if a handshake is refused.
func (a *admission) admit(info *quic.ClientInfo) error {
	if a.open.Load() >= int64(a.limit) {
		return fault.New(fault.Busy, "%d connections are already open", a.limit)
	}
	if info.AddrVerified && !a.validated.allow(sourceOf(info.RemoteAddr), time.Now()) {
		return fault.New(fault.Busy, "too many connection attempts from %s", info.RemoteAddr)
	}
	return nil
}

// enter counts an accepted connection until leave is called.
func (a *admission) enter() (leave func()) {
	a.open.Add(1)
	return func() { a.open.Add(-1) }
}

// full reports whether more connections than the limit are open.
func (a *admission) full() bool { return a.open.Load() > int64(a.limit) }

// sourceOf returns the address to which a rate limit applies: an IPv4 address, or the /64 network of an IPv6 address, since
// one host usually has a whole /64.
func sourceOf(from net.Addr) netip.Addr {
	ap, err := netip.ParseAddrPort(from.String())
	if err != nil {
		return netip.Addr{}
	}
	a := ap.Addr().Unmap().WithZone("")
	if a.Is6() {
		p, _ := a.Prefix(64)
		return p.Addr()
	}
	return a
}

// sourceLimiter limits the rate of each source with the generic cell rate algorithm (GCRA): a slot holds the time at which
// the next attempt conforms to the rate. Sources are mapped to slots by a seeded hash; busy sources in the same slot share
// one limit.
type sourceLimiter struct {
	every, burst int64
	seed         maphash.Seed
	slots        []atomic.Int64
}

// burstSeconds is the burst that is allowed, in seconds of the rate.
const burstSeconds = 4

func newSourceLimiter(slots, perSecond int) *sourceLimiter {
	return &sourceLimiter{
		every: int64(time.Second) / int64(max(perSecond, 1)), burst: burstSeconds * int64(time.Second),
		seed: maphash.MakeSeed(), slots: make([]atomic.Int64, slots),
	}
}

func (s *sourceLimiter) allow(from netip.Addr, at time.Time) bool {
	slot := &s.slots[maphash.Comparable(s.seed, from)%uint64(len(s.slots))]
	now := at.UnixNano()
	for {
		due := slot.Load()
		next := max(due, now)
		if next-now >= s.burst {
			return false
		}
		if slot.CompareAndSwap(due, next+s.every) {
			return true
		}
	}
}
