package recovery

import (
	"context"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

// The group may store a namespace without a wiped or restored region knowing it. If that region served the namespace too, it
// would grant a second lock, and acknowledge writes that the group never gets. Unlike the other waits of the gate, this one
// does not end when no peer responds.

// keysWithin bounds the delay of one request. It exceeds witnessesWithin and firstPeerWithin.
const keysWithin = 6 * time.Second

// keysOf returns the namespace whose keys or leases an operation uses.
func keysOf(op *record.Op) (tenant, namespace uint32, found bool) {
	switch {
	case op.Grant != nil:
		return op.Grant.Lease.Tenant, op.Grant.Lease.Namespace, true
	case op.Revoke != nil:
		return op.Revoke.Lease.Tenant, op.Revoke.Lease.Namespace, true
	case op.CompactKeys != nil:
		return op.CompactKeys.Tenant, op.CompactKeys.Namespace, true
	case op.Txn == nil:
		return 0, 0, false
	}
	for _, steps := range [...][]record.TxnOp{op.Txn.Then, op.Txn.Else} {
		for i := range steps {
			if k := &steps[i].Key; k.Kind == record.KindKV {
				return k.Tenant, k.Namespace, true
			}
			if r := &steps[i].Range; r.Kind == record.KindKV {
				return r.Tenant, r.Namespace, true
			}
		}
	}
	if at := slices.IndexFunc(op.Txn.Compare, func(c record.Compare) bool { return c.Key.Kind == record.KindKV }); at >= 0 {
		return op.Txn.Compare[at].Key.Tenant, op.Txn.Compare[at].Key.Namespace, true
	}
	return 0, 0, false
}

// AwaitKeys delays or rejects a write or a linearizable read of keys while the group may store their namespace.
func (g *Gate) AwaitKeys(ctx context.Context, tenant, namespace uint32) error {
	if !g.cfg.HostGroup {
		return nil
	}
	if g.knowsHomes() {
		if g.storedByGroup(tenant, namespace) { // its hold may have been lost
			return errKeys(keysInGroup)
		}
		return nil
	}
	return g.awaitJudgement(ctx, func() (bool, error) { return g.judgeKeys(tenant, namespace) })
}

// AwaitHome is AwaitKeys for a write of placed records, or a read at level home, that this region would answer as their home.
// The home may have changed when it returns.
func (g *Gate) AwaitHome(ctx context.Context, tenant, namespace uint32, write bool) error {
	if !g.cfg.HostGroup || g.knowsHomes() {
		return nil
	}
	return g.awaitJudgement(ctx, func() (bool, error) {
		if g.cfg.Peers.StoredByGroup(tenant, namespace) {
			return false, nil
		}
		if write && g.cfg.Peers.Federated(tenant, namespace) {
			if err := g.checkFence(); err != nil {
				return false, err
			}
		}
		return g.judgeKeys(tenant, namespace)
	})
}

// checkFence fails as a write to a fenced store does. The store would evaluate the conditions first, on data that may be outdated.
func (g *Gate) checkFence() error {
	return g.here.Read(func(r state.Reader) error {
		row, _, err := state.ReadFederation(r)
		if err != nil || row.Fence != record.FenceHealing {
			return err
		}
		return fault.New(fault.Unavailable, "the region runs on restored data and heals from its peers (%s); try again in a while", row.Reason)
	})
}

func (g *Gate) knowsHomes() bool {
	_, healing := g.cfg.Peers.HealingSince()
	return !healing && g.keysOpen.Load()
}

// awaitJudgement repeats a judgement for as long as its error may pass.
func (g *Gate) awaitJudgement(ctx context.Context, judge func() (passes bool, _ error)) error {
	ctx, cancel := beforeDeadline(ctx)
	defer cancel()
	ctx, stop := context.WithTimeout(ctx, keysWithin)
	defer stop()
	if !lifecycle.Await(ctx, g.loaded) {
		return errKeys(keysChecking)
	}
	for {
		passes, err := judge()
		if err == nil || !passes || !lifecycle.Sleep(ctx, poll) {
			return err
		}
	}
}

func (g *Gate) storedByGroup(tenant, namespace uint32) bool {
	return g.cfg.Peers.StoredByGroup(tenant, namespace) || g.cfg.GroupStores != nil && g.cfg.GroupStores(tenant, namespace)
}

const (
	keysInGroup  = "the group stores the keys of this namespace, and this server does not use its replica yet"
	keysChecking = "this region is asking its peers whether the group stores this namespace"
	keysEmpty    = "this region may have lost its data, so it does not know whether the group stores this namespace"
	keysHealing  = "this region is healing, and does not know yet whether the group stores this namespace"
)

func errKeys(reason string) error {
	return fault.New(fault.Unavailable, "%s; nothing was changed", reason).
		WithHint("try again, or use another region; `supercluster federation status` shows what this one is waiting for").
		WithRetryAfter(time.Second)
}

// judgeKeys returns why the keys of a namespace are not served, and whether that usually passes within seconds.
func (g *Gate) judgeKeys(tenant, namespace uint32) (passes bool, _ error) {
	g.mu.Lock()
	behind, unchecked := g.behind, g.checked == 0
	g.mu.Unlock()
	var f facts
	var federated, known bool
	if err := g.here.Read(func(r state.Reader) (err error) {
		if f, err = g.factsOf(r); err != nil {
			return err
		}
		if _, federated, err = state.ReadFederated(r, tenant, namespace); err != nil || !f.fenced {
			return err
		}
		known, err = g.cfg.KnowsNamespaces(r)
		return err
	}); err != nil {
		return false, err
	}
	switch {
	case f.fenced && (federated || !known):
		return true, errKeys(keysHealing)
	case f.mayBeWiped() && !f.fenced && !behind:
		return f.peered, errKeys(keysEmpty)
	case g.awaitsWitnesses(f) || federated && (behind || unchecked):
		return true, errKeys(keysChecking)
	case g.storedByGroup(tenant, namespace):
		return true, errKeys(keysInGroup)
	}
	return false, nil
}

func (f *facts) mayBeWiped() bool { return f.founding.Empty || f.founding.Unproven && !f.peered }

// awaitsWitnesses reports whether a region has started empty so recently that former peers may not have called yet.
func (g *Gate) awaitsWitnesses(f facts) bool {
	return f.founding.open() && !f.peered && time.Since(g.began) < witnessesWithin
}
