package keyspace

import (
	"cmp"
	"context"
	"errors"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// Txn evaluates its comparisons and runs one of its lists, atomically. All comparisons, including those
// of nested transactions, see the keys as they were before. Reads see the writes that precede them.
type Txn struct {
	If         []Compare
	Then, Else []Op
}

// Compare is a condition on every key of a span. A span without keys counts as one missing key.
type Compare struct {
	// Span is One(NAME) for record.CompareLock.
	Span
	Target   record.CompareTarget
	Operator record.CompareOperator
	Number   int64
	Value    []byte
}

// Op is one operation. Exactly one field is set.
type Op struct {
	Read   *Read
	Put    *Put
	Delete *Delete
	Txn    *Txn
}

// Put writes a key.
type Put struct {
	Key   string
	Value []byte
	Lease uint64
	Flags uint64
	// LockIndex counts how often Consul sessions have acquired the key.
	LockIndex uint64
	// KeepValue and KeepLease require that the key exists.
	KeepValue, KeepLease bool
	// Previous returns the version that is replaced.
	Previous bool
}

// Delete deletes keys.
type Delete struct {
	Span
	// Previous returns the deleted keys.
	Previous bool
}

func (t *Txn) branch(succeeded bool) []Op {
	if succeeded {
		return t.Then
	}
	return t.Else
}

// any reports whether an operation of either list, at any depth, satisfies a condition.
func (t *Txn) any(is func(Op) bool) bool {
	found := func(op Op) bool { return is(op) || op.Txn != nil && op.Txn.any(is) }
	return slices.ContainsFunc(t.Then, found) || slices.ContainsFunc(t.Else, found)
}

// Writes reports whether the transaction can change keys.
func (t *Txn) Writes() bool {
	return t.any(func(op Op) bool { return op.Put != nil || op.Delete != nil })
}

func (c *Compare) stored(at place) record.Compare {
	out := record.Compare{Key: at.key(c.From), Target: c.Target, Operator: c.Operator, Number: uint64(c.Number), Value: c.Value}
	if !c.Single() {
		out.Ranged, out.To = true, c.To
	}
	return out
}

// stored returns the comparisons and writes of a transaction.
func (t *Txn) stored(at place) *record.Txn {
	out := &record.Txn{Shard: record.ShardData, Then: storedOps(at, t.Then), Else: storedOps(at, t.Else)}
	if len(t.If) > 0 {
		out.Compare = make([]record.Compare, len(t.If))
	}
	for i := range t.If {
		out.Compare[i] = t.If[i].stored(at)
	}
	return out
}

func storedOps(at place, list []Op) (out []record.TxnOp) {
	for _, op := range list {
		switch p, d := op.Put, op.Delete; {
		case p != nil:
			out = append(out, record.TxnOp{
				Type: record.TxnPut, Key: at.key(p.Key), Value: p.Value, Lease: p.Lease, Attributes: record.Attributes{Flags: p.Flags, LockIndex: p.LockIndex},
				IgnoreValue: p.KeepValue, IgnoreLease: p.KeepLease,
			})
		case d != nil && d.Single():
			out = append(out, record.TxnOp{Type: record.TxnDelete, Key: at.key(d.From)})
		case d != nil:
			out = append(out, record.TxnOp{Type: record.TxnDeleteRange, Range: at.key(d.From).Until(d.To)})
		case op.Txn != nil && op.Txn.Writes():
			out = append(out, record.TxnOp{Type: record.TxnNested, Txn: op.Txn.stored(at)})
		}
	}
	return out
}

// authorize requires the permissions of both lists, whichever runs.
func (s Space) authorize(t *Txn) (err error) {
	for i := 0; i < len(t.If) && err == nil; i++ {
		if c := &t.If[i]; c.Target == record.CompareLock {
			err = s.allowRead(Prefix(c.From + "/"))
		} else {
			err = s.allowRead(c.Span)
		}
	}
	for _, list := range [2][]Op{t.Then, t.Else} {
		for i := 0; i < len(list) && err == nil; i++ {
			switch op := list[i]; {
			case op.Txn != nil:
				err = s.authorize(op.Txn)
			case op.Read != nil:
				err = s.allowRead(op.Read.Span)
			case op.Put != nil:
				err = s.allowWrite(access.VerbPut, One(op.Put.Key), op.Put.Previous)
				if err == nil && op.Put.Lease != 0 { // the end of the lease deletes the key
					err = s.allow(access.VerbDelete, One(op.Put.Key))
				}
			default:
				err = s.allowWrite(access.VerbDelete, op.Delete.Span, op.Delete.Previous)
			}
		}
	}
	return err
}

func (s Space) allowWrite(verb access.Verb, span Span, previous bool) error {
	if err := s.allow(verb, span); err != nil || !previous {
		return err
	}
	return s.allowRead(span)
}

// Txn runs a transaction. options may be nil. A transaction without writes is a read, which local applies to.
func (s Space) Txn(ctx context.Context, t *Txn, options *pb.WriteOptions, local bool) (Result, error) {
	at, err := s.admit(ctx, t)
	if err != nil {
		return Result{}, err
	}
	return s.run(ctx, at, t, options, local)
}

// PrepareWrite is Txn for one conditional put or delete, up to its proposal.
func (s Space) PrepareWrite(ctx context.Context, conditions []Compare, write Op, options *pb.WriteOptions) (w *Write, err error) {
	w = &Write{space: s, then: [1]Op{write}}
	w.txn = Txn{If: conditions, Then: w.then[:]}
	if w.at, err = s.admit(ctx, &w.txn); err != nil {
		return nil, err
	}
	if err := s.rehearse(ctx, w.at, &w.txn, options); err != nil {
		return nil, err
	}
	w.Store, w.Op = s.keys.cfg.Core.Writes, record.Op{Type: record.OpTxn, Txn: w.txn.stored(w.at)}
	s.sign(ctx, w.at, &w.Op, options)
	return w, nil
}

// admit authorizes a transaction and resolves its namespace.
func (s Space) admit(ctx context.Context, t *Txn) (place, error) {
	if err := s.authorize(t); err != nil {
		return place{}, err
	}
	at, err := s.resolve(ctx)
	if err != nil {
		return place{}, err
	}
	return at, s.allowAttach(ctx, at, t)
}

// run runs an authorized transaction.
func (s Space) run(ctx context.Context, at place, t *Txn, options *pb.WriteOptions, local bool) (Result, error) {
	if !t.Writes() {
		snap, err := s.keys.pin(ctx, at, local && !t.any(func(op Op) bool { return s.keys.behind(op.Read) }))
		if err != nil {
			return Result{}, err
		}
		defer snap.release()
		return snap.evaluate(ctx, snap.revision).txn(t)
	}
	if err := s.rehearse(ctx, at, t, options); err != nil {
		return Result{}, err
	}
	applied, err := s.propose(ctx, at, record.Op{Type: record.OpTxn, Txn: t.stored(at)}, options)
	if err != nil {
		return Result{}, err
	}
	return s.resultOf(ctx, at, t, applied)
}

// rehearse fails before anything is written if a transaction reads a revision that is not available, or too much.
func (s Space) rehearse(ctx context.Context, at place, t *Txn, options *pb.WriteOptions) error {
	if !s.mayOverflow(t) && !t.any(func(op Op) bool { return op.Read != nil && (op.Read.Revision != 0 || op.Read.Negative != 0) }) {
		return nil
	}
	snap, err := s.keys.pin(ctx, at, false)
	if err != nil {
		return err
	}
	defer snap.release()
	if id := options.GetRequestId(); id != "" { // a retry has the outcome of its first attempt
		if _, applied, err := state.ReadRequest(snap.rows, at.tenant, id); applied || err != nil {
			return err
		}
	}
	e := snap.evaluate(ctx, snap.revision)
	e.dry, e.limit = true, s.room()
	_, err = e.txn(t)
	return err
}

// resultOf returns the result of a transaction that has been applied, and records its effects.
func (s Space) resultOf(ctx context.Context, at place, t *Txn, applied record.Result) (_ Result, err error) {
	result, ok := plainResult(t, applied)
	if !ok {
		result, err = s.replay(ctx, at, t, applied)
	}
	if result.Duplicate = applied.Duplicate; err == nil {
		s.recordTxn(t, &result)
	} else if !applied.Duplicate { // the writes have happened, although their results are lost
		s.recordTxn(t, &Result{Revision: applied.Revision, Succeeded: applied.Txn.Succeeded})
	}
	return result, err
}

// plainResult returns the result of a transaction that has returned no keys, without reading any.
func plainResult(t *Txn, applied record.Result) (Result, bool) {
	list := t.branch(applied.Txn.Succeeded)
	if len(list) != len(applied.Txn.Ops) {
		return Result{}, false
	}
	result := Result{Revision: applied.Revision, Succeeded: applied.Txn.Succeeded, Results: make([]Result, len(list))}
	revision := before(applied)
	for i, op := range list {
		if (op.Put == nil || op.Put.Previous) && (op.Delete == nil || op.Delete.Previous) {
			return Result{}, false
		}
		if op.Put != nil || applied.Txn.Ops[i].Count > 0 {
			revision = applied.Revision
		}
		result.Results[i] = Result{Revision: revision, Count: applied.Txn.Ops[i].Count}
	}
	return result, true
}

// before returns the revision that a transaction started from.
func before(applied record.Result) uint64 {
	if applied.Txn.Changed {
		return applied.Revision - 1
	}
	return applied.Revision
}

// replay computes the results of a transaction that has been applied on this node.
func (s Space) replay(ctx context.Context, at place, t *Txn, applied record.Result) (Result, error) {
	snap, err := pin(s.keys.cfg.Region, at)
	if err != nil {
		return Result{}, errResultsLost(applied, err)
	}
	defer snap.release()
	e := snap.evaluate(ctx, before(applied))
	e.applied, e.limit, e.truncates = true, s.room(), s.truncateAt > 0
	if err := cmp.Or(state.Readable(snap.rows, record.ShardData, e.before), state.Readable(snap.rows, record.ShardData, applied.Revision)); err != nil {
		return Result{}, errResultsLost(applied, err)
	}
	result, err := e.txn(t)
	switch {
	case errors.Is(err, errRequestIDReused):
		return Result{}, err
	case err != nil:
		return Result{}, errResultsLost(applied, err)
	case result.Revision != applied.Revision || result.Succeeded != applied.Txn.Succeeded:
		return Result{}, errRequestIDReused
	}
	return result, nil
}

func errResultsLost(applied record.Result, cause error) error {
	return fault.Wrap(fault.OutcomeUnknown, cause, "the transaction was applied at revision %d, but its results cannot be read", applied.Revision).
		WithHint("read the keys again")
}
