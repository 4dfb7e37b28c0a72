package etcd

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	// leaderlessLimit is how long a stream that requires a leader outlasts an election.
	leaderlessLimit = 3 * time.Second
	leaderCheck     = time.Second
)

var errNoLeader = Reject(fault.Unavailable, rpctypes.ErrGRPCNoLeader)

// requiresLeader reports whether the client would rather fail than wait on a node without a leader.
func requiresLeader(ctx context.Context) bool {
	values := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)
	return len(values) > 0 && values[0] == rpctypes.MetadataHasLeader
}

// accept returns the error that ends a call before it starts: a missing leader if the client requires
// one, and otherwise invalid, the result of checking the request.
func (api *API) accept(ctx context.Context, invalid error) error {
	if keys, err := api.space(ctx).Store(); err == nil && keys.Leaderless() > 0 && requiresLeader(ctx) {
		return errNoLeader
	}
	return invalid
}

// endWithoutLeader calls end if the node loses its leader for too long before ctx ends.
func (api *API) endWithoutLeader(ctx context.Context, end context.CancelCauseFunc) {
	keys, err := api.space(ctx).Store()
	if err != nil { // the handler reports it
		return
	}
	ticker := time.NewTicker(leaderCheck)
	defer ticker.Stop()
	for keys.Leaderless() < election.Of(keys).Extend(leaderlessLimit, 3) {
		if !lifecycle.Await(ctx, ticker.C) {
			return
		}
	}
	end(errNoLeader)
}
