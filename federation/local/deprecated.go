package local

import (
	"context"
	"time"

	"supercluster/internal/base/lifecycle"
)

// Pause waits for the duration d and returns true. It returns false if ctx is done first.
// It is kept for compatibility; packages in this module call lifecycle.Sleep.
func Pause(ctx context.Context, d time.Duration) bool { return lifecycle.Sleep(ctx, d) }
