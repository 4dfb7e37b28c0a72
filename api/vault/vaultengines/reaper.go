package vaultengines

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/audit"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/internal/tasks/following"
	"supercluster/internal/tasks/leading"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

const (
	reapEvery = time.Second
	// maxDropPause is the longest pause between attempts to drop a login.
	maxDropPause = time.Minute
	// maxTenantJobs limits the connections of a tenant on which the leader drops logins at a time, and
	// maxJobLeases the leases of each such job.
	maxTenantJobs = 8
	maxJobLeases  = 4 * dropBatch
)

// Leader is this node's part of its region. Package region implements it.
type Leader interface {
	Leads() (bool, <-chan struct{})
	Follow(ctx context.Context, from record.Positions, idle time.Duration, fn func([]record.Commit, record.Positions) error) error
}

// Reaper drops the logins of leases that have ended, while this node leads. All fields are required.
type Reaper struct {
	Engines *Engines
	Region  Leader
	// Audit records that a login has been dropped.
	Audit func(*audit.Entry)
	Log   *slog.Logger
	Meter metric.Meter
}

// Run runs until ctx ends.
func (r Reaper) Run(ctx context.Context) error {
	var current atomic.Pointer[term]
	if _, err := r.Meter.Int64ObservableGauge("supercluster.secrets.leases.failing",
		metric.WithDescription("Ended leases of the Vault API whose database logins could not be dropped, by tenant and namespace. Reported by the leader. Absent if there are none."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			if t := current.Load(); t != nil {
				t.observeFailing(o)
			}
			return nil
		})); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create the metrics of leases")
	}
	leading.While(ctx, r.Region.Leads, func(ctx context.Context) {
		t := &term{Reaper: r, leases: map[record.Key]*tracked{}, busy: map[target]bool{}, running: map[uint32]int{}}
		current.Store(t)
		defer current.Store(nil)
		t.lead(ctx)
	})
	return nil
}

// term is one period in which this node leads. It knows only when to look at a lease: each job reads
// the records again.
type term struct {
	Reaper
	jobs sync.WaitGroup

	mu     sync.Mutex
	leases map[record.Key]*tracked
	busy   map[target]bool
	// running counts the jobs of each tenant.
	running map[uint32]int
}

type tracked struct {
	lease    *Lease
	failures int
	next     time.Time
}

// target is a connection, on which one job runs at a time.
type target struct {
	tenant, namespace uint32
	mount, connection string
}

func (t *term) observeFailing(o metric.Int64Observer) {
	failing := map[[2]uint32]int64{}
	t.mu.Lock()
	for key, l := range t.leases {
		if l.failures > 0 {
			failing[[2]uint32{key.Tenant, key.Namespace}]++
		}
	}
	t.mu.Unlock()
	for ids, n := range failing {
		if in, ok := t.view().NamespaceNamed(ids[0], ids[1]); ok {
			o.Observe(n, metric.WithAttributes(attribute.String("tenant", in.Tenant), attribute.String("namespace", in.Namespace)))
		}
	}
}

func (t *term) lead(ctx context.Context) {
	t.jobs.Go(func() {
		for err := t.follow(ctx); lifecycle.Sleep(ctx, reapEvery); err = t.follow(ctx) {
			t.Log.Warn("cannot follow the leases of database logins; retrying", "error", err)
		}
	})
	for lifecycle.Sleep(ctx, reapEvery) {
		t.dispatch(ctx, time.Now())
	}
	t.jobs.Wait()
}

func (t *term) view() *registry.View { return t.Engines.store.Views().View() }

// follow reads all leases once, and then keeps them current from the region's commits.
func (t *term) follow(ctx context.Context) error {
	t.mu.Lock()
	clear(t.leases)
	t.mu.Unlock()
	v := t.view()
	for tenant := range v.Tenants() {
		for namespace := range v.Namespaces(tenant.GetName()) {
			if err := t.scan(ctx, registry.NamespaceOf(tenant.GetName(), namespace.GetName())); err != nil {
				return err
			}
		}
	}
	return t.Region.Follow(following.Lazy(ctx), v.At(), 0, func(commits []record.Commit, _ record.Positions) error {
		for i := range commits {
			for k := range commits[i].Events {
				if rec := &commits[i].Events[k].Record; IsLease(rec.Key) {
					t.track(rec)
				}
			}
		}
		return nil
	})
}

func (t *term) scan(ctx context.Context, in registry.NamespaceKey) error {
	s, err := t.Engines.Local(ctx, in)
	if err != nil || s.revision == 0 {
		return err
	}
	for rec, err := range s.records(ctx, s.under(record.KindVaultEngine, leasePrefix)) {
		if err != nil {
			return err
		}
		t.track(rec)
	}
	return nil
}

func (t *term) track(rec *record.Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := &Lease{}
	switch known := t.leases[rec.Key]; {
	case rec.Deleted || decode(rec, l) != nil:
		delete(t.leases, rec.Key)
	case known != nil:
		known.lease = l
	default:
		t.leases[rec.Key] = &tracked{lease: l}
	}
	l.Renew, l.Revoke = nil, nil // they can be large, and a job reads them again
}

// dispatch starts a job for each idle connection that has leases which are over.
func (t *term) dispatch(ctx context.Context, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	v, due := t.view(), map[target][]record.Key{}
	for key, l := range t.leases {
		at := target{key.Tenant, key.Namespace, l.lease.Mount, l.lease.Connection}
		if !now.Before(l.next) && l.lease.over(v, now) && !t.busy[at] && len(due[at]) < maxJobLeases {
			due[at] = append(due[at], key)
		}
	}
	for at, keys := range due {
		in, ok := v.NamespaceNamed(at.tenant, at.namespace)
		if !ok || v.Hold(in) != 0 || t.running[at.tenant] >= maxTenantJobs {
			continue
		}
		t.busy[at] = true
		t.running[at.tenant]++
		t.jobs.Go(func() {
			failed, err := t.reap(ctx, in, keys)
			if err != nil && ctx.Err() == nil {
				t.Log.Warn("cannot drop the database logins of ended leases; retrying",
					"tenant", in.Tenant, "namespace", in.Namespace, "connection", at.connection, "leases", len(failed), "error", err)
			}
			t.finish(at, failed)
		})
	}
}

// reap drops the logins of the leases of one connection that are still over in the latest state. It
// returns the leases for which that failed, and the first reason.
func (t *term) reap(ctx context.Context, in registry.NamespaceKey, keys []record.Key) (failed []record.Key, failure error) {
	s, err := t.Engines.Latest(ctx, in)
	if err != nil || s.view().Hold(in) != 0 {
		return keys, err
	}
	var ended []*Lease
	for _, key := range keys {
		l, err := s.end(ctx, strings.TrimPrefix(key.Name, leasePrefix), func(l *Lease) bool { return l.over(s.view(), time.Now()) })
		if l != nil {
			ended = append(ended, l)
		} else if err != nil {
			return keys, err
		}
	}
	s.drop(ctx, ended, func(l *Lease, err error) {
		if err != nil {
			failed, failure = append(failed, s.key(leasePrefix+l.ID)), cmp.Or(failure, err)
			return
		}
		t.Audit(&audit.Entry{
			Actor: systemActor, Method: "Vault/DropLogin", Verb: string(access.VerbUse), Kind: access.KindVaultPath.Name(),
			Tenant: in.Tenant, TenantUID: s.tenantUID, Namespace: in.Namespace, Names: []string{access.VaultName("update", "sys/leases/revoke/"+l.ID)},
			Outcome: audit.OutcomeOK, Reason: "dropped the login " + l.User, Revision: s.Revision,
		})
	})
	return failed, failure
}

func (t *term) finish(at target, failed []record.Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.busy, at)
	t.running[at.tenant]--
	for _, key := range failed {
		if l := t.leases[key]; l != nil {
			l.failures++
			l.next = time.Now().Add(retry.Pause(reapEvery, maxDropPause, l.failures))
		}
	}
}
