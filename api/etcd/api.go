package etcd

import (
	"context"
	"log/slog"
	"sync/atomic"

	"supercluster/api/core"
	"supercluster/api/etcd/snapshotfile"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
	"supercluster/region/regioninfo"
)

// MaxRequestBytes is etcd's default limit on the size of a request.
const MaxRequestBytes = 1536 << 10

// Region is this node of the replicated store.
type Region interface {
	keyspace.Region
	Leadership() (self, leader, term uint64)
	HistoryID() string
	Nodes() []regioninfo.NodeStatus
	TransferLeadership(ctx context.Context, candidates []string) (tried bool, err error)
}

// Config holds the dependencies of the API. All are required.
type Config struct {
	Core   *core.Core
	Region Region
	Views  core.Views
	Keys   *keyspace.Keys
	// ExportUsers, if set, adds the users and roles of the caller's namespace to a snapshot.
	ExportUsers func(context.Context, *snapshotfile.File) error
	// Stopping is closed when the node begins to stop.
	Stopping <-chan struct{}
	Log      *slog.Logger
}

// API is the etcd API of a node.
type API struct {
	cfg Config
	own store
	// group is the replica of the group that was used last.
	group    atomic.Pointer[store]
	rejected rejections
}

// New returns the API. It starts nothing.
func New(cfg Config) (*API, error) { return &API{cfg: cfg, own: store{Region: cfg.Region}}, nil }

// Services returns the services of the API, with one authorization row for each method.
func (api *API) Services() []rpc.Service {
	return []rpc.Service{
		api.kvService(),
		api.watchService(),
		api.leaseService(),
		api.lockService(),
		api.electionService(),
		api.clusterService(),
		api.maintenanceService(),
	}
}

// space returns the keys that the credential of a call selects.
func (api *API) space(ctx context.Context) keyspace.Space {
	caller := core.CallFrom(ctx).Caller
	return api.cfg.Keys.Space(caller, caller.Selected.Tenant, caller.Selected.Namespace)
}
