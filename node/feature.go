package node

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"supercluster/api/server"
	"supercluster/federation"
	"supercluster/federation/drain"
	"supercluster/federation/group"
	"supercluster/federation/retirement"
	"supercluster/federation/sharedaccess"
	"supercluster/health"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/registry/live"
	"supercluster/registry/plan"
	"supercluster/secrets/keyring"
	"supercluster/secrets/replica"
	"supercluster/xds"
)

// A feature is what one constructor contributes to a node. All fields are optional.
//
// A constructor takes an env and the components that it depends on, and starts nothing. If other features use its component,
// it returns that too.
type feature struct {
	// parts run for the life of the node.
	parts []lifecycle.Part
	// rpcs are the methods that the other nodes of the region can call.
	rpcs rpcs
	// api connects the feature to its services in the API server, which is created later.
	api func(*server.Config)
	// services registers gRPC services that are not part of the native API.
	services func(grpc.ServiceRegistrar)
	// err is set if the constructor has failed. The node then does not start.
	err error
}

type (
	rpcs       map[uint8]rpcHandler
	rpcHandler = func(ctx context.Context, from string, payload []byte) ([]byte, error)
)

// task returns a feature with one part, for which later parts do not wait.
func task(name string, run func(context.Context) error) feature {
	return feature{parts: []lifecycle.Part{{Name: name, Run: run}}}
}

// env is what every feature can use: the configuration, files and ports of the process, the replicated store, and its view.
type env struct {
	*process
	region *region.Region
	live   *live.Runner
	// observed is live with the results of checks that this node cannot commit. It is set once the checks exist.
	observed health.Views
	// gated is region for the features that serve clients.
	gated gatedRegion
	// host is set if region is a replica of the group. Only region, live and the process are then set here.
	host *env
}

// late has the components that are called by features on which they depend themselves. Its fields are set while the features
// are created, so a constructor can read them only in functions that run after the start.
type late struct {
	ring   *keyring.Ring
	xds    *xds.Server
	drains *drain.Controller
	// These stay nil if the region has no identity.
	federation *federation.Federation
	sharing    *sharedaccess.Sender
	replicas   *replica.Runner
	group      *group.Host
	mover      *retirement.Mover
}

// Reach returns the measured paths to the other regions, or nil without federation.
func (l *late) Reach() *plan.Reach {
	if l.federation == nil {
		return nil
	}
	return l.federation.Reach()
}

// ReachChanged returns a channel that is closed when Reach changes.
func (l *late) ReachChanged() <-chan struct{} {
	if l.federation == nil {
		return nil
	}
	return l.federation.ReachChanged()
}

// ages returns the age of this region's copies of each other region.
func (l *late) ages() func(region [16]byte) (time.Duration, bool) {
	if l.federation == nil {
		return func([16]byte) (time.Duration, bool) { return 0, false }
	}
	return l.federation.Ages()
}
