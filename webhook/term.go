package webhook

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// term holds the workers of one period in which this node leads.
type term struct {
	*Runner
	ctx     context.Context // ends with the term
	history string

	mu      sync.Mutex
	view    *registry.View         // the view that the workers match
	workers map[record.Key]*worker // by the key of the position
	stored  map[record.Key]*pb.WebhookPosition
}

// beginTerm reads the positions that earlier leaders have stored.
func (r *Runner) beginTerm(ctx context.Context) (*term, error) {
	t := &term{Runner: r, ctx: ctx, history: r.cfg.Region.HistoryID(), workers: map[record.Key]*worker{}}
	if t.history == "" {
		return nil, fault.New(fault.Unavailable, "the region has no history ID yet")
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := r.catchUp(ctx); err != nil {
		return nil, err
	}
	if err := t.load(ctx); err != nil {
		return nil, err
	}
	t.sync()
	return t, nil
}

// sync makes the workers match the webhooks of the current view.
func (t *term) sync() {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := t.cfg.Views.View()
	if v == t.view || t.ctx.Err() != nil {
		return
	}
	t.view = v
	before := t.workers
	t.workers = make(map[record.Key]*worker, len(before))
	for tenant := range v.Tenants() {
		all := v.TenantWebhooks(tenant.GetName())
		// Concurrent writes can exceed the limit, so the oldest webhooks take precedence.
		slices.SortStableFunc(all, func(a, b *registry.WebhookView) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
		for i, hook := range all {
			key := positionKey(hook.Key)
			t.workers[key] = t.workerFor(hook, i >= registry.MaxWebhooks, before[key])
			delete(before, key)
		}
	}
	for _, w := range before {
		w.stop()
	}
}

// workerFor returns old if it runs this version of a webhook, or else replaces it. old may be nil.
func (t *term) workerFor(hook *registry.WebhookView, excess bool, old *worker) *worker {
	position := t.stored[positionKey(hook.Key)]
	if old != nil {
		if old.hook.Written == hook.Written && old.excess == excess {
			return old
		}
		old.stop()
		position = old.progress.snapshot()
	}
	if position.GetCreateRevision() != hook.CreateRevision {
		position = &pb.WebhookPosition{CreateRevision: hook.CreateRevision, History: t.history, Revision: hook.CreateRevision - 1}
	}
	return t.startWorker(hook, excess, proto.CloneOf(position))
}

// end stops all workers. The context of the term must have ended.
func (t *term) end() {
	for _, w := range t.running() {
		w.stop()
	}
}

func (t *term) running() map[record.Key]*worker {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.workers)
}

func (t *term) startWorker(hook *registry.WebhookView, excess bool, position *pb.WebhookPosition) *worker {
	m := hook.Message
	ctx, cancel := context.WithCancel(t.ctx)
	var running sync.WaitGroup
	w := &worker{
		term: t, hook: hook, kinds: registry.SelectedKinds(m), excess: excess, progress: progress{position: position},
		log:  t.cfg.Log.With("tenant", m.GetTenant(), "namespace", m.GetNamespace(), "webhook", m.GetName()),
		stop: func() { cancel(); running.Wait() },
	}
	running.Go(func() { w.run(ctx) })
	return w
}
