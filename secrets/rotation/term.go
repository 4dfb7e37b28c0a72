package rotation

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/following"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxSleep bounds the effect that a step of the wall clock has on the schedule.
const maxSleep = time.Minute

// term is one period in which this node leads.
type term struct {
	*Runner
	ctx  context.Context // ends with the term
	wake chan struct{}
	jobs sync.WaitGroup

	mu                sync.Mutex
	queue             *queue
	scheduled, manual slots
	// busy has the secrets that a job works on. The channel is closed when the job ends.
	busy map[registry.Ref]chan struct{}
	// failedCalls identifies the most recent manual requests that failed.
	failedCalls []string
}

// lead starts the jobs that are due until ctx ends.
func (r *Runner) lead(ctx context.Context) {
	t := &term{
		Runner: r, ctx: ctx, wake: make(chan struct{}, 1),
		queue: newQueue(), scheduled: slots{}, manual: slots{}, busy: map[registry.Ref]chan struct{}{},
	}
	t.jobs.Go(func() {
		for err := t.follow(); lifecycle.Sleep(ctx, firstBackoff); err = t.follow() {
			r.cfg.Log.Warn("cannot follow the changes of secrets; retrying", "error", err)
		}
	})
	r.term.Store(t)
	for ctx.Err() == nil {
		timer := time.NewTimer(t.dispatch(time.Now()))
		select {
		case <-ctx.Done():
		case <-t.wake:
		case <-timer.C:
		}
		timer.Stop()
	}
	t.mu.Lock() // a manual job that has seen a live context is registered by now
	r.term.Store(nil)
	t.mu.Unlock()
	t.jobs.Wait()
}

// follow scans all secrets once, and then keeps the queue current from the region's commits.
func (t *term) follow() error {
	v := t.cfg.View()
	for s := range rotated(v) {
		if key, err := registry.ResourceKey(v, refOf(s.Message)); err == nil {
			t.enqueue(t.entryOf(key, s.Message, s.ModifyRevision))
		}
	}
	return t.cfg.Region.Follow(following.Lazy(t.ctx), v.At(), 0, func(commits []record.Commit, _ record.Positions) error {
		for i := range commits {
			for k := range commits[i].Events {
				if rec := &commits[i].Events[k].Record; rec.Key.Kind == record.KindSecret {
					m := &pb.Secret{}
					if rec.Deleted || proto.Unmarshal(rec.Value, m) != nil {
						m = nil
					}
					t.enqueue(t.entryOf(rec.Key, m, commits[i].Position.Revision))
				}
			}
		}
		return nil
	})
}

func (t *term) enqueue(e *entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queue.set(e) {
		t.notify()
	}
}

func (t *term) notify() { lifecycle.Wake(t.wake) }

// heldPause is how often the leader checks whether the namespace of a due secret is still held.
const heldPause = time.Second

// dispatch starts the due jobs that have a free slot, and returns the time until the next is due.
func (t *term) dispatch(now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	sleep, full, v := maxSleep, map[pool]bool{}, t.cfg.View()
	t.queue.byTime.Scan(func(e *entry) bool {
		if e.due.After(now) {
			sleep = min(sleep, e.due.Sub(now))
			return false
		}
		if v.Hold(e.ref.NamespaceKey) != 0 { // another store rotates it, or is about to
			sleep = min(sleep, heldPause)
			return true
		}
		if lane := (pool{e.ref.Tenant, e.target}); t.busy[e.ref] == nil && !full[lane] {
			if full[lane] = !t.scheduled.take(e.pools()); !full[lane] {
				t.busy[e.ref] = make(chan struct{})
				t.jobs.Go(func() { t.work(e) })
			}
		}
		return t.scheduled[pool{}] < maxJobs
	})
	return sleep
}

// work runs the job of an entry, and queues the secret again.
func (t *term) work(e *entry) {
	err := t.newJob(t.ctx, e.ref).runDue()
	v := t.cfg.View()
	var m *pb.Secret
	if key, missing := registry.ResourceKey(v, e.ref); missing == nil && key == e.key {
		if s, ok := v.Secret(e.ref.NamespaceKey, e.ref.Name); ok {
			m = s.Message
		}
	}
	next := t.entryOf(e.key, m, v.At().Data)
	switch {
	case err == nil || t.ctx.Err() != nil || next.due.IsZero():
	case fault.Is(err, fault.Sealed):
		next.due, next.failing = time.Now().Add(sealedPause), true
	default:
		t.cfg.Log.Warn("cannot update the rotation status of a secret; retrying", "tenant", e.ref.Tenant, "namespace", e.ref.Namespace, "secret", e.ref.Name, "error", err)
		next.stumbles, next.failing = e.stumbles+1, true
		next.due = later(next.due, time.Now().Add(backoff(next.stumbles)))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queue.set(next)
	t.scheduled.release(e.pools())
	t.unlock(e.ref)
}

// unlock ends the job on a secret. The caller holds t.mu.
func (t *term) unlock(ref registry.Ref) {
	close(t.busy[ref])
	delete(t.busy, ref)
	t.notify()
}
