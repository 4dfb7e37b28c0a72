// Package retry paces repeated attempts: exponential backoff with jitter.
//
// It never decides whether to try again. Its functions are safe for concurrent use, but a Backoff is not.
package retry

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"
)

const (
	// FirstPause is the default pause after the first failure.
	FirstPause = 50 * time.Millisecond
	// MaxPause is the default for the longest pause between two attempts, before jitter.
	MaxPause = time.Second
	// ReportAfter is how long attempts may fail before the user is told.
	ReportAfter = time.Second
)

// Backoff produces pauses that double from First up to Max, which default to FirstPause and MaxPause.
// The pauses have no jitter.
type Backoff struct {
	First, Max time.Duration
	failures   int
}

// Next counts a failure, and returns the pause that follows it.
func (b *Backoff) Next() time.Duration {
	b.failures++
	return Pause(cmp.Or(b.First, FirstPause), cmp.Or(b.Max, MaxPause), b.failures)
}

// Reset makes the next pause the first one again.
func (b *Backoff) Reset() { b.failures = 0 }

// Pause returns the pause of a Backoff after a number of failures, for callers that keep the count.
func Pause(first, limit time.Duration, failures int) time.Duration {
	if doublings := max(failures, 1) - 1; first <= limit>>doublings {
		return first << doublings
	}
	return limit
}

// Jitter returns a random duration between 0.5 and 1.5 times d.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }

// Sleep pauses for d and reports whether ctx is still active. It returns false at once if the
// deadline of ctx is closer than d: there is no time for another attempt, and the last error is
// more useful than that of an attempt that was cut short.
func Sleep(ctx context.Context, d time.Duration) bool {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= d {
		return false
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
