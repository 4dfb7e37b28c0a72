// Package sourcelimit limits the rate of events for each source, in a fixed amount of memory.
//
// A source is an IPv4 address or an IPv6 /64 network, since one host usually has a whole /64. The
// package is safe for concurrent use, and takes no locks.
package sourcelimit

import (
	"hash/maphash"
	"math/bits"
	"net"
	"net/netip"
	"sync/atomic"
	"time"
)

// Source returns the source that an address belongs to. That of the zero address is the zero prefix.
func Source(a netip.Addr) netip.Prefix {
	a = a.Unmap()
	source, _ := a.Prefix(min(a.BitLen(), 64)) // the length is always in range
	return source
}

// Remote returns the source of a connection or packet. Addresses other than IP share the zero prefix.
func Remote(from net.Addr) netip.Prefix {
	at, _ := netip.ParseAddrPort(from.String())
	return Source(at.Addr())
}

// Compact is like Source, but faster to compute and to hash. It maps IPv4 into the reserved network ::/32.
func Compact(a netip.Addr) [8]byte {
	if a = a.Unmap(); a.Is4() {
		b := a.As4()
		return [8]byte{4: b[0], 5: b[1], 6: b[2], 7: b[3]}
	}
	b := a.As16()
	return [8]byte(b[:8])
}

// Limiter is a table of token buckets. A seeded hash maps each key to a bucket, and keys in the same
// bucket share its limit, so the table is never full and the total rate is bounded too.
type Limiter[K comparable] struct {
	// A bucket is the time since epoch at which it is full again (the generic cell rate algorithm).
	// Each event adds interval, and is allowed if that time was at most tolerance away.
	buckets             []atomic.Int64
	interval, tolerance int64
	epoch               time.Time
	seed                maphash.Seed
}

// New returns a Limiter whose buckets hold burst tokens and gain perSecond. All arguments must be positive.
func New[K comparable](buckets, perSecond, burst int) *Limiter[K] {
	interval := max(int64(time.Second)/int64(perSecond), 1)
	return &Limiter[K]{make([]atomic.Int64, buckets), interval, int64(burst-1) * interval, time.Now(), maphash.MakeSeed()}
}

// Allow takes a token for a key, and reports whether there was one. A nil Limiter allows everything.
func (l *Limiter[K]) Allow(key K) bool { return l == nil || l.take(key, l.interval) }

// Exhausted reports whether Allow would return false. It takes no token.
func (l *Limiter[K]) Exhausted(key K) bool { return l != nil && !l.take(key, 0) }

func (l *Limiter[K]) take(key K, cost int64) bool {
	now := int64(time.Since(l.epoch))
	i, _ := bits.Mul64(maphash.Comparable(l.seed, key), uint64(len(l.buckets))) // cheaper than a division
	for {
		full := l.buckets[i].Load()
		if full-now > l.tolerance {
			return false
		}
		if cost == 0 || l.buckets[i].CompareAndSwap(full, max(full, now)+cost) {
			return true
		}
	}
}
