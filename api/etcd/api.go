package etcd

import (
	"context"
	"log/slog"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.opentelemetry.io/otel/metric"

	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
)

// MaxRequestBytes is etcd's default limit on the size of a request.
const MaxRequestBytes = 1536 << 10

// Config holds the dependencies of the API. All are required.
type Config struct {
	Core *core.Core
	Keys *keyspace.Keys
	// Stopping is closed when the node begins to stop.
	Stopping <-chan struct{}
	Log      *slog.Logger
	Meter    metric.Meter
}

// API is the etcd API of a node.
type API struct {
	cfg Config
}

// New returns the API. It starts nothing.
func New(cfg Config) (*API, error) { return &API{cfg: cfg}, nil }

// Services returns the services of the API, with one authorization row for each method.
func (api *API) Services() []rpc.Service {
	return []rpc.Service{}
}

// space returns the keys that the credential of a call selects.
func (api *API) space(ctx context.Context) keyspace.Space {
	caller := core.CallFrom(ctx).Caller
	return api.cfg.Keys.Space(caller, caller.Selected.Tenant, caller.Selected.Namespace)
}

// header returns the header of a response at a revision.
func (api *API) header(revision uint64) *etcdserverpb.ResponseHeader {
	return &etcdserverpb.ResponseHeader{Revision: int64(revision)}
}
