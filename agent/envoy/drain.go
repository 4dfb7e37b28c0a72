package envoy

import (
	"context"
	"errors"
	"net/http"
	"time"

	"supercluster/internal/lifecycle"
)

// quietPeriod is how long Envoy must be unused before it stops. Envoy cannot close an idle HTTP
// connection gracefully, so this gives its client time for the request that learns of the drain.
const quietPeriod = time.Second

// drain closes the listeners and waits until Envoy is unused, or until ctx ends.
func (c *Config) drain(ctx context.Context, a *admin) {
	start, scope := time.Now(), ""
	if c.Sidecar {
		scope = "inboundonly&" // the application needs its outbound ports to finish its requests
	}
	// The first call closes the ports, so that new connections are retried on other instances. The second
	// asks HTTP clients to close their connections; by itself, it would keep accepting new ones.
	for _, query := range []string{scope, scope + "graceful&skip_exit"} {
		if _, err := a.call(ctx, http.MethodPost, "/drain_listeners?"+query); err != nil && ctx.Err() == nil {
			c.Remark("warning: cannot drain Envoy: %v", err)
		}
	}
	var last activity
	sampled := false
	for quietSince := time.Now(); ctx.Err() == nil; lifecycle.Sleep(ctx, pollInterval) {
		now, err := a.activity(ctx)
		if err != nil || now.requests > 0 || now.connections > 0 || now != last {
			quietSince = time.Now()
		}
		if err == nil {
			last, sampled = now, true
		}
		if time.Since(quietSince) >= quietPeriod && time.Since(start) >= c.MinDrain {
			return
		}
	}
	switch {
	case !errors.Is(ctx.Err(), context.DeadlineExceeded) || c.DrainTimeout == 0:
	case !sampled:
		c.Remark("warning: the drain timed out after %v, and Envoy has not reported what is still open", c.DrainTimeout)
	case last.requests+last.connections > 0:
		c.Remark("warning: the drain timed out after %v (active requests: %d, open TCP connections: %d)", c.DrainTimeout, last.requests, last.connections)
	}
}
