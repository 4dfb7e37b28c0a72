package server

import (
	"context"
	"net/http"
	"sync"
	"time"

	"go.opentelemetry.io/otel/metric"

	"supercluster/api/consul/endpoint"
	"supercluster/api/streams"
	"supercluster/internal/base/fault"
)

// blockingQueries limits the blocking queries of each caller, and ends them when the node stops.
type blockingQueries struct {
	limit int

	mu       sync.Mutex
	byCaller map[string]int
	cancels  map[*call]context.CancelCauseFunc
	stopped  bool
}

var errStopping = endpoint.Errorf(http.StatusServiceUnavailable, "The server is stopping: send the request to another server")

func newBlockingQueries(limit int, meter metric.Meter) (*blockingQueries, error) {
	b := &blockingQueries{limit: limit, byCaller: map[string]int{}, cancels: map[*call]context.CancelCauseFunc{}}
	_, err := meter.Int64ObservableGauge("supercluster.consul.blocking_queries",
		metric.WithDescription("Blocking queries of the Consul API that are waiting on this node."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			b.mu.Lock()
			defer b.mu.Unlock()
			o.Observe(int64(len(b.cancels)))
			return nil
		}))
	return b, err
}

// run ends all queries when ctx ends.
func (b *blockingQueries) run(ctx context.Context) error {
	<-ctx.Done()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = true
	for _, cancel := range b.cancels {
		cancel(errStopping)
	}
	return nil
}

func (b *blockingQueries) add(c *call, cancel context.CancelCauseFunc) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.stopped:
		return errStopping
	case b.byCaller[c.Principal.Name] >= b.limit:
		return fault.New(fault.Busy, "%q already has %d blocking queries on this server", c.Principal.Name, b.limit).
			WithHint("use more servers or tokens, or raise consul.blocking-queries").WithRetryAfter(time.Second)
	}
	b.byCaller[c.Principal.Name]++
	b.cancels[c] = cancel
	return nil
}

func (b *blockingQueries) remove(c *call) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.cancels, c)
	if b.byCaller[c.Principal.Name]--; b.byCaller[c.Principal.Name] == 0 {
		delete(b.byCaller, c.Principal.Name)
	}
}

// block runs the handler of a blocking query for as long as the caller has access and the node runs.
// version is from before the caller was authenticated.
func (h *consulHandler) block(ctx context.Context, c *call, r *endpoint.Request, version streams.Version, handle func(context.Context) error) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if err := h.blocking.add(c, cancel); err != nil {
		return err
	}
	defer h.blocking.remove(c)
	// An outsider must not use up the quota of a tenant.
	if tenant := r.Namespace.Tenant; tenant == c.HomeTenant() || c.Principal.Rights.Includes(tenant, "") {
		release, err := h.s.core.Tenants.OpenWatch(&c.Caller, tenant)
		if err != nil {
			return err
		}
		defer release()
	}
	open := h.s.openStreams.Open(ctx, streams.Call{Caller: &c.Caller, Rule: &c.row.Rule, Version: version, Abort: func(error) {}})
	defer func() {
		if cause := open.Close(); cause != nil {
			err = cause
		}
	}()
	if err = handle(open.Context()); err == nil {
		err = h.s.awaitPolicy(open.Context())
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	} else if err != nil {
		return err
	}
	return open.Verify()
}
