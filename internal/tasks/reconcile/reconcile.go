// Package reconcile is the work queue of a leader that keeps derived records in step with their sources.
//
// A Queue serves one term of the leader. Its owner scans the store, and marks the key of everything that may need work as dirty.
// Run then uses two goroutines. One follows the commits after the scan, and lets the owner mark the keys that they affect. The
// other runs passes, one at a time: at the start, after a key is marked, and periodically while something has failed. In a pass, the
// owner calls Take and then Reconcile, which waits for the view and runs the steps in parallel.
//
// Invariants:
//
//	I1 a key that is marked during its step gets another step, and no two steps of a key overlap
//	I2 a step sees a view with every commit that was read before its key was taken
//	I3 a key whose step has failed becomes dirty again after its backoff, until a step succeeds
//
// The queue shares its lock with the owner, so that the keys change together with the owner's state. The lock is not held during
// Config.Pass and the steps. Run, Await and Reconcile take it, and the caller of any other method must hold it.
package reconcile

import (
	"context"
	"iter"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/internal/tasks/following"
)

// Config configures a Queue for commits of type C at positions of type P.
type Config[C, P any] struct {
	Lock  sync.Locker
	Views interface {
		Wait(context.Context, P) error
	}
	// Note marks the keys that commits affect. It is called with the lock.
	Note func([]C)
	// Pass does one pass. It returns true to get another even if no key has failed.
	Pass    func(context.Context) (again bool, err error)
	Workers int
	// Retries are Period apart, plus PerFailure for each failed key. They omit a key during its backoff, which doubles from Period
	// to MaxBackoff. Without MaxBackoff there is none.
	Period, PerFailure, MaxBackoff time.Duration
}

// Queue has the keys of type K that need work.
type Queue[K comparable, C, P any] struct {
	cfg  Config[C, P]
	wake chan struct{}
	at   P // of the last commit that was read
	// dirty is true for the keys that are urgent.
	dirty  map[K]bool
	failed map[K]failure
	// pending is set from Wake until Take, and passing during a pass.
	pending, passing bool
}

type failure struct {
	err   error
	count int
	due   time.Time
}

// New returns an empty Queue.
func New[K comparable, C, P any](cfg Config[C, P]) *Queue[K, C, P] {
	return &Queue[K, C, P]{cfg: cfg, wake: make(chan struct{}, 1), dirty: map[K]bool{}, failed: map[K]failure{}, pending: true}
}

// Run follows the commits after the position of the scan and runs passes, until either fails or ctx ends.
func (q *Queue[K, C, P]) Run(ctx context.Context, from P, follow func(context.Context, P, time.Duration, func([]C, P) error) error) error {
	q.cfg.Lock.Lock()
	q.at, q.passing = from, true
	q.cfg.Lock.Unlock()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return follow(following.Lazy(ctx), from, 0, q.note) })
	g.Go(func() error { return q.work(ctx) })
	return g.Wait()
}

func (q *Queue[K, C, P]) note(commits []C, at P) error {
	q.cfg.Lock.Lock()
	defer q.cfg.Lock.Unlock()
	q.cfg.Note(commits)
	q.at = at
	return nil
}

func (q *Queue[K, C, P]) work(ctx context.Context) error {
	var timer <-chan time.Time
	for {
		again, err := q.cfg.Pass(ctx)
		if err != nil {
			return err
		}
		q.cfg.Lock.Lock()
		q.passing = false
		if timer == nil && (again || len(q.failed) > 0) {
			timer = time.After(q.cfg.Period + time.Duration(len(q.failed))*q.cfg.PerFailure)
		}
		q.cfg.Lock.Unlock()
		select {
		case <-ctx.Done():
			return nil
		case <-q.wake:
		case <-timer:
			timer = nil
		}
		q.cfg.Lock.Lock()
		q.passing = true
		for key, f := range q.failed {
			if timer == nil && !time.Now().Before(f.due) && !q.dirty[key] {
				q.dirty[key] = false
			}
		}
		q.cfg.Lock.Unlock()
	}
}

// Mark makes a key dirty. It stays urgent if it is.
func (q *Queue[K, C, P]) Mark(key K, urgent bool) {
	q.dirty[key] = q.dirty[key] || urgent
	q.Wake()
}

// Wake requests a pass.
func (q *Queue[K, C, P]) Wake() {
	q.pending = true
	lifecycle.Wake(q.wake)
}

// Take removes all urgent keys, and others until it has limit keys. It returns them with their urgency. The rest get another pass.
func (q *Queue[K, C, P]) Take(limit int) map[K]bool {
	taken := map[K]bool{}
	for key, urgent := range q.dirty {
		if urgent || len(taken) < limit {
			taken[key] = urgent
			delete(q.dirty, key)
		}
	}
	q.pending = false
	if len(q.dirty) > 0 {
		q.Wake()
	}
	return taken
}

// Await waits until the view shows the commits that have been read.
func (q *Queue[K, C, P]) Await(ctx context.Context) error {
	q.cfg.Lock.Lock()
	at := q.at
	q.cfg.Lock.Unlock()
	return q.cfg.Views.Wait(ctx, at)
}

// Reconcile calls Await, and then step for each key. The failure of a step is not returned, but retried.
func (q *Queue[K, C, P]) Reconcile(ctx context.Context, keys iter.Seq[K], step func(context.Context, K) error) error {
	if err := q.Await(ctx); err != nil {
		return err
	}
	var g errgroup.Group
	g.SetLimit(q.cfg.Workers)
	for key := range keys {
		if ctx.Err() != nil {
			break
		}
		g.Go(func() error {
			q.finish(key, step(ctx, key))
			return nil
		})
	}
	return g.Wait()
}

func (q *Queue[K, C, P]) finish(key K, err error) {
	q.cfg.Lock.Lock()
	defer q.cfg.Lock.Unlock()
	if err == nil {
		delete(q.failed, key)
		return
	}
	count := q.failed[key].count + 1
	q.failed[key] = failure{err, count, time.Now().Add(retry.Pause(q.cfg.Period, q.cfg.MaxBackoff, count))}
}

// IsDirty reports whether a key waits for a pass.
func (q *Queue[K, C, P]) IsDirty(key K) bool {
	_, dirty := q.dirty[key]
	return dirty
}

// Idle reports whether no pass is running or requested. If so, the commits up to the position have had their steps.
func (q *Queue[K, C, P]) Idle() (P, bool) { return q.at, !q.pending && !q.passing }

// Settled reports whether no key is dirty, and no key has failed with a temporary error.
func (q *Queue[K, C, P]) Settled(temporary func(error) bool) bool {
	for _, f := range q.failed {
		if temporary(f.err) {
			return false
		}
	}
	return len(q.dirty) == 0
}
