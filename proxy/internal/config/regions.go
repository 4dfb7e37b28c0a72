package config

import (
	"context"
	"math/rand/v2"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

// rotateRegions is rotate for a proxy with several regions. After each stream, it starts again with its own.
func (c *Client) rotateRegions(ctx context.Context) {
	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: 2 * time.Second}
	c.started = time.Now()
	for turn := rand.N(1 << 16); ctx.Err() == nil; turn++ { //nolint:gosec // it only spreads load
		if c.tryRegions(ctx, turn) {
			backoff.Reset()
		}
		c.restoreSaved(ctx)
		lifecycle.Sleep(ctx, retry.Jitter(backoff.Next()))
	}
}

// tryRegions follows the first server that accepts the proxy, and reports whether there was one.
func (c *Client) tryRegions(ctx context.Context, turn int) bool {
	for next, err := range c.source.dialer().Round(ctx, c.source.Bootstrap.ServersByRegion(), turn, c.Connected) {
		began := time.Now()
		if began.Sub(c.started) >= promptResponse {
			c.restoreSaved(ctx)
		}
		if err == nil {
			err = c.follow(ctx, next.Server)
		}
		admitted := c.connected.Swap(false)
		if ctx.Err() != nil {
			return false
		}
		if next.Own { // another region may never have accepted the credential
			c.servers.streamEnded(admitted, err)
		}
		c.logFailure(next.Server, err)
		if admitted && time.Since(began) >= stableStream {
			return true
		}
	}
	return false
}
