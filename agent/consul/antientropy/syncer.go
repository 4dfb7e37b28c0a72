// Package antientropy keeps the catalog equal to the local state of the agent, and keeps its node alive.
//
// Invariants:
//
//	I1 the agent writes only after a heartbeat has confirmed that the node name is its own
//	I2 a service appears in the catalog together with its checks
//	I3 only a definition's own credential can make it healthy, or register it unless it is a failed check
//	   of a file; a rejected one does not delay others
//	I4 a catalog that equals the local state causes no write
//	I5 maintenance mode follows the catalog, except for a local change that the catalog has not had yet
//
// A Syncer is safe for concurrent use. Run may be called once.
package antientropy

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/agent/consul/local"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/agents"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

const (
	// ComparePeriod is the usual time between two full comparisons.
	ComparePeriod  = time.Minute
	discoverPeriod = 5 * time.Minute
	maxPause       = 30 * time.Second
	// flushTimeout limits how long a client waits for its change to reach the catalog.
	flushTimeout = 5 * time.Second
)

// own is the credential of the agent.
var own = upstream.Credential{Own: true}

// Config holds the dependencies of a Syncer.
type Config struct {
	Servers *upstream.Servers
	State   *local.State
	// Node returns the node. Only its metadata and tagged addresses can change.
	Node func() *wire.Node
	// Process and Stopped are those of agents.Heartbeat.
	Process agents.Process
	Stopped string
	// TTL is the time without a heartbeat after which the node is critical.
	TTL           time.Duration
	ComparePeriod time.Duration
	// Request returns a request in the namespace of the agent.
	Request func(upstream.Credential) upstream.Request
	// Joined is called with the response to each heartbeat.
	Joined func(agents.Membership)
	// Count is called with the outcome of each write to the catalog.
	Count func(err error)
	Log   *slog.Logger
}

// Syncer syncs one node.
type Syncer struct {
	cfg  Config
	wake chan struct{}
	// beat requests a heartbeat.
	beat chan struct{}
	// attempted is closed after the first heartbeat.
	attempted chan struct{}
	// tookOver is set from the takeover of an imported node until the next comparison.
	tookOver atomic.Bool
	// takeover sets it only once, although every later heartbeat reports the takeover too.
	takeover sync.Once

	mu sync.Mutex
	// member is set while heartbeats succeed. compare requests a full comparison.
	member, compare bool
	// moved requests that everything is written again. A comparison does not show that a service has an earlier
	// address of the node.
	moved bool
	// passed is closed at the end of the next pass to start.
	passed chan struct{}
	// rejected has what the servers refuse to store.
	rejected map[key]rejection

	// synced is what the catalog is known to have. Only the passes access it.
	synced map[key]record
}

// New returns a Syncer. It starts nothing.
func New(cfg Config) *Syncer {
	return &Syncer{
		cfg: cfg, wake: make(chan struct{}, 1), beat: make(chan struct{}, 1), passed: make(chan struct{}),
		attempted: make(chan struct{}),
		rejected:  map[key]rejection{}, synced: map[key]record{}, compare: true,
	}
}

// Run syncs until ctx ends. It fails if the node name belongs to another agent.
func (s *Syncer) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var passes sync.WaitGroup
	defer passes.Wait()
	defer cancel()
	passes.Go(func() { s.runPasses(ctx) })
	passes.Go(func() { s.watchMaintenance(ctx) })
	return s.runHeartbeats(ctx)
}

// Attempted is closed once the first heartbeat has succeeded, or has failed in a way that is retried.
func (s *Syncer) Attempted() <-chan struct{} { return s.attempted }

// Announce sends the node to the servers now.
func (s *Syncer) Announce() { lifecycle.Wake(s.beat) }

// Member reports whether the last heartbeat succeeded.
func (s *Syncer) Member() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.member
}

// Flush waits for an attempt to sync the current state, unless the servers are down. It returns false if
// the servers may not have judged that state yet.
func (s *Syncer) Flush(ctx context.Context) bool {
	s.mu.Lock()
	member, passed := s.member, s.passed
	s.mu.Unlock()
	if !member || s.cfg.Servers.Down() {
		return false
	}
	lifecycle.Wake(s.wake)
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	select {
	case <-passed:
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.member && !s.compare
	case <-ctx.Done():
		return false
	}
}

func (s *Syncer) runHeartbeats(ctx context.Context) error {
	var discovered, failingSince, lockedSince time.Time
	var logged string
	attempted := sync.OnceFunc(func() { close(s.attempted) })
	var backoff retry.Backoff
	for joined := false; ; {
		var err error = fault.New(fault.Unavailable, "no server is known yet")
		if s.cfg.Servers.Known() {
			err = s.heartbeat(ctx)
		}
		if fault.Is(err, fault.Unavailable) || time.Since(discovered) > discoverPeriod {
			discovered = time.Now()
			err = s.discover(ctx, err)
		}
		next := s.cfg.TTL / 5
		e, _ := errors.AsType[*endpoint.Error](err)
		// The process that has the node may have died with its host. Then its TTL ends.
		locked := e != nil && e.Status == http.StatusLocked
		if !locked {
			lockedSince = time.Time{}
		} else if lockedSince.IsZero() {
			lockedSince = time.Now()
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case e != nil && e.Status == http.StatusConflict, locked && (joined || time.Since(lockedSince) > 2*s.cfg.TTL):
			return fault.New(fault.Exists, "%s", e.Text)
		case e != nil && e.Status == http.StatusBadRequest && !joined:
			return fault.New(fault.Invalid, "the servers reject the node: %s", e.Text)
		case err == nil:
			backoff.Reset()
			failingSince, logged, joined = time.Time{}, "", true
			attempted()
		default:
			if attempted(); failingSince.IsZero() {
				failingSince = time.Now()
			}
			if kind := fault.KindOf(err).String(); kind != logged && time.Since(failingSince) >= retry.ReportAfter {
				logged = kind
				s.cfg.Log.Warn("cannot register the node; retrying", "error", err)
			}
			next = min(next, retry.Jitter(backoff.Next()))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.beat:
		case <-time.After(next):
		}
	}
}

// discover updates the list of servers, and repeats a heartbeat that has failed.
func (s *Syncer) discover(ctx context.Context, failed error) error {
	limited, cancel := context.WithTimeout(ctx, s.probeTimeout())
	defer cancel()
	switch changed, err := s.cfg.Servers.Discover(limited); {
	case failed != nil && changed:
		return s.heartbeat(ctx)
	case !s.cfg.Servers.Known():
		return err
	}
	return failed
}

// probeTimeout leaves time to try two more servers within the TTL.
func (s *Syncer) probeTimeout() time.Duration {
	return min(max(s.cfg.TTL/4, time.Second), 5*time.Second)
}

func (s *Syncer) heartbeat(ctx context.Context) error {
	r := s.cfg.Request(own)
	r.Method, r.Path, r.Probe, r.Timeout = http.MethodPut, agents.HeartbeatPath, true, s.probeTimeout()
	var m agents.Membership
	err := s.cfg.Servers.Call(ctx, r, agents.Heartbeat{Node: s.cfg.Node(), TTL: wire.Duration(s.cfg.TTL), Process: s.cfg.Process, Stopped: s.cfg.Stopped}, &m)
	if err == nil {
		s.cfg.Joined(m)
		if m.TookOver {
			s.takeover.Do(func() { s.tookOver.Store(true) })
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && (!s.member || m.Registered) {
		s.cfg.Log.Info("the node is registered", "datacenter", m.Datacenter)
		s.compare = true
		lifecycle.Wake(s.wake)
	}
	if s.moved = m.Moved; s.moved {
		lifecycle.Wake(s.wake)
	}
	if ctx.Err() == nil {
		s.member = err == nil
	}
	return err
}

// Leave removes the node with its services from the catalog. Run must have returned.
func (s *Syncer) Leave(ctx context.Context) error {
	if !s.Member() {
		return fault.New(fault.Unavailable, "the node is not registered")
	}
	if err := s.heartbeat(ctx); err != nil { // another agent may have the name by now
		return err
	}
	return s.deregister(ctx, wire.Deregistration{}, own)
}

func (s *Syncer) runPasses(ctx context.Context) {
	period, again := time.NewTimer(retry.Jitter(s.cfg.ComparePeriod)), time.NewTimer(time.Hour)
	defer period.Stop()
	defer again.Stop()
	backoff := retry.Backoff{Max: maxPause}
	for due, retrying := false, false; ; {
		changed, complete := s.attempt(ctx, due)
		if due = false; complete {
			backoff.Reset()
		} else if !retrying {
			retrying = true
			again.Reset(retry.Jitter(backoff.Next()))
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-s.wake:
		case <-again.C:
			retrying = false
			s.retryRejected()
		case <-period.C:
			due = true
			period.Reset(retry.Jitter(s.cfg.ComparePeriod))
		}
	}
}

// attempt makes one pass, with a full comparison if one is due. complete is false if it needs a retry.
func (s *Syncer) attempt(ctx context.Context, due bool) (changed <-chan struct{}, complete bool) {
	s.mu.Lock()
	member, compare, passed := s.member, s.compare || due, s.passed
	moved := s.moved
	s.compare, s.moved, s.passed = compare && !member, false, make(chan struct{})
	s.mu.Unlock()
	defer close(passed)
	if !member { // the next successful heartbeat wakes the loop
		return nil, true
	}
	var err error
	if compare {
		err = s.compareAll(ctx)
	}
	snapshot := s.cfg.State.Snapshot()
	if err != nil && !fault.Is(err, fault.Unavailable) && ctx.Err() == nil {
		s.cfg.Log.Warn("cannot read the node from the catalog; writing all its services again", "error", err)
		err = nil
		s.distrust()
	} else if moved {
		s.distrust()
	}
	if err == nil {
		err = s.push(ctx, snapshot)
	}
	if err == nil {
		err = s.confirm(ctx, snapshot)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.cfg.Log.Debug("cannot sync with the catalog; retrying", "error", err)
		s.compare = true
		return nil, false
	}
	return snapshot.Changed, len(s.rejected) == 0
}
