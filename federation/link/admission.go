package link

import (
	"net"
	"net/netip"
	"sync/atomic"

	"github.com/quic-go/quic-go"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/sourcelimit"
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
	unvalidated *sourcelimit.Limiter[netip.Prefix]
	validated   *sourcelimit.Limiter[netip.Prefix]
	all         *sourcelimit.Limiter[netip.Prefix] // a single slot for all sources together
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
	quiet := a.unvalidated.Allow(sourcelimit.Remote(from))
	idle := a.all.Allow(netip.Prefix{})
	return !quiet || !idle || a.open.Load() >= int64(a.limit)/2
}

// admit returns an error if a handshake is refused.
func (a *admission) admit(info *quic.ClientInfo) error {
	if a.open.Load() >= int64(a.limit) {
		return fault.New(fault.Busy, "%d connections are already open", a.limit)
	}
	if info.AddrVerified && !a.validated.Allow(sourcelimit.Remote(info.RemoteAddr)) {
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

// burstSeconds is the burst that is allowed, in seconds of the rate.
const burstSeconds = 4

func newSourceLimiter(slots, perSecond int) *sourcelimit.Limiter[netip.Prefix] {
	perSecond = max(perSecond, 1)
	return sourcelimit.New[netip.Prefix](slots, perSecond, 1+burstSeconds*perSecond)
}
