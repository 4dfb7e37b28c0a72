package acme

import (
	"context"
	"maps"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
)

const (
	// censusRest is the pause after a count, as a multiple of its duration. maxCensusRest limits it.
	censusRest    = 4
	maxCensusRest = time.Second
)

// census shares the counts of proxies among the attempts of a tenant, because each takes a pass over all routes of a gateway.
type census struct {
	mu     sync.Mutex
	counts map[registry.GatewayKey]proxyCount
}

type proxyCount struct {
	connected bool
	// began is the start of the last count, and current that of the last one in which all proxies were up to date.
	began, current time.Time
	restUntil      time.Time
}

// of returns a count that began after since, unless ctx ends.
func (c *census) of(ctx context.Context, region Region, gateway registry.GatewayKey, since time.Time) proxyCount {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.counts[gateway]
	if n.began.After(since) || !lifecycle.Sleep(ctx, time.Until(n.restUntil)) {
		return n
	}
	began := time.Now()
	connected, applied, err := region.Proxies(ctx, gateway)
	if ctx.Err() != nil {
		return n
	}
	n.connected, n.began = connected > 0, began
	n.restUntil = time.Now().Add(min(censusRest*time.Since(began), maxCensusRest))
	if err == nil && applied == connected {
		n.current = began
	}
	if c.counts == nil {
		c.counts = map[registry.GatewayKey]proxyCount{}
	}
	maps.DeleteFunc(c.counts, func(_ registry.GatewayKey, old proxyCount) bool { return began.Sub(old.began) > maxProxyWait })
	c.counts[gateway] = n
	return n
}
