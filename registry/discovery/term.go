package discovery

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

// scanEvery is the shortest interval between two searches for instances whose resource is gone. A
// search after the first finds only what a concurrent write has left behind.
const scanEvery = time.Minute

// term holds the workers of one period in which this node leads.
type term struct {
	*Runner
	running sync.WaitGroup
	scanned time.Time

	mu      sync.Mutex
	memos   map[registry.Ref]*memos // what earlier leaders stored, until a worker takes it
	workers map[registry.Ref]*worker
	// claims has the name of the resource that imports each service.
	claims map[registry.ServiceKey]string
}

// run passes each view to the workers until ctx ends, and waits for them.
func (t *term) run(ctx context.Context) {
	defer t.running.Wait()
	_ = t.cfg.Views.Follow(ctx, func(v *registry.View, c registry.Changes) error { // fails only if this function does
		t.mu.Lock()
		defer t.mu.Unlock()
		if c.All || time.Since(t.scanned) > scanEvery {
			t.scan(ctx, v)
		}
		if c.All || c.Tenancy || c.Discoveries {
			t.startAll(ctx, v)
		}
		t.deliver(v, c)
		return nil
	})
}

// scan starts a worker for the origin of each imported instance, and restores the claims.
func (t *term) scan(ctx context.Context, v *registry.View) {
	first := t.scanned.IsZero()
	t.scanned = time.Now()
	var origins []registry.Ref
	for s := range v.AllServices() {
		last := ""
		for _, in := range s.Local() {
			if name := in.Instance.GetOrigin().GetDiscovery(); name != "" && name != last {
				last, origins = name, append(origins, refTo(s.Key.In(), name))
			}
		}
		if first && last != "" {
			t.claims[s.Key] = last
		}
	}
	for _, ref := range slices.AppendSeq(origins, maps.Keys(t.memos)) {
		t.start(ctx, ref)
	}
}

func (t *term) startAll(ctx context.Context, v *registry.View) {
	for tenant := range v.Tenants() {
		for _, d := range v.TenantDiscoveries(tenant.GetName()) {
			t.start(ctx, refTo(registry.NamespaceOf(tenant.GetName(), d.Message.GetNamespace()), d.Message.GetName()))
		}
	}
}

func refTo(in registry.NamespaceKey, name string) registry.Ref {
	return registry.Ref{NamespaceKey: in, Kind: record.KindDiscovery, Name: name}
}

// start starts the worker of a resource unless it runs.
func (t *term) start(ctx context.Context, ref registry.Ref) {
	if t.workers[ref] != nil {
		return
	}
	stored := t.memos[ref]
	if stored == nil {
		stored = &memos{}
	}
	w := newWorker(t, ref, stored)
	delete(t.memos, ref)
	t.workers[ref] = w
	t.running.Go(func() { w.run(ctx) })
}

func (t *term) deliver(v *registry.View, c registry.Changes) {
	if len(t.workers) == 0 {
		return
	}
	changed := map[registry.NamespaceKey][]string{}
	for k := range c.Services {
		changed[k.In()] = append(changed[k.In()], k.Name)
	}
	for ref, w := range t.workers {
		if services := changed[ref.NamespaceKey]; len(services) > 0 || c.All || c.Tenancy || c.Discoveries {
			w.views.put(v, services, c.All || c.Tenancy)
			lifecycle.Wake(w.wake)
			w.exporter.notify(services, c.All)
		}
	}
}

// retire forgets a worker that has nothing left to do, unless its resource exists again.
func (t *term) retire(ref registry.Ref) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, exists := t.cfg.Views.View().Discovery(ref.NamespaceKey, ref.Name); exists {
		return false
	}
	delete(t.workers, ref)
	maps.DeleteFunc(t.claims, func(k registry.ServiceKey, name string) bool { return name == ref.Name && k.In() == ref.NamespaceKey })
	return true
}

// claim gives a service to a resource unless another has it, and returns the name of the owner.
func (t *term) claim(ref registry.Ref, service string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := ref.Service(service)
	if t.claims[k] == "" {
		t.claims[k] = ref.Name
	}
	return t.claims[k]
}

// release ends the claim of a resource on a service, if it has one.
func (t *term) release(ref registry.Ref, service string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if k := ref.Service(service); t.claims[k] == ref.Name {
		delete(t.claims, k)
	}
}

// worker returns the worker of a resource, or nil. t may be nil.
func (t *term) worker(ref registry.Ref) *worker {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.workers[ref]
}

func (t *term) allWorkers() []*worker {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.workers))
}

// deleted counts the deleted resources of a tenant that still have registrations in their source.
func (t *term) deleted(v *registry.View, tenant string) (n int) {
	for _, w := range t.allWorkers() {
		if _, exists := v.Discovery(w.ref.NamespaceKey, w.ref.Name); !exists && w.ref.Tenant == tenant && w.exporter.active.Load() {
			n++
		}
	}
	return n
}

// viewBox holds the newest view for a worker, and the services that differ from the one it took last.
type viewBox struct {
	mu       sync.Mutex
	view     *registry.View
	services set[string]
	all      bool
}

func (b *viewBox) put(v *registry.View, services []string, all bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.view, b.all = v, b.all || all
	for _, name := range services {
		b.services.add(name)
	}
}

// take returns a nil view if there is no newer one.
func (b *viewBox) take() (v *registry.View, services set[string], all bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	v, services, all = b.view, b.services, b.all
	b.view, b.services, b.all = nil, nil, false
	return v, services, all
}
