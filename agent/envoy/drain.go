package envoy

import (
	"context"
	"errors"
	"net/http"
	"time"

	"supercluster/internal/base/lifecycle"
)

// quietPeriod is how long Envoy must be unused before it stops. Envoy cannot close an idle HTTP
// connection gracefully, so this gives its client time for the request that learns of the drain.
const quietPeriod = time.Second

// flushPeriod is how long TCP connections can deliver their last data after the application has exited.
// A peer that never closes its half must not delay the end of a Job.
const flushPeriod = 3 * time.Second

// The queries of drainListeners.
const (
	// closePorts makes callers retry new connections on other instances.
	closePorts = ""
	// keepPorts only asks HTTP clients to close their connections.
	keepPorts = "graceful&skip_exit"
)

func (c *Config) drainListeners(ctx context.Context, a *admin, query string) {
	if c.Sidecar {
		query = "inboundonly&" + query // the application needs its outbound ports to finish its requests
	}
	if _, err := a.call(ctx, http.MethodPost, "/drain_listeners?"+query); err != nil && ctx.Err() == nil {
		c.Remark("warning: cannot drain Envoy: %v", err)
	}
}

// abandoned reports whether the application of a sidecar has exited; see Config.StopsLast.
func (c *Config) abandoned() bool {
	select {
	case <-c.Leave:
		return c.StopsLast
	default:
		return false
	}
}

// drain closes the listeners and waits until Envoy is unused, or until ctx ends.
func (c *Config) drain(ctx context.Context, a *admin) {
	start := time.Now()
	c.drainListeners(ctx, a, closePorts)
	c.drainListeners(ctx, a, keepPorts)
	var last activity
	sampled := false
	for quietSince := time.Now(); ctx.Err() == nil; lifecycle.Sleep(ctx, pollInterval) {
		now, err := a.activity(ctx)
		if c.abandoned() && time.Since(start) >= flushPeriod {
			now.connections = 0
		}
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
