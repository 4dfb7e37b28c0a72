package keyspace

import (
	"context"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

var errRequestIDReused = fault.New(fault.Conflict, "the request ID was already used for another operation").
	WithReason(fault.RequestIDReused, nil)

// propose has the region apply an operation on behalf of the caller.
func (s Space) propose(ctx context.Context, at place, op record.Op, options *pb.WriteOptions) (record.Result, error) {
	s.sign(ctx, at, &op, options)
	result, err := s.keys.cfg.Core.Writes.Apply(ctx, op)
	return s.judge(at, op, result, err)
}

// Write is an authorized operation for core.ApplyLast.
type Write struct {
	// Store has the namespace.
	Store *core.Writes
	Op    record.Op

	space Space
	at    place
	// txn and then are set by PrepareWrite. They are fields to save allocations.
	txn  Txn
	then [1]Op
}

// prepare returns the write that propose would apply.
func (s Space) prepare(ctx context.Context, at place, op record.Op, options *pb.WriteOptions) *Write {
	s.sign(ctx, at, &op, options)
	return &Write{Store: s.keys.cfg.Core.Writes, Op: op, space: s, at: at}
}

// Judge checks what the store has returned for a write of a lease, and records its effect.
func (w *Write) Judge(applied record.Result, err error) (record.Result, error) {
	return w.space.judge(w.at, w.Op, applied, err)
}

// Result is Judge for a write of keys.
func (w *Write) Result(ctx context.Context, applied record.Result, err error) (Result, error) {
	if applied, err = w.Judge(applied, err); err != nil {
		return Result{}, err
	}
	return w.space.resultOf(ctx, w.at, &w.txn, applied)
}

// sign adds the tenant, the request ID and the writer to an operation.
func (s Space) sign(ctx context.Context, at place, op *record.Op, options *pb.WriteOptions) {
	w := s.host.cfg.Core.Writes.Of(ctx, s.caller, options)
	if op.Tenant = at.tenant; w.RequestID != "" {
		op.RequestID, op.Seen = w.RequestID, w.Seen
		if s.InGroup() {
			op.Seen = s.host.sights.inGroup(w.Seen)
		}
	}
	switch {
	case op.Txn != nil:
		op.Txn.Writer, op.Txn.Trace = w.Writer, w.Trace
	case op.Grant != nil && op.Grant.Session != nil:
		op.Grant.Session.Writer = w.Writer
	case op.Revoke != nil:
		op.Revoke.Writer, op.Revoke.Trace = w.Writer, w.Trace
	case op.Advance != nil:
		op.Advance.Writer = w.Writer
	}
}

// judge checks what the region has returned for an operation, and records its effect.
func (s Space) judge(at place, op record.Op, result record.Result, err error) (record.Result, error) {
	if err == nil && op.Txn != nil && result.Txn == nil {
		err = errRequestIDReused
	}
	if err == nil && op.Txn == nil && op.RequestID != "" && result.Duplicate {
		err = s.keys.confirm(at, &op, result)
	}
	if err == nil {
		s.recordOp(&op, &result)
	}
	if cause := causeOf(&op, result.Status); cause != nil {
		if f, ok := fault.As(err); ok {
			caused := *f
			caused.Err = cause
			if result.Status == record.StatusNoLease { // the hint replaces the region's shorter list of reasons
				caused.Message, _, _ = strings.Cut(f.Message, ":")
				caused.Hint = hintNoLease
			}
			return result, &caused
		}
	}
	return result, err
}

// confirm returns an error unless an operation that was reported as a duplicate is in effect. The region
// remembers request IDs, but not the operations that used them.
func (k *Keys) confirm(at place, op *record.Op, result record.Result) error {
	snap, err := pin(k.cfg.Region, at)
	if err != nil {
		return err
	}
	defer snap.release()
	switch {
	case op.Grant != nil:
		l, found, err := state.ReadLease(snap.rows, op.Grant.Lease)
		if err != nil || found && l.TTL == op.Grant.TTL && l.Release == op.Grant.Release {
			return err
		}
		return fault.New(fault.Conflict, "the request ID was already used for another operation, or for a lease that has ended").
			WithReason(fault.RequestIDReused, nil).WithHint("use a new request ID")
	case op.Revoke != nil:
		if _, found, err := state.ReadLease(snap.rows, op.Revoke.Lease); err != nil || !found {
			return err
		}
	case op.CompactKeys != nil:
		if floor, err := state.KeyFloor(snap.rows, at.tenant, at.namespace); err != nil || floor >= op.CompactKeys.Revision {
			return err
		}
	case op.Advance != nil && result.Revision >= op.Advance.Revision:
		return nil
	}
	return errRequestIDReused
}

func causeOf(op *record.Op, status record.Status) error {
	switch {
	case status == record.StatusNoLease:
		return ErrNoLease
	case status == record.StatusNoSpace || status == record.StatusQuota:
		return ErrNoSpace
	case status == record.StatusTooLarge:
		return ErrTooMany
	case status == record.StatusExists && op.Grant != nil:
		return ErrLeaseExists
	case status == record.StatusNotFound && op.Txn != nil:
		return ErrNoKey
	case status == record.StatusInvalid && op.Txn != nil:
		return ErrDuplicateKey
	default:
		return nil
	}
}

// Compact makes the history of the namespace's keys before a revision unreadable. Other namespaces and
// other kinds keep theirs. It returns the current revision.
func (s Space) Compact(ctx context.Context, revision uint64, options *pb.WriteOptions) (record.Result, error) {
	if err := s.allow(access.VerbAdmin, Span{}); err != nil {
		return record.Result{}, err
	}
	at, err := s.resolve(ctx)
	if err != nil {
		return record.Result{}, err
	}
	op := record.Op{Type: record.OpCompactKeys, CompactKeys: &record.CompactKeys{Tenant: at.tenant, Namespace: at.namespace, Revision: revision}}
	return s.propose(ctx, at, op, options)
}

// Advance raises the revision of the namespace's store to at least a given one. All tenants share the revision, so
// only an administrator of the whole region may raise it.
func (s Space) Advance(ctx context.Context, revision uint64, options *pb.WriteOptions) (record.Result, error) {
	if err := s.caller.Decide(access.Request{Verb: access.VerbAdmin, Kind: access.KindCluster}); err != nil {
		return record.Result{}, err
	}
	if !s.caller.Principal.Administers(access.AllTenants) {
		return record.Result{}, fault.Deny(s.caller.Principal.Name, "raising the revision requires the role admin in the whole region")
	}
	if s.unrouted != nil {
		return record.Result{}, s.unrouted
	}
	return s.propose(ctx, place{}, record.Op{Type: record.OpAdvance, Advance: &record.Advance{Revision: revision}}, options)
}
