package etcdauth

import (
	"hash/maphash"
	"net/netip"
	"sync/atomic"

	"golang.org/x/time/rate"
)

// Limits on the failed logins of one user from one address.
const (
	FailuresPerSecond = 1
	FailureBurst      = 20
)

// limiter has a fixed number of token buckets, so its memory is bounded. Keys with the same hash share one.
type limiter struct {
	seed    maphash.Seed
	rate    rate.Limit
	burst   int
	buckets [4096]atomic.Pointer[rate.Limiter]
}

func newLimiter(perSecond rate.Limit, burst int) *limiter {
	return &limiter{seed: maphash.MakeSeed(), rate: perSecond, burst: burst}
}

func (l *limiter) bucket(source netip.Prefix, name string) *rate.Limiter {
	type key struct {
		source netip.Prefix
		name   string
	}
	slot := &l.buckets[maphash.Comparable(l.seed, key{source, name})%uint64(len(l.buckets))]
	if slot.Load() == nil {
		slot.CompareAndSwap(nil, rate.NewLimiter(l.rate, l.burst))
	}
	return slot.Load()
}
