package limits

import (
	"maps"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	// sweepEvery is the time between two sweeps, and after which an unused lease goes back.
	sweepEvery = time.Second
	// copyFrom: a bucket that takes this long to fill is copied to its owner and the successor, so that it survives restarts while it is
	// not used. maxCopies bounds how many are in a sweep.
	copyFrom  = 5 * time.Second
	maxCopies = 20_000
	// keepTable is how long a table without counters stays. Requests that looked it up have ended by then.
	keepTable = time.Minute
	// sweepPart keys are visited before requests get the table's lock again.
	sweepPart = 256
)

// sweeper is one visit of all counters.
type sweeper struct {
	*Service
	nodes  []string          // nil without a majority
	epochs map[string]uint64 // of those that answered
	copies int
}

// sweep gives unused leases back, reports connections, copies buckets, and forgets what is idle.
func (s *Service) sweep() {
	s.mu.RLock()
	tables := slices.Collect(maps.Values(s.tables))
	s.mu.RUnlock()
	if len(tables) == 0 {
		return
	}
	w := sweeper{Service: s, epochs: map[string]uint64{s.cfg.Node: s.epoch}}
	w.nodes, _ = s.members()
	for _, node := range w.nodes {
		if node == s.cfg.Node {
			continue
		}
		if answer, err := s.outbox.call(node, nil); err == nil {
			w.epochs[node] = answer.GetEpoch()
		}
	}
	for _, t := range tables {
		if w.table(t) > 0 {
			continue
		}
		s.mu.Lock()
		if s.now()-time.Duration(t.wanted.Load()) > keepTable {
			delete(s.tables, t.text)
			s.rules.Add(t.rule.Tenant, -1)
		}
		s.mu.Unlock()
	}
}

// table visits the counters of a rule, and returns how many are left.
func (w *sweeper) table(t *table) int {
	visit := w.connections
	if t.rule.IsRate() {
		visit = w.rate
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	n, now := 0, w.now()
	for k, c := range t.counters {
		if !visit(t, k, c, now) {
			delete(t.counters, k)
			w.keys.Add(t.rule.Tenant, -1)
		}
		if n++; n%sweepPart == 0 {
			t.mu.Unlock()
			now = w.now()
			t.mu.Lock()
		}
	}
	return len(t.counters)
}

func (w *sweeper) connections(t *table, k key, c *counter, now time.Duration) (keep bool) {
	if c.open > 0 && w.nodes != nil {
		owner, _ := ownersOf(k, w.nodes)
		w.submit(owner, t, k, &pb.CounterAsk{Open: c.open}, nil)
	}
	return c.open+c.shared(now) > 0
}

func (w *sweeper) rate(t *table, k key, c *counter, now time.Duration) (keep bool) {
	idle := now-c.asked >= sweepEvery && !c.leasing
	owner, next := ownersOf(k, w.nodes)
	if idle && c.held > 0 {
		if a := c.surrender(t, now); owner != "" {
			w.submit(owner, t, k, a, nil)
		}
	}
	fills := c.bucket.Until(&t.rule, now, t.rule.Burst)
	if to := w.epochs[owner] + w.epochs[next]; fills >= copyFrom && next != "" && c.copied != to && w.copies < maxCopies {
		c.copied = to
		w.copies++
		w.copy(owner, t, k, c, now)
		w.copy(next, t, k, c, now)
	}
	return c.shared(now) > 0 || !idle || fills > 0
}

// copy sends the level of a bucket to a node that it is not from.
func (w *sweeper) copy(node string, t *table, k key, c *counter, now time.Duration) {
	if node == w.cfg.Node || w.epochs[node] == c.epoch {
		return
	}
	w.submit(node, t, k, &pb.CounterAsk{Level: c.bucket.Level(&t.rule, now), Epoch: c.epoch}, func(r reply) {
		if r.err != nil {
			c.copied = 0
		}
	})
}
