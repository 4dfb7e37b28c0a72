package health

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/internal/base/election"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/internal/security/redact/redacturl"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	// maxPerWrite bounds the transitions in one operation, so that other writes in the shared log do not wait long.
	maxPerWrite = 64
	// maxConcurrentWrites bounds the operations proposed at a time.
	maxConcurrentWrites = 16
	// maxWaiters bounds the reports that wait for the write of one check. The oldest ones time out.
	maxWaiters   = 1024
	writeTimeout = 5 * time.Second
	minBackoff   = 100 * time.Millisecond
	maxBackoff   = 2 * time.Second
)

// written reports that a transition is in the store.
type written struct {
	key      registry.CheckKey
	revision uint64
}

// writer writes transitions to the store. Those that queue while a round of writes is in flight form the next round.
// Only the newest transition of each check is kept, which bounds the queue, and no timer delays a write.
type writer struct {
	cfg     Config
	log     *slog.Logger
	metrics *metrics
	wake    chan struct{}
	// written is read by the loop. A check leaves inFlight only after the loop received its revision.
	written chan []written

	mu       sync.Mutex
	pending  map[registry.CheckKey]transition
	reasons  map[registry.CheckKey]latestReason
	inFlight map[registry.CheckKey]struct{}
}

func newWriter(cfg Config, m *metrics) *writer {
	return &writer{
		cfg: cfg, log: cfg.Log, metrics: m,
		wake: make(chan struct{}, 1), written: make(chan []written),
		pending: map[registry.CheckKey]transition{}, inFlight: map[registry.CheckKey]struct{}{},
		reasons: map[registry.CheckKey]latestReason{},
	}
}

// add queues transitions.
func (w *writer) add(ts ...transition) {
	if len(ts) == 0 {
		return
	}
	w.mu.Lock()
	for _, t := range ts {
		if older := w.pending[t.key].waiters; len(older) > 0 {
			t.waiters = append(older[max(0, len(older)-maxWaiters):], t.waiters...)
		}
		w.pending[t.key] = t
		delete(w.reasons, t.key)
	}
	w.mu.Unlock()
	w.signal()
}

func (w *writer) signal() {
	lifecycle.Wake(w.wake)
}

// forget drops the queued transition of a check. A write in flight is not retried.
func (w *writer) forget(k registry.CheckKey) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending[k].notify(0)
	delete(w.pending, k)
	delete(w.reasons, k)
	delete(w.inFlight, k)
}

// holds reports whether a transition of the check is queued or in flight.
func (w *writer) holds(k registry.CheckKey) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, queued := w.pending[k]
	_, inFlight := w.inFlight[k]
	return queued || inFlight
}

// run writes transitions until ctx ends.
func (w *writer) run(ctx context.Context) error {
	backoff := retry.Backoff{First: minBackoff, Max: maxBackoff}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.wake:
		}
		if w.flush(ctx) {
			backoff.Reset()
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(backoff.Next()):
			w.signal()
		}
	}
}

// flush writes everything queued. It returns false if something has to be retried.
func (w *writer) flush(ctx context.Context) bool {
	queued := w.takeAll()
	groups := w.group(queued)
	left := make([][]item, len(groups))
	var g errgroup.Group
	g.SetLimit(maxConcurrentWrites)
	for i, items := range groups {
		g.Go(func() error {
			left[i] = w.write(ctx, items)
			return nil
		})
	}
	_ = g.Wait() // the functions return no errors
	ok := true
	for _, items := range left {
		if len(items) > 0 {
			ok = false
			w.putBack(items)
		}
	}
	return ok || ctx.Err() != nil
}

// item is a transition and the operation that writes it.
type item struct {
	transition
	op record.Op
}

func (w *writer) takeAll() []transition {
	w.mu.Lock()
	defer w.mu.Unlock()
	queued := make([]transition, 0, len(w.pending))
	for k, t := range w.pending {
		queued = append(queued, t)
		w.inFlight[k] = struct{}{}
	}
	clear(w.pending)
	return queued
}

// group makes the operations and groups them by tenant, since an operation has one tenant. It drops transitions whose
// check was deleted.
func (w *writer) group(queued []transition) [][]item {
	view := w.cfg.Views.View()
	var groups [][]item
	open := map[uint32]int{} // group of each tenant that has room
	for _, t := range queued {
		in, ok := view.Instance(t.key.Instance)
		if !ok {
			w.done(t, 0)
			continue
		}
		op, err := registry.CheckStatusOp(in, t.state.Status(t.key.ID, w.cfg.Node), registry.Write{
			Writer: record.Writer{Time: time.Now().UnixNano(), Actor: "health/" + w.cfg.Node},
		})
		if err != nil {
			w.log.Debug("health: dropping a transition whose check no longer exists", "check", t.key, "error", err)
			w.done(t, 0)
			continue
		}
		i, ok := open[op.Tenant]
		if !ok || len(groups[i]) == maxPerWrite {
			i = len(groups)
			open[op.Tenant] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], item{transition: t, op: op})
	}
	return groups
}

// write proposes a group as one operation and returns the transitions to retry.
func (w *writer) write(ctx context.Context, items []item) []item {
	revision, err := w.propose(ctx, merge(items))
	switch {
	case err == nil:
		w.metrics.wrote(ctx, items)
		w.logWritten(items, revision)
		w.report(ctx, items, revision)
		for _, it := range items {
			w.done(it.transition, revision)
		}
		return nil
	case !lasting(err):
		w.log.Debug("health: cannot write transitions; retrying", "checks", len(items), "error", err)
		return items
	case len(items) > 1:
		// One of the checks was deleted, which fails the whole operation: write each transition alone.
		var again []item
		for _, it := range items {
			again = append(again, w.write(ctx, []item{it})...)
		}
		return again
	default:
		w.log.Debug("health: cannot write a transition because its check was deleted", "check", items[0].key, "error", err)
		w.done(items[0].transition, 0)
		return nil
	}
}

func (w *writer) propose(ctx context.Context, op record.Op) (revision uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, election.Timeout(w.cfg.ElectionTimeout).Extend(writeTimeout, 1))
	defer cancel()
	res, err := w.cfg.Propose(ctx, op)
	if err == nil {
		err = registry.Outcome(op, res)
	}
	return res.Revision, err
}

// report sends the written transitions to the loop, before the checks leave inFlight.
func (w *writer) report(ctx context.Context, items []item, revision uint64) {
	done := make([]written, len(items))
	for i, it := range items {
		done[i] = written{key: it.key, revision: revision}
	}
	select {
	case w.written <- done:
	case <-ctx.Done():
	}
}

func (w *writer) logWritten(items []item, revision uint64) {
	for _, it := range items {
		if it.sameHealth {
			continue
		}
		w.log.Info("health: check changed", "service", it.key.Instance.Service.Name, "instance", it.key.Instance.ID,
			"check", it.key.ID, "health", word(it.state.Health.String(), "HEALTH_"),
			"output", redacturl.All(it.state.Output), "revision", revision)
	}
}

// merge combines the transactions of several transitions into one, which succeeds only if each of them would.
func merge(items []item) record.Op {
	op := items[0].op
	if len(items) == 1 {
		return op
	}
	txn := *op.Txn
	txn.Compare, txn.Then, txn.Else = nil, nil, nil
	for _, it := range items {
		txn.Compare = append(txn.Compare, it.op.Txn.Compare...)
		txn.Then = append(txn.Then, it.op.Txn.Then...)
		txn.Else = append(txn.Else, it.op.Txn.Else...)
	}
	op.Txn = &txn
	return op
}

// done removes a check from inFlight. revision is 0 if the transition was dropped.
func (w *writer) done(t transition, revision uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.inFlight, t.key)
	t.notify(revision)
}

// notify tells the waiters of a transition its revision, or 0 if it was dropped.
func (t transition) notify(revision uint64) {
	for _, waiter := range t.waiters {
		waiter <- revision
	}
}

// putBack queues failed transitions again, unless the check was forgotten or has a newer one.
func (w *writer) putBack(items []item) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, it := range items {
		_, inFlight := w.inFlight[it.key]
		next, newer := w.pending[it.key]
		delete(w.inFlight, it.key)
		switch {
		case newer:
			next.waiters = append(it.waiters, next.waiters...)
			w.pending[it.key] = next
		case inFlight:
			w.pending[it.key] = it.transition
		default:
			it.notify(0)
		}
	}
}
