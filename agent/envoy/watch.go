package envoy

import (
	"context"
	"net/http"
	"os"
	"time"
)

const (
	watchInterval = 5 * time.Second
	// hungAfter is the number of consecutive timeouts after which Envoy counts as hung.
	hungAfter = 4
)

// watch implements Config.Leave and Config.Hung until ctx ends.
func (c *Config) watch(ctx context.Context, a *admin) {
	var tick <-chan time.Time
	if c.Hung != nil {
		tick = time.Tick(watchInterval)
	}
	for leave, timeouts := c.Leave, 0; ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-leave:
			leave = nil
			c.drainListeners(ctx, a, keepPorts)
		case <-tick:
			// Other errors, such as a deleted socket, are no reason to restart the proxy.
			if _, err := a.call(ctx, http.MethodGet, "/ready"); !os.IsTimeout(err) {
				if timeouts >= hungAfter {
					c.Hung(false)
				}
				timeouts = 0
			} else if timeouts++; timeouts == hungAfter {
				c.Remark("warning: Envoy has not responded for %v", hungAfter*watchInterval)
				c.Hung(true)
			}
		}
	}
}
