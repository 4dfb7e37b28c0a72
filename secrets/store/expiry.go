package store

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	// expireEvery is how often the leader looks for expired versions.
	expireEvery = 250 * time.Millisecond
	// expireRetry is the pause after a failed write.
	expireRetry = 5 * time.Second
	// expireAtOnce limits the concurrent writes of expiries.
	expireAtOnce = 64
	// ExpiryActor is the author of the writes that mark versions as expired.
	ExpiryActor = "secret-expiry"
)

var (
	expiryWritten = metric.WithAttributes(attribute.String("outcome", "ok"))
	expiryFailed  = metric.WithAttributes(attribute.String("outcome", "failed"))
)

// Leader tells whether this node leads its region. Package region implements it.
type Leader interface {
	Leads() (bool, <-chan struct{})
}

// Expirer writes the state `expired` to versions whose time has passed, so that watches, webhooks and
// subscriptions see it. Reads do not depend on it: they compare the time themselves.
type Expirer struct {
	store  *Store
	leader Leader
	log    *slog.Logger
	writes metric.Int64Counter
}

// NewExpirer returns an Expirer without starting it.
func NewExpirer(store *Store, leader Leader, log *slog.Logger, meter metric.Meter) (*Expirer, error) {
	writes, err := meter.Int64Counter("supercluster.secrets.expirations",
		metric.WithDescription("Writes that mark versions of a secret as expired, by outcome: ok or failed. Reported by the leader."))
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the metrics of secrets")
	}
	writes.Add(context.Background(), 0, expiryWritten)
	writes.Add(context.Background(), 0, expiryFailed)
	return &Expirer{store: store, leader: leader, log: log, writes: writes}, nil
}

// Run marks expired versions while this node leads, until ctx ends.
func (e *Expirer) Run(ctx context.Context) error {
	for pause := expireEvery; lifecycle.Sleep(ctx, pause); {
		pause = expireEvery
		if leads, _ := e.leader.Leads(); !leads {
			continue
		}
		if err := e.sweep(ctx); err != nil && ctx.Err() == nil {
			e.log.Warn("cannot mark the expired versions of a secret; retrying", "error", err)
			pause = expireRetry
		}
	}
	return nil
}

// sweep marks the versions that have expired, and returns one of the errors. A secret that fails does
// not hold back the others.
func (e *Expirer) sweep(ctx context.Context) error {
	var (
		running sync.WaitGroup
		failure atomic.Pointer[error]
		slots   = make(chan struct{}, expireAtOnce)
	)
	for ref := range e.store.views.View().ExpiredSecrets(time.Now()) {
		if leads, _ := e.leader.Leads(); !leads || ctx.Err() != nil {
			break
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			if err := e.mark(ctx, ref); err != nil {
				failure.Store(&err)
			}
		})
	}
	running.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

var errGone = errors.New("the secret has been deleted")

// mark rewrites a secret. Every update marks the versions that have expired.
func (e *Expirer) mark(ctx context.Context, ref registry.Ref) error {
	write := registry.Write{Writer: record.Writer{Time: time.Now().UnixNano(), Actor: ExpiryActor, Message: "a version has expired"}}
	_, _, err := e.store.Update(ctx, Change{Ref: ref, Write: write, Edit: func(d *Draft) error {
		if !d.Exists {
			return errGone
		}
		return nil
	}})
	switch {
	case errors.Is(err, errGone):
		return nil
	case err == nil:
		e.writes.Add(ctx, 1, expiryWritten)
	default:
		e.writes.Add(ctx, 1, expiryFailed)
	}
	return err
}
