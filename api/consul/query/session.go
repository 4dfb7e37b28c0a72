package query

import (
	"context"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

// sweepInterval is how often a server deletes the queries whose sessions have ended.
const sweepInterval = time.Second

// space is a namespace with the IDs that its records have.
type space struct{ tenant, namespace uint32 }

func spaceOf(v *registry.View, ns registry.NamespaceKey) space {
	tenant, namespace, _ := v.NamespaceIDs(ns.Tenant, ns.Namespace)
	return space{tenant, namespace}
}

func (s space) query(id string) record.Key {
	return record.Key{
		Shard: record.ShardData, Tenant: s.tenant, Namespace: s.namespace, Kind: record.KindPreparedQuery, Scope: record.ScopeRegion, Name: id,
	}
}

func (s space) session(id string) record.Key { return record.SessionKey(s.tenant, s.namespace, id) }

// ended reports whether a query is bound to a session that this node's store does not have.
func (q *Queries) ended(ctx context.Context, s space, d *Definition) (bool, error) {
	if d.Session == "" {
		return false, nil
	}
	_, found, _, err := q.cfg.Region.Get(ctx, s.session(d.Session), 0, record.LevelLocal)
	return err == nil && !found, err
}

func (q *Queries) runSweeps(ctx context.Context) error {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for lifecycle.Await(ctx, ticker.C) {
		v := q.cfg.Views.View()
		q.directories.forgetEmpty(v)
		for tenant := range v.Tenants() {
			for namespace := range v.Namespaces(tenant.GetName()) {
				if _, err := q.sweep(ctx, v, registry.NamespaceOf(tenant.GetName(), namespace.GetName())); err != nil && ctx.Err() == nil {
					q.cfg.Log.Debug("cannot delete the prepared queries of ended sessions", "error", err)
				}
			}
		}
	}
	return nil
}

// sweep deletes the queries of a namespace whose sessions have ended. Several servers may do so at once.
// It reports whether it found any.
func (q *Queries) sweep(ctx context.Context, v *registry.View, ns registry.NamespaceKey) (found bool, err error) {
	s := spaceOf(v, ns)
	for _, x := range q.directories.of(v, ns).all {
		ended, err := q.ended(ctx, s, &x.Definition)
		if ended {
			found = true
			compare := []record.Compare{modifiedAt(s.query(x.ID), x.ModifyIndex)}
			if v.Hold(ns) == 0 { // a held namespace has no sessions here, and rejects their comparison
				compare = append(compare, modifiedAt(s.session(x.Session), 0))
			}
			_, err = q.cfg.Core.Writes.Apply(ctx, record.Op{Type: record.OpTxn, Tenant: s.tenant, Txn: &record.Txn{
				Shard:   record.ShardData,
				Compare: compare,
				Then:    []record.TxnOp{{Type: record.TxnDelete, Key: s.query(x.ID)}},
			}})
		}
		if err != nil {
			return found, err
		}
	}
	return found, nil
}

// catchUp waits until the view has all acknowledged writes, and no query of a namespace whose session they have
// ended. Such a query is deleted instead of hidden, because a list must not change without its index.
func (q *Queries) catchUp(ctx context.Context, ns registry.NamespaceKey) error {
	if err := q.cfg.Core.Reads.CatchUp(ctx); err != nil {
		return err
	}
	if found, err := q.sweep(ctx, q.cfg.Views.View(), ns); err != nil || !found {
		return err
	}
	return q.cfg.Core.Reads.CatchUp(ctx) // another server may have deleted them first
}

// modifiedAt holds while a record is at a revision. Revision 0 means that there is no record.
func modifiedAt(k record.Key, revision uint64) record.Compare {
	return record.Compare{Key: k, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision}
}
