package upstream

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/proxy/internal/stats"
)

var (
	// ErrOverflow means that the cluster is at one of its bounds. It is not a failure of an endpoint.
	ErrOverflow = errors.New("the service is at its limit of connections or requests")
	// ErrShed means that the gradual breaker rejected the request.
	ErrShed = errors.New("the circuit breaker of the service rejected the request")
)

// formerTLSTime is how long the endpoints of a cluster that no longer has TLS keep it, unless an assignment arrives sooner.
const formerTLSTime = time.Second

// minRetries is the number of concurrent retries that a budget always allows.
const minRetries = 3

// Cluster is the endpoints of a service, with its limits. It stays valid after it is changed or removed.
type Cluster struct {
	set            *Set
	name, statName string
	stats          *stats.Service

	config    atomic.Pointer[config]
	balancer  atomic.Pointer[balancer] // nil after a change, until the next Pick
	shedder   atomic.Pointer[shedder]
	diagnosis atomic.Pointer[diagnosis]
	sweeping  atomic.Bool
	logins    sync.Map // from *message.Conn to *Endpoint

	requests, retries, pending, connections atomic.Int64
	dropped                                 atomic.Uint64
	sessions                                atomic.Int64 // of TCP, from Admit
	queue                                   queue

	mu            sync.Mutex
	former        *config     // if set, the endpoints predate the configuration, and connect as this one says
	wanted        *assignment // nil until EDS delivers it
	names         map[string]*hostName
	current       assignment               // with host names resolved
	endpoints     []*Endpoint              // in the order of the assignment
	departed      map[string]*atomic.Int64 // Endpoint.active of removed addresses that still have requests
	originals     map[netip.AddrPort]*original
	ejected       int64
	reported      time.Duration // the time of the last load report
	warm, removed bool
}

func newCluster(s *Set, name, statName string) *Cluster {
	c := &Cluster{set: s, name: name, statName: statName, reported: s.tasks.now()}
	if s.stats != nil {
		c.stats = s.stats.Service(statName)
	}
	return c
}

// HTTP2 reports whether requests use Endpoint.Stream instead of Idle and Connect.
func (c *Cluster) HTTP2() bool { return c.config.Load().options.http2 }

// KeepsHeaderCase reports whether clients receive header names as the endpoints spell them.
func (c *Cluster) KeepsHeaderCase() bool { return c.config.Load().keepCase }

// StatName returns the name of the cluster in statistics and logs.
func (c *Cluster) StatName() string { return c.statName }

// Stats returns the statistics of the cluster, which may be nil.
func (c *Cluster) Stats() *stats.Service { return c.stats }

// Begin admits one attempt, or returns ErrOverflow or ErrShed. After nil, the caller must call End.
func (c *Cluster) Begin() error {
	if c.sheds() {
		return ErrShed
	}
	if !acquire(&c.requests, c.config.Load().maxRequests) {
		c.dropped.Add(1)
		return c.overflow()
	}
	return nil
}

// overflow counts a rejection, and returns ErrOverflow.
func (c *Cluster) overflow() error {
	c.stats.Rejected()
	return ErrOverflow
}

func (c *Cluster) sheds() bool {
	s := c.shedder.Load()
	return s != nil && rand.Float64() < s.probability(c.set.tasks.now())
}

// End ends an attempt.
func (c *Cluster) End() { c.requests.Add(-1) }

// BeginRetry reports whether another retry may be in flight. After true, the caller must call EndRetry.
func (c *Cluster) BeginRetry() bool {
	cfg := c.config.Load()
	limit := cfg.maxRetries
	if cfg.retryPercent >= 0 {
		limit = max(minRetries, int64(cfg.retryPercent*float64(c.requests.Load())/100))
	}
	return acquire(&c.retries, limit)
}

// EndRetry ends a retry.
func (c *Cluster) EndRetry() { c.retries.Add(-1) }

// acquire increments a counter unless it has reached the limit.
func acquire(counter *atomic.Int64, limit int64) bool {
	for n := counter.Load(); n < limit; n = counter.Load() {
		if counter.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

func (c *Cluster) update(cfg *config, wanted *assignment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.config.Swap(cfg)
	if old == nil || old.shedding != cfg.shedding {
		c.shedder.Store(newShedder(cfg.shedding))
	}
	former, stale := cmp.Or(c.former, old), wanted != nil && wanted == c.wanted
	c.wanted, c.warm, c.former = wanted, c.warm && old == cfg, nil
	c.watchNames(cfg.inline)
	c.forgetOriginals(func(*original) bool { return true })
	// A cluster arrives before its endpoints. Those that it replaces must not get requests in plaintext meanwhile.
	if former != nil && former.transport("").tls != nil && (!c.discovered() || stale && cfg.transport("").tls == nil) {
		c.former = former
		c.set.tasks.repeat(formerTLSTime, func(context.Context) time.Duration {
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.former == former && c.discovered() && !c.removed {
				c.former = nil
				c.reconcile()
			}
			return done
		})
	}
	c.reconcile()
}

// reconcile makes the endpoints agree with the configuration. It requires c.mu.
func (c *Cluster) reconcile() {
	if c.discovered() {
		c.current = c.resolved()
	}
	previous := make(map[string]*Endpoint, len(c.endpoints))
	for _, e := range c.endpoints {
		previous[e.address] = e
	}
	c.endpoints = make([]*Endpoint, 0, len(c.current.members))
	for n := range c.current.members {
		m := &c.current.members[n]
		e, found := previous[m.address]
		if !found {
			e = &Endpoint{cluster: c, address: m.address, active: cmp.Or(c.departed[m.address], new(atomic.Int64))}
		} else if e == nil { // several host names have this address
			continue
		}
		previous[m.address] = nil
		e.update(m)
		c.endpoints = append(c.endpoints, e)
	}
	c.changed()
	maps.DeleteFunc(c.departed, func(_ string, active *atomic.Int64) bool { return active.Load() == 0 })
	for _, e := range previous {
		if e != nil {
			c.depart(e)
		}
	}
}

// depart removes an endpoint. If its address returns, the requests that are still in flight count toward its limit.
func (c *Cluster) depart(e *Endpoint) {
	if e.remove(); e.active.Load() > 0 {
		if c.departed == nil {
			c.departed = map[string]*atomic.Int64{}
		}
		c.departed[e.address] = e.active
	}
}

// remove keeps the list of endpoints, so that requests in flight can still be retried.
func (c *Cluster) remove() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removed = true
	c.watchNames(nil)
	c.forgetOriginals(func(*original) bool { return true })
	for _, e := range c.endpoints {
		e.remove()
	}
	c.stats.Release()
}
