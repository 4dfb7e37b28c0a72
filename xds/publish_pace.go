package xds

import (
	"context"
	"time"

	"supercluster/internal/lifecycle"
)

// The cost of publishing a change grows with the number of instances of its service, since clients get them as one
// resource. If the instances of a service are written one by one, the total would grow with the square of their
// number. So after each step the publisher pauses for a multiple of the time that the step took, and changes in the
// meantime are published together. A change that arrives after the pause does not wait.
const (
	pauseFactor = 4
	// maxPause bounds the pause, for example after a step that published everything.
	maxPause = 100 * time.Millisecond
	// minWork is the shortest step that is followed by a pause. Timers are not more precise.
	minWork = time.Millisecond
)

// pauseAfter returns the pause after a step.
func pauseAfter(worked time.Duration) time.Duration {
	if worked < minWork {
		return 0
	}
	return min(pauseFactor*worked, maxPause)
}

// pause waits for the pause after a step, or until ctx ends.
func pause(ctx context.Context, worked time.Duration) {
	if d := pauseAfter(worked); d != 0 {
		lifecycle.Sleep(ctx, d)
	}
}
