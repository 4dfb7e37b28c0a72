package xds

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/registry/workload"
	"supercluster/xds/ir"
	"supercluster/xds/pushtrace"
	"supercluster/xds/resources"
)

// variant is the resources of the canaries of some rollouts. Its publisher has tables of its own, and gets views in which the candidates
// replace the stable versions, so nothing of a candidate can reach another client. Once a rollout has ended, the variant has the stable
// version of that policy like all others. Envoys with another dialect than the newest have variants too.
type variant struct {
	rollouts  []registry.RolloutKey
	publisher *publisher
	clients   int
	// firstTenant is the tenant of the client that created it.
	firstTenant string
	stop        func()
}

// keys returns the rollouts; none for nil, which stands for the stable versions.
func (x *variant) keys() []registry.RolloutKey {
	if x == nil {
		return nil
	}
	return x.rollouts
}

// variants gives views to all publishers, and each client to the right one. Its lock is taken before that of a publisher.
type variants struct {
	stable *publisher
	pushes *pushtrace.Recorder // nil without tracing
	// due has a token when clients may have to move.
	due chan struct{}
	// settled is set after reachSettles.
	settled atomic.Bool

	mu      sync.Mutex
	view    *registry.View
	reach   *plan.Reach
	trust   *workload.Trust
	running []*registry.RolloutView
	// withdrawn is set while no leader can roll a candidate back.
	withdrawn bool
	all       []*variant
}

func newVariants(stable *publisher) *variants {
	return &variants{stable: stable, due: make(chan struct{}, 1)}
}

// apply publishes the changes from the last view to this one.
func (vs *variants) apply(v *registry.View, c registry.Changes) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	vs.view = v
	if c.All || c.Tenancy || len(c.Targets) > 0 {
		vs.running = v.RunningRollouts()
		lifecycle.Wake(vs.due)
	}
	push := vs.pushes.Begin(v.At())
	defer push.Published()
	vs.stable.applyTraced(v, c, push)
	for _, x := range vs.all {
		x.publisher.applyTraced(vs.viewOf(x), c, push)
	}
}

func (vs *variants) viewOf(x *variant) *registry.View {
	return vs.view.WithCandidates(slices.DeleteFunc(slices.Clone(vs.running), func(r *registry.RolloutView) bool {
		return !slices.Contains(x.rollouts, r.Key())
	})...)
}

// applyReach publishes what a new order of the regions changes.
func (vs *variants) applyReach(r *plan.Reach) {
	vs.mu.Lock()
	vs.reach = r
	all := slices.Clone(vs.all)
	vs.mu.Unlock()
	vs.stable.applyReach(r)
	for _, x := range all {
		x.publisher.applyReach(vs.reachFor(x.publisher.dialect, r))
	}
}

// published returns the view that all publishers have published; nil before the first.
func (vs *variants) published() *registry.View {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	return vs.view
}

// rolloutsOf returns the rollouts of which a client is a canary. The caller holds the lock.
func (vs *variants) rolloutsOf(c *client) (keys []registry.RolloutKey) {
	if vs.withdrawn || c.role == ir.RoleGRPC || c.role == ir.RoleMeshGateway {
		return nil
	}
	for _, r := range vs.running {
		if r.HasCanary(c.key) {
			keys = append(keys, r.Key())
		}
	}
	return keys
}

// attach returns a client's audience in the variant that it belongs to.
func (vs *variants) attach(c *client) (*audience, error) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	return vs.attachTo(vs.rolloutsOf(c), c)
}

func (vs *variants) attachTo(keys []registry.RolloutKey, c *client) (*audience, error) {
	if len(keys) == 0 && c.dialect == (resources.Dialect{}) || c.role == ir.RoleMeshGateway {
		return vs.stable.attach(c)
	}
	if err := vs.admitPaths(c); err != nil {
		return nil, err
	}
	x := vs.variantOf(keys, c.dialect)
	if x.clients++; x.clients == 1 {
		x.firstTenant = c.namespace.Tenant
	}
	a, err := x.publisher.attach(c)
	if err != nil {
		vs.leave(x)
		return nil, err
	}
	release := a.release
	a.variant, a.release = x, func() {
		release()
		vs.mu.Lock()
		defer vs.mu.Unlock()
		vs.leave(x)
	}
	return a, nil
}

// variantOf returns the variant of some rollouts in a dialect. Its first client creates it.
func (vs *variants) variantOf(keys []registry.RolloutKey, d resources.Dialect) *variant {
	if at := slices.IndexFunc(vs.all, func(x *variant) bool { return slices.Equal(x.rollouts, keys) && x.publisher.dialect == d }); at >= 0 {
		return vs.all[at]
	}
	like := vs.stable
	p := newPublisher(like.cache, like.region, like.log, like.stats)
	p.joinDelay = like.joinDelay
	p.node, p.domains, p.secrets, p.reach, p.dialect = like.node, like.domains, like.secrets, vs.reachFor(d, vs.reach), d
	if d.Workload {
		p.trust = vs.trust
	}
	ctx, cancel := context.WithCancel(context.Background())
	var timers sync.WaitGroup
	x := &variant{rollouts: keys, publisher: p, stop: func() { cancel(); timers.Wait() }}
	p.apply(vs.viewOf(x), registry.Changes{All: true})
	timers.Go(func() { p.runEnds(ctx) })
	timers.Go(func() { p.runDeferred(ctx) })
	timers.Go(func() { p.runOutbound(ctx) })
	vs.all = append(vs.all, x)
	return x
}

// leave ends a variant when its last client leaves.
func (vs *variants) leave(x *variant) {
	if x.clients--; x.clients > 0 {
		return
	}
	x.stop()
	vs.all = slices.DeleteFunc(vs.all, func(o *variant) bool { return o == x })
	x.publisher.mu.Lock()
	defer x.publisher.mu.Unlock()
	for _, t := range x.publisher.tenants {
		if ks := t.kinds[envoyClients]; ks != nil {
			x.publisher.cache.forgetHeldOf(ks.tenant)
		}
	}
}

// withdraw sets whether candidates are withdrawn, and reports whether there are rollouts or variants.
func (vs *variants) withdraw(withdrawn bool) (busy bool) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	vs.withdrawn = withdrawn
	return len(vs.running) > 0 || slices.ContainsFunc(vs.all, func(x *variant) bool { return len(x.rollouts) > 0 })
}

// place moves a session to the variant that it belongs to. Only one goroutine calls it.
func (vs *variants) place(s *session) error {
	vs.mu.Lock()
	keys := vs.rolloutsOf(s.client)
	if slices.Equal(keys, s.variant.keys()) {
		vs.mu.Unlock()
		return nil
	}
	a, err := vs.attachTo(keys, s.client)
	vs.mu.Unlock()
	if err != nil {
		return err
	}
	s.movedAt.Store(time.Now().UnixNano())
	release, err := s.move(a)
	release()
	s.wake()
	return err
}

const (
	// placeEvery is how often clients are checked while a rollout runs, for those that connected during a change.
	placeEvery = time.Second
	// withdrawAfter is how long canaries keep candidates without a leader. An election takes far less.
	withdrawAfter = 15 * time.Second
)

// runVariants keeps each client in its variant until ctx ends.
func (s *Server) runVariants(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.variants.due:
		case <-again:
		}
		if again = nil; !s.variants.withdraw(s.cfg.Leaderless != nil && s.cfg.Leaderless() >= withdrawAfter) {
			continue
		}
		for _, st := range s.snapshot() {
			if err := s.variants.place(st.session.Load()); err != nil {
				st.end(err)
			}
		}
		again = time.After(placeEvery)
	}
}
