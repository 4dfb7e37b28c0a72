package client

import (
	"context"
	"time"

	"supercluster/internal/base/retry"
)

// maxPatience is the time that a server initially has to respond to a call about a lease.
const maxPatience = 2 * time.Second

// persist repeats an idempotent call after temporary errors until ctx ends. Unlike Invoke, it also
// leaves a server that has not responded within patience, which doubles after each round in which
// that happened.
func (c *Client) persist(ctx context.Context, patience time.Duration, f func(context.Context) error) error {
	for failures, slow := 1, 0; ; failures++ {
		at := c.index()
		attempt, cancel := context.WithTimeout(ctx, retry.Pause(patience, 8*patience, 1+slow/len(c.conns)))
		start := time.Now()
		err := f(attempt)
		cancel()
		if err == nil || ctx.Err() != nil || !Temporary(err) {
			return concise(err)
		}
		if time.Since(start) >= patience*9/10 { // the server may end the call just before the deadline
			slow++
			c.advance(at)
		} else if sleep(ctx, retry.Jitter(retry.Pause(retry.FirstPause, 4*retry.FirstPause, failures)), nil); ctx.Err() != nil {
			return concise(err)
		}
	}
}
