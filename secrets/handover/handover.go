package handover

import (
	"context"
	"log/slog"
	"time"

	"supercluster/internal/base/lifecycle"
)

const (
	checkEvery = time.Second
	// delay lets a node unseal by itself, for example while its KMS starts.
	delay = 5 * time.Second
	pause = 30 * time.Second
)

// Region is this node's part of its region.
type Region interface {
	// Leads reports whether this node is the leader.
	Leads() (bool, <-chan struct{})
	// TransferLeadership offers leadership to those candidates that can take it. It reports whether it
	// tried, and returns an error if it tried and failed.
	TransferLeadership(ctx context.Context, candidates []string) (tried bool, err error)
}

// Ring is the key ring. Package secrets/keyring implements it.
type Ring interface {
	// LocksData reports whether this node is sealed and the region has something encrypted.
	LocksData() bool
	// UnsealedPeers asks the other nodes, and returns those that are unsealed.
	UnsealedPeers(ctx context.Context) []string
}

// Run hands leadership to an unsealed node whenever this node is a sealed leader, until ctx ends.
func Run(ctx context.Context, region Region, ring Ring, log *slog.Logger) error {
	sealedLeader := func() bool {
		leads, _ := region.Leads()
		return leads && ring.LocksData()
	}
	var waited time.Duration
	for lifecycle.Sleep(ctx, checkEvery) {
		if !sealedLeader() {
			waited = 0
			continue
		}
		if waited += checkEvery; waited <= delay {
			continue
		}
		waited = 0
		candidates := ring.UnsealedPeers(ctx)
		if len(candidates) == 0 || !sealedLeader() {
			continue
		}
		tried, err := region.TransferLeadership(ctx, candidates)
		switch {
		case !tried || ctx.Err() != nil:
			continue
		case err != nil:
			log.Warn("this node is sealed and could not give up leadership; it will try again", "error", err)
		default:
			log.Info("this node gave up leadership because it is sealed")
		}
		lifecycle.Sleep(ctx, pause)
	}
	return nil
}
