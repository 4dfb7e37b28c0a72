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
