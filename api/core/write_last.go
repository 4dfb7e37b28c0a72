package core

import (
	"context"

	"supercluster/region/record"
)

// Deferrer takes over a call whose only remaining step is an operation. The call shares its goroutine with others.
type Deferrer interface {
	// Proposes reports whether operations go to the log of w.
	Proposes(w *Writes) bool
	// Propose returns an error that the handler must return at once. The server later calls respond with what
	// Region.Propose would return.
	Propose(op *record.Op, respond func(record.Result, error) (any, error)) error
	// Detach lets the other calls go on without this one, which is about to wait.
	Detach()
}

// ProposeLast ends a handler with Writes.Propose, whose results it passes to respond. In a batch, respond may run after the handler
// has returned, so the handler must return the results of ProposeLast unchanged, and do nothing else.
func ProposeLast[R any](ctx context.Context, w *Writes, op record.Op, respond func(record.Result, error) (R, error)) (R, error) {
	if d := w.deferrer(ctx, &op); d != nil {
		return deferTo(d, op, w.judge, respond)
	}
	return respond(w.Propose(ctx, op))
}

// ApplyLast is ProposeLast for Writes.Apply.
func ApplyLast[R any](ctx context.Context, w *Writes, op record.Op, respond func(record.Result, error) (R, error)) (R, error) {
	if d := w.deferrer(ctx, &op); d != nil {
		return deferTo(d, op, w.judgeQuota, respond)
	}
	return respond(w.Apply(ctx, op))
}

// deferrer returns nil if the call has to wait for an operation itself: it is a single call, its namespace is in the store of
// a group, or its transaction may need the steps of proposeShared. Otherwise it binds the request ID.
func (w *Writes) deferrer(ctx context.Context, op *record.Op) Deferrer {
	d := CallFrom(ctx).Defer
	if d == nil || d.Proposes(w) && (op.Txn == nil || op.Txn.Shard == record.ShardData) {
		if d != nil {
			w.bind(ctx, op)
		}
		return d
	}
	d.Detach()
	return nil
}

func deferTo[R any](
	d Deferrer, op record.Op, judge func(record.Op, record.Result, error) error, respond func(record.Result, error) (R, error),
) (none R, _ error) {
	return none, d.Propose(&op, func(res record.Result, err error) (any, error) { return respond(res, judge(op, res, err)) })
}
