package core

import (
	"context"

	"supercluster/region/record"
)

// SharedAccess keeps shared tokens, roles and bindings in a group. Package federation/sharedaccess implements it.
type SharedAccess interface {
	// Prepare can add to a transaction. It returns nil unless the group must confirm the transaction after this region has committed it.
	Prepare(ctx context.Context, txn *record.Txn) (confirm func(context.Context) error, err error)
	// AwaitGroup waits while this server may lack a revocation of a tenant's shared token, and reports whether it has waited.
	AwaitGroup(ctx context.Context, tenant string) (waited bool, err error)
}

// unconfirmedError is the error of a write that this region has committed, and the group has not confirmed.
type unconfirmedError struct{ error }

func (e unconfirmedError) Unwrap() error { return e.error }

const onlyLocalWarning = "the group has not confirmed the revocation, so it applies only to this region; " +
	"the others follow when this region reaches the group's majority, or when you revoke the token in a region that does"

// proposeShared is Propose for a transaction that may change shared access.
func (w *Writes) proposeShared(ctx context.Context, op record.Op) (record.Result, error) {
	confirm, err := w.cfg.SharedAccess.Prepare(ctx, op.Txn)
	if err != nil {
		return record.Result{}, err
	}
	res, err := w.propose(ctx, op)
	if err != nil || confirm == nil {
		return res, err
	}
	if err := confirm(ctx); err != nil {
		return res, unconfirmedError{err}
	}
	return res, nil
}
