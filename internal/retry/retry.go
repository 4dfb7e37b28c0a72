// Package retry paces repeated attempts of a client: exponential backoff with jitter.
//
// It never decides whether to try again. It has no state, and is safe for concurrent use.
package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

const (
	// FirstPause is the pause after the first failure. Callers double it up to MaxPause.
	FirstPause = 50 * time.Millisecond
	// MaxPause is the longest pause between two attempts, before jitter.
	MaxPause = time.Second
	// ReportAfter is how long attempts may fail before the user is told.
	ReportAfter = time.Second
)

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
