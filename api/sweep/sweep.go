// Package sweep removes access control records that have no effect: tokens that expired a while ago,
// the tokens, roles and bindings of deleted tenants, the etcd users and the Vault and Consul policies of
// deleted namespaces, and the tokens of those two APIs as soon as they have ended.
// It also exports the metrics of tokens.
//
// Only the leader writes, and only if there is something to remove. Access never depends on a sweep:
// an expired token and the records of a deleted tenant grant nothing while they are stored.
//
// Run must not be called concurrently.
package sweep

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"supercluster/api/core"
	"supercluster/api/etcd/etcdauth"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

const (
	interval = time.Minute
	timeout  = 30 * time.Second
	// An expired token is kept for a while, so that its user is told that it expired and when. Logins
	// are far more numerous, and count toward a limit.
	keepTokens = 24 * time.Hour
	keepLogins = time.Hour
	// batchOps is the number of operations at which a transaction is full.
	batchOps = record.MaxOps / 2
)

// Grants commits changes to access control records. core.Grants implements it.
type Grants interface {
	Change(ctx context.Context, c *core.Caller, o *pb.WriteOptions, build func(*registry.View, *record.Txn) error) (record.Result, error)
}

// Config configures Run. All fields are required.
type Config struct {
	Grants   Grants
	View     func() *registry.View
	IsLeader func() bool
	Log      *slog.Logger
}

// errNothing abandons a change because another node has already made it.
var errNothing = errors.New("there is nothing to remove")

// Run sweeps once a minute until ctx ends.
func Run(ctx context.Context, cfg Config) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for lifecycle.Await(ctx, ticker.C) {
		if err := sweep(ctx, cfg); err != nil && !errors.Is(err, errNothing) && ctx.Err() == nil {
			cfg.Log.Warn("cannot remove expired tokens and the records of deleted tenants", "error", err, "retry", interval)
		}
	}
}

func sweep(ctx context.Context, cfg Config) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for cfg.IsLeader() && collect(cfg.View(), rbac.NewTxn(), time.Now()) > 0 {
		removed := 0
		caller := &core.Caller{Principal: access.Principal{Name: "sweep", Role: access.RoleOperator}, Began: time.Now()}
		if _, err := cfg.Grants.Change(ctx, caller, nil, func(v *registry.View, txn *record.Txn) error {
			if removed = collect(v, txn, time.Now()); removed == 0 {
				return errNothing
			}
			return nil
		}); err != nil {
			return err
		}
		cfg.Log.Info("removed expired tokens and the records of deleted tenants", "count", removed)
	}
	return nil
}

// collect adds the removal of one batch of records to a transaction, and returns their number.
func collect(v *registry.View, txn *record.Txn, now time.Time) (count int) {
	policy := v.Policy()
	for t := range policy.AllTokens() {
		keep := keepTokens
		if t.IsLogin() {
			keep = keepLogins
		}
		if len(txn.Then) >= batchOps {
			return count
		}
		if _, hasTenant := policy.TenantName(t.GetTenantId()); !hasTenant || t.Expired(now.Add(-keep)) || t.GetGrant() != nil && logins.Ended(v, t, now) {
			rbac.RemoveToken(txn, t)
			count++
		}
	}
	// The IDs of tenants and namespaces are never reused, so these deletions need no comparison.
	orphans := slices.Concat(policy.Orphans(), etcdauth.Orphans(v), logins.Orphans(v, rbac.RealmPrefix))
	for _, key := range slices.Concat(orphans, policy.ObsoleteSettings(now.Add(-keepTokens))) {
		if len(txn.Then) >= batchOps {
			break
		}
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: key})
		count++
	}
	return count
}
