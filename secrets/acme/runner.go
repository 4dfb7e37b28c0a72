package acme

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/acmespec"
	"supercluster/secrets/envelope"
)

const (
	scanInterval = 500 * time.Millisecond
	// These limit the attempts that work at a time, so that the slow CA of one tenant does not delay the others.
	maxAttempts       = 32
	maxTenantAttempts = 8
	// maxOpen also counts the attempts that pause. It applies to each of a tenant's two lines. CAs limit pending orders.
	maxOpen = 64
)

// Region stores the certificates and knows the proxies.
type Region interface {
	View() *registry.View
	// Commit applies a transaction, and reports whether its comparisons held. View is up to date when it returns.
	Commit(ctx context.Context, op record.Op) (bool, error)
	// Proxies counts the connected proxies of a gateway, and those that have its current configuration.
	Proxies(ctx context.Context, gateway registry.GatewayKey) (connected, current int, err error)
}

// Config configures a Runner.
type Config struct {
	Region Region
	// Key encrypts the secrets of certificates.
	Key            *envelope.Key
	AllowLinkLocal bool
	// IsServer reports whether an address belongs to a server of the region. It may be nil.
	IsServer func(netip.AddrPort) bool
	// KeepUnused is how long an automatic certificate outlives its host. If it is zero, the Runner neither
	// creates nor deletes automatic certificates.
	KeepUnused time.Duration
	Log        *slog.Logger
	// Stores, if set, selects the namespaces whose certificates are in this store. A held one never is.
	Stores func(registry.NamespaceKey) bool

	directories *directories
}

// Runner starts an attempt for each certificate that is due.
type Runner struct{ cfg Config }

// New returns a Runner. It starts nothing.
func New(cfg Config) *Runner {
	cfg.directories = &directories{byTenant: map[uint32][]string{}}
	return &Runner{cfg}
}

// term is the state of one call of Lead. Only that goroutine uses its maps.
type term struct {
	cfg     *Config
	running sync.WaitGroup
	slots   chan struct{}
	tasks   map[record.Key]*task
	tenants map[uint32]*tenant
	automatic
}

type tenant struct {
	slots chan struct{}
	// Attempts start from one of these lines. Those that have waited for a gateway do not queue behind all others again.
	fresh, resumed chan struct{}
	census         census
	// accounts is held while an account is chosen and registered, so that new certificates share one.
	accounts sync.Mutex
}

// task is what the leader remembers about a certificate until its settings change.
type task struct {
	settings *pb.ACME
	created  uint64
	cancel   context.CancelFunc
	// busy is held by the attempt, and guards the remaining fields.
	busy sync.Mutex
	// notBefore and stalls pace the attempts that could not store a time for the next one.
	notBefore time.Time
	stalls    retry.Backoff
	// waited is set if the last attempt found no gateway or proxy.
	waited bool
	// nextCheck is when the CA is asked for renewal information again.
	nextCheck time.Time
}

// Lead orders and renews certificates until ctx ends.
func (r *Runner) Lead(ctx context.Context) {
	t := &term{cfg: &r.cfg, slots: make(chan struct{}, maxAttempts), tasks: map[record.Key]*task{}}
	defer t.running.Wait()
	for ctx.Err() == nil {
		t.reconcile(ctx, time.Now())
		v := r.cfg.Region.View()
		t.cancelOutdated(v)
		t.removeOrphans(ctx, v)
		t.startDue(ctx, v, time.Now())
		lifecycle.Sleep(ctx, scanInterval)
	}
}

func (t *term) cancelOutdated(v *registry.View) {
	for key, x := range t.tasks {
		c, ok := registry.ACMECertificate(v, key)
		if ok && v.HoldAt(key) == 0 && c.CreateRevision == x.created && proto.Equal(c.Message.GetAcme(), x.settings) {
			x.settings = c.Message.GetAcme() // identical pointers compare fast
			continue
		}
		if x.cancel(); x.busy.TryLock() { // its successor waits for the cleanup
			delete(t.tasks, key)
		}
	}
}

// removeOrphans deletes the challenges of orders that have ended, including those of deleted certificates.
func (t *term) removeOrphans(ctx context.Context, v *registry.View) {
	for _, challenges := range registry.AllChallenges(v) {
		key := challenges.Key
		if c, ok := registry.ACMECertificate(v, key); key.Scope != record.ScopeRegion || ok && c.Message.GetStatus().GetOrder() != "" {
			continue
		}
		in, _ := v.NamespaceNamed(key.Tenant, key.Namespace)
		revision := v.WrittenAt(registry.Ref{NamespaceKey: in, Kind: record.KindCertificate, Name: key.Name})
		if _, err := t.cfg.commit(ctx, revision, "", record.TxnOp{Type: record.TxnDelete, Key: key}); err != nil {
			return // the next scan tries again
		}
	}
}

func (t *term) startDue(ctx context.Context, v *registry.View, now time.Time) {
	before := t.tenants
	t.tenants = map[uint32]*tenant{}
	for key, c := range registry.ACMECertificates(v) {
		if v.HoldAt(key) != 0 {
			continue
		}
		if known := before[key.Tenant]; known != nil {
			t.tenants[key.Tenant] = known
		} else if t.tenants[key.Tenant] == nil {
			t.tenants[key.Tenant] = &tenant{
				slots: make(chan struct{}, maxTenantAttempts), fresh: make(chan struct{}, maxOpen), resumed: make(chan struct{}, maxOpen),
			}
		}
		x := t.tasks[key]
		if x == nil {
			x = &task{settings: c.Message.GetAcme(), created: c.CreateRevision, cancel: func() {}, stalls: retry.Backoff{First: scanInterval, Max: 10 * time.Second}}
			t.tasks[key] = x
		}
		switch {
		case !t.unusedSince[key].IsZero(), !x.busy.TryLock():
		case x.due(c.Message, now):
			t.start(ctx, &attempt{cfg: t.cfg, key: key, task: x, tenant: t.tenants[key.Tenant], slots: t.slots})
		default:
			x.busy.Unlock()
		}
	}
}

func (x *task) due(m *pb.TLSCertificate, now time.Time) bool {
	return now.After(x.notBefore) && now.After(m.GetStatus().GetNextAttempt().AsTime()) && (now.After(x.nextCheck) || needsOrder(m, now))
}

func needsOrder(m *pb.TLSCertificate, now time.Time) bool {
	return needsRenewal(m, now) || len(m.GetStatus().GetMissingHosts()) > 0
}

func needsRenewal(m *pb.TLSCertificate, now time.Time) bool {
	return now.After(m.GetStatus().GetRenewAt().AsTime()) || !acmespec.Issued(m)
}

func (t *term) start(ctx context.Context, a *attempt) {
	ctx, cancel := context.WithCancel(ctx)
	a.task.cancel = cancel
	t.running.Go(func() {
		defer a.task.busy.Unlock()
		defer cancel()
		line := a.tenant.fresh
		if a.task.waited {
			line = a.tenant.resumed
		}
		if !take(ctx, line) {
			return
		}
		defer func() { <-line }()
		if a.work(ctx) {
			defer a.rest()
			a.pace(ctx, a.run(ctx))
		}
	})
}

func take(ctx context.Context, slots chan struct{}) bool {
	select {
	case slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// work takes the slots that an attempt needs in order to work, and reports whether it has them before ctx ends.
func (a *attempt) work(ctx context.Context) bool {
	if take(ctx, a.tenant.slots) {
		if a.working = take(ctx, a.slots); !a.working {
			<-a.tenant.slots
		}
	}
	return a.working
}

func (a *attempt) rest() {
	if a.working {
		a.working = false
		<-a.slots
		<-a.tenant.slots
	}
}

// pause lets other attempts work in the meantime, since an order consists mostly of pauses. It reports whether ctx is still active.
func (a *attempt) pause(ctx context.Context, d time.Duration) bool {
	a.rest()
	return lifecycle.Sleep(ctx, d) && a.work(ctx)
}

// pace delays the next attempt after one whose record does not say when that is due.
func (a *attempt) pace(ctx context.Context, err error) {
	a.task.waited = errors.Is(err, errWaiting)
	if err == nil {
		a.task.stalls.Reset()
		return
	}
	if next := time.Now().Add(a.task.stalls.Next()); next.After(a.task.notBefore) {
		a.task.notBefore = next
	}
	if ctx.Err() == nil && !errors.Is(err, errWaiting) && !errors.Is(err, errChanged) {
		a.log().Warn("cannot read or update a certificate for ACME", "error", err)
	}
}
