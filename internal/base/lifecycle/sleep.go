package lifecycle

import (
	"context"
	"time"
)

// Sleep waits for the duration d and returns true. It returns false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	return Await(ctx, timer.C)
}

// Earliest returns the earlier of two deadlines. The zero time means that there is none.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
