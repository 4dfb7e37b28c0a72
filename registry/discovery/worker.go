package discovery

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/discoveryspec"
)

// worker keeps the instances of one discovery resource equal to its source. After the resource is
// deleted, it removes them and ends. Only its own goroutine uses the fields below report.
type worker struct {
	*term
	ref      registry.Ref
	log      *slog.Logger
	exporter *exporter
	wake     chan struct{}
	confirms chan chan<- confirmation
	views    viewBox
	errors   atomic.Uint64
	report   atomic.Pointer[report]

	resource *registry.DiscoveryView // nil if it is deleted
	session  *session                // nil if it is deleted or paused
	link     link
	source   *source
	problems problems
	ledger
	writer
	guard       guard
	storedGuard guardMemo
	// behindSince is the time of the oldest change that is not written, or zero.
	behindSince time.Time
	// lastContact is when the source last responded to an earlier session.
	lastContact time.Time
}

// confirmation is the result of a request to remove the held instances.
type confirmation struct {
	removed int
	err     error
}

func newWorker(t *term, ref registry.Ref, stored *memos) *worker {
	w := &worker{
		term: t, ref: ref, log: t.cfg.Log.With("tenant", ref.Tenant, "namespace", ref.Namespace, "discovery", ref.Name),
		wake: make(chan struct{}, 1), confirms: make(chan chan<- confirmation),
		guard: newGuard(stored.guard, time.Now()), storedGuard: stored.guard, writer: writer{limit: maxBatch},
	}
	w.source = newSource(nil, &w.problems)
	w.exporter = &exporter{worker: w, wake: make(chan struct{}, 1), stored: stored.export}
	w.exporter.active.Store(true)
	w.views.put(t.cfg.Views.View(), nil, true)
	return w
}

func (w *worker) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	defer w.endSession()
	running.Go(func() { w.exporter.run(ctx) })
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		wake := w.wake
		if w.step(ctx) {
			lifecycle.Wake(w.wake)
		} else if w.finished() && w.retire(w.ref) {
			return
		} else if w.writeErr != nil {
			wake = nil // retry with the next tick
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-ticker.C:
			w.retryBlocked()
		case reply := <-w.confirms:
			reply <- w.confirm(ctx)
		}
	}
}

// step takes in what has changed and makes at most one write. It reports whether more may be left to write.
func (w *worker) step(ctx context.Context) (more bool) {
	defer w.publish()
	w.observe()
	v, now := w.cfg.Views.View(), time.Now()
	w.configure(ctx, v)
	w.receive()
	renamed := len(w.source.renamed) > 0
	w.reconcile(v, now)
	w.checkSelection(renamed)
	if w.paused() {
		return false
	}
	err := w.saveGuard(ctx, now)
	if err == nil {
		more, err = w.write(ctx, v)
	}
	if err != nil && ctx.Err() == nil {
		if w.countError(ctx); w.writeErr == nil {
			w.log.Warn("cannot write imported instances; retrying", "error", err)
		}
	}
	if w.writeErr = err; len(w.adds)+len(w.updates)+len(w.removals) == 0 {
		w.behindSince, w.quotaErr = time.Time{}, nil
	}
	return more
}

func (w *worker) paused() bool {
	return w.cfg.Paused || w.resource != nil && w.resource.Message.GetPaused()
}

// mayRemove reports whether the absence of an instance from the source is certain.
func (w *worker) mayRemove() bool { return w.resource == nil || w.link.current() }

func (w *worker) finished() bool {
	return w.resource == nil && w.owned.size == 0 && w.storedGuard == guardMemo{} && !w.exporter.active.Load()
}

// configure starts, restarts or stops the provider to match the resource and its secrets.
func (w *worker) configure(ctx context.Context, v *registry.View) {
	was := w.resource
	w.resource, _ = v.Discovery(w.ref.NamespaceKey, w.ref.Name)
	d := w.resource
	if d == nil {
		w.guard.reset()
	}
	switch runs := d != nil && !w.paused(); {
	case d != nil && (was == nil || was.CreateRevision != d.CreateRevision): // it inherits no figures from a deleted resource
		w.endSession()
		w.errors.Store(0)
		w.lastContact, w.lastChange = time.Time{}, time.Time{}
	case !runs && w.session == nil && (d == nil) == (was == nil):
		return
	case runs && w.session != nil && w.session.access.serves(v, d.Message, d.TenantBound):
		return
	}
	w.endSession()
	w.link, w.problems, w.source = link{}, problems{}, newSource(nil, &w.problems)
	w.restart()
	if d == nil {
		return
	}
	w.guard.Guard, w.source.spec = discoveryspec.GuardOf(d.Message), d.Message
	if !w.paused() {
		w.session = w.startSession(ctx, v, d)
	}
}

func (w *worker) endSession() {
	if w.session != nil {
		w.session.stop()
		l, _ := w.session.inbox.peek()
		w.session, w.lastContact = nil, cmp.Or(l.contact, w.lastContact)
	}
}

// receive takes in what the provider has reported.
func (w *worker) receive() {
	if w.session == nil {
		return
	}
	n, l := w.session.inbox.take()
	if l.current() && !w.link.current() {
		w.log.Info("following the source")
	}
	if l.current() && !w.link.current() || n.keep != nil {
		w.markAll(w.unsure)
	}
	if w.link = l; n.keep != nil {
		w.keep = n.keep
	}
	if w.source.apply(n); w.behindSince.IsZero() {
		w.behindSince = n.since
	}
	if n.problems != nil {
		w.problems.clear(ofProvider)
		for group, reason := range n.problems {
			w.problems.set(problemKey{ofProvider, key{id: group}}, group, w.session.access.redact(reason))
		}
	}
}

// saveGuard stores what the next leader must know about the removals that are about to be written.
func (w *worker) saveGuard(ctx context.Context, now time.Time) error {
	var memo guardMemo
	if w.resource != nil {
		memo = w.guard.memo(now, w.present(), w.storedGuard)
	}
	if memo == w.storedGuard || !w.mayRemove() {
		return nil
	}
	var value any
	if memo != (guardMemo{}) {
		value = memo
	}
	err := w.storeMemo(ctx, w.ref, guardPart, value)
	if err == nil {
		w.storedGuard = memo
	}
	return err
}

// confirm removes the instances that the guard holds.
func (w *worker) confirm(ctx context.Context) confirmation {
	if w.step(ctx); w.missing.size == 0 && w.link.current() {
		return confirmation{}
	}
	if !w.link.current() {
		return confirmation{err: fault.New(fault.Conflict, "the provider of %s is not following its source, so it removes nothing", w.ref).
			WithHint("see `supercluster discovery status %s`; deleting the resource removes all of its instances", w.ref.Name)}
	}
	held := w.missing.size
	w.log.Info("removing the held instances after a confirmation", "instances", held)
	w.guard.reset()
	w.releaseAll()
	for w.step(ctx) && len(w.removals) > 0 {
		continue
	}
	return confirmation{held, w.writeErr}
}

func (w *worker) countError(ctx context.Context) {
	w.errors.Add(1)
	w.metrics.errors.Add(ctx, 1)
}
