package rule

import (
	"math"
	"time"
)

// Bucket is the token bucket of one key. The zero value is full. Times are on the monotonic clock of one node; only levels go to others, so
// clocks need not agree.
type Bucket struct {
	used float64 // tokens below full, at the time at
	at   time.Duration
}

// Level returns the tokens that it has.
func (b *Bucket) Level(r *Rule, now time.Duration) float64 {
	refilled := r.Refill(max(0, now-b.at))
	return float64(r.Burst) - max(0, b.used-refilled)
}

// Set sets the tokens that it has, as many as fit.
func (b *Bucket) Set(r *Rule, now time.Duration, level float64) {
	b.used, b.at = max(0, float64(r.Burst)-level), now
}

// Overdraw takes need tokens or none, and with them up to lease more. need may leave the level as far as overdraft
// below zero. The request must then wait until the level would be zero again.
func (b *Bucket) Overdraw(r *Rule, now time.Duration, need, lease uint32, overdraft float64) (granted bool, leased uint32) {
	left := b.Level(r, now) - float64(need)
	if left < -overdraft {
		return false, 0
	}
	leased = min(lease, uint32(max(0, left)))
	b.Set(r, now, left-float64(leased))
	return true, leased
}

// Until returns the time until it has some tokens, a year at most.
func (b *Bucket) Until(r *Rule, now time.Duration, tokens uint32) time.Duration {
	const year = 365 * 24 * time.Hour
	missing := max(0, float64(min(tokens, r.Burst))-b.Level(r, now))
	return time.Duration(min(math.Ceil(missing*float64(r.Per)/float64(r.Requests)), float64(year)))
}
