package recovery

import (
	"context"
	"slices"
	"time"

	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// AwaitPeers delays a client's write to federated records while the region may have missed a takeover of them. If the
// region learns of one, its store then rejects the write. For keys and leases, it calls AwaitKeys, and for placed records AwaitHome.
func (g *Gate) AwaitPeers(ctx context.Context, op record.Op) error {
	if tenant, namespace, found := keysOf(&op); found {
		if err := g.AwaitKeys(ctx, tenant, namespace); err != nil {
			return err
		}
	}
	if op.Txn == nil || op.Txn.Shard != record.ShardData || !g.absent() && g.is(outdated.Current) && (!g.cfg.HostGroup || g.knowsHomes()) {
		return nil
	}
	writes := slices.Concat(op.Txn.Then, op.Txn.Else)
	registers := slices.ContainsFunc(writes, func(w record.TxnOp) bool { return w.Key.Kind == record.KindInstance })
	writes = slices.DeleteFunc(writes, func(w record.TxnOp) bool {
		return !slices.Contains(placedKinds, w.Key.Kind) || registers && w.Key.Kind == record.KindService
	})
	if len(writes) == 0 {
		return nil
	}
	for _, w := range writes {
		if g.cfg.Peers.Federated(w.Key.Tenant, w.Key.Namespace) {
			continue
		}
		if err := g.AwaitHome(ctx, w.Key.Tenant, w.Key.Namespace, true); err != nil {
			return err
		}
	}
	ctx, cancel := beforeDeadline(ctx)
	defer cancel()
	if !lifecycle.Await(ctx, g.loaded) {
		return errConsulting()
	}
	if slices.ContainsFunc(writes, func(w record.TxnOp) bool { return g.cfg.Peers.Federated(w.Key.Tenant, w.Key.Namespace) }) {
		if err := g.awaitCheck(ctx); err != nil {
			return err
		}
	}
	if g.is(outdated.Unconfirmed) || g.is(outdated.Checking) {
		g.logFailure(g.announce(ctx, written))
	}
	return nil
}

var placedKinds = record.PlacedKinds()

// AwaitCheck is AwaitPeers for a write to a secret that other regions copy.
func (g *Gate) AwaitCheck(ctx context.Context) error {
	if !g.absent() && g.is(outdated.Current) {
		return nil
	}
	ctx, cancel := beforeDeadline(ctx)
	defer cancel()
	if !lifecycle.Await(ctx, g.loaded) {
		return errConsulting()
	}
	return g.awaitCheck(ctx)
}

// beforeDeadline leaves time to tell the client that nothing was changed.
func beforeDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(deadline)*9/10)
	}
	return context.WithCancel(ctx)
}

func (g *Gate) awaitCheck(ctx context.Context) error {
	for g.refresh() {
		if f, err := g.read(); err != nil || f.fenced { // the fence rejects the write
			return err
		}
		if g.absent() { // fails as the write would, if there is no majority
			if _, err := g.here.Store.Linearize(ctx); err != nil {
				return err
			}
		}
		if !lifecycle.Sleep(ctx, poll) {
			return errConsulting()
		}
	}
	return nil
}

func errConsulting() error {
	return fault.New(fault.Unavailable, "this region is asking its peers whether it is still the home; nothing was changed").
		WithHint("try again in a few seconds").WithRetryAfter(time.Second)
}
