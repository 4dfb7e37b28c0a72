package keyspace

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// Step is one operation of a Sequence.
type Step struct {
	// Verb is 0 for a read that cannot fail.
	Verb record.StepVerb
	Key  string
	// Tree makes a read return all keys that have Key as their prefix and that the caller may list.
	Tree    bool
	Value   []byte
	Flags   uint64
	Index   uint64
	Session string
}

// Sequence is a transaction whose steps see each other's changes. If any step fails, none has an effect.
type Sequence struct {
	Steps []Step
	// Joined, if set, has authorized comparisons and writes of other kinds that become part of the transaction.
	Joined *record.Txn
	// Dry only evaluates the steps.
	Dry bool
	// Local allows steps that write nothing to read this node's state without asking the leader.
	Local bool
	// Quiet omits the results of a sequence that succeeds.
	Quiet bool
}

// StepResult is the result of a step.
type StepResult struct {
	Failure record.StepFailure
	// Records has the key after the step, if it exists, or the keys of a tree.
	Records []record.Record
}

// SequenceResult is the result of a Sequence. If it has not succeeded and no step has failed, a comparison
// of Joined has.
type SequenceResult struct {
	Revision  uint64
	Succeeded bool
	Steps     []StepResult
	// Filtered is set if a tree has keys that the caller may not list.
	Filtered bool

	// delay is the longest lock delay that has failed a step.
	delay time.Duration
}

// StepFailed reports whether any step has failed.
func (r *SequenceResult) StepFailed() bool {
	return slices.ContainsFunc(r.Steps, func(s StepResult) bool { return s.Failure != record.StepOK })
}

func (st *Step) span() Span {
	if st.Tree || st.Verb == record.StepDeleteTree {
		return Prefix(st.Key)
	}
	return One(st.Key)
}

func (st *Step) stored(at place) record.TxnOp {
	return record.TxnOp{
		Type: record.TxnStep, Verb: st.Verb, Key: at.key(st.Key), Value: st.Value, Index: st.Index,
		Attributes: record.Attributes{Flags: st.Flags, Session: st.Session},
	}
}

// AllowStep returns an error unless the caller has the permissions on the keys of a step.
func (s Space) AllowStep(st *Step) error {
	switch {
	case st.Tree:
		return s.allowSome(access.VerbList, record.KindKV)
	case !st.Verb.Writes():
		return s.allow(access.VerbGet, st.span())
	case st.Verb.Deletes():
		return s.allow(access.VerbDelete, st.span())
	}
	if err := s.allow(access.VerbPut, st.span()); err != nil || st.Verb != record.StepAcquire {
		return err
	}
	return s.allow(access.VerbDelete, st.span()) // the end of the session can delete the key
}

const (
	// briefDelay is the longest lock delay that a sequence waits for. Clients use such delays to mean none, and the
	// leader needs longer than that to end one.
	briefDelay      = 250 * time.Millisecond
	briefDelayPause = 25 * time.Millisecond
	// maxAttempts bounds the proposals of one sequence.
	maxAttempts = 80
)

// ErrMixed rejects a transaction whose keys and other records are in different stores.
var ErrMixed error = fault.New(fault.Invalid,
	"the namespace survives the loss of its region, so a transaction cannot combine keys with the catalog").
	WithHint("send the operations on keys in a separate transaction")

// Sequence authorizes and runs a sequence.
func (s Space) Sequence(ctx context.Context, q *Sequence) (SequenceResult, error) {
	if len(q.Steps) == 0 && q.Joined == nil { // nothing is authorized, so an error must not reveal the namespace
		return SequenceResult{Revision: s.keys.Revision(), Succeeded: true}, nil
	}
	if len(q.Steps) == 0 {
		s = s.Regional()
	}
	var sessions []uint64
	for i := range q.Steps {
		st := &q.Steps[i]
		if err := s.AllowStep(st); err != nil {
			return SequenceResult{}, err
		}
		if st.Verb == record.StepAcquire {
			sessions = append(sessions, record.SessionLease(st.Session))
		}
	}
	at, err := s.resolve(ctx)
	if err != nil {
		return SequenceResult{}, err
	}
	if q.Joined != nil && s.InGroup() {
		return SequenceResult{}, ErrMixed
	}
	if q.Dry && len(q.Steps) == 0 {
		return SequenceResult{Revision: s.keys.Revision(), Succeeded: true}, nil
	}
	slices.Sort(sessions)
	if err := s.allowAttached(ctx, at, access.VerbPut, slices.Compact(sessions), false); err != nil {
		return SequenceResult{}, err
	}
	writes := q.Joined != nil || slices.ContainsFunc(q.Steps, func(st Step) bool { return st.Verb.Writes() })
	if q.Dry || !writes {
		return s.trySteps(ctx, at, q.Steps, q.Local && !writes)
	}
	if slices.ContainsFunc(q.Steps, func(st Step) bool { return st.Tree }) { // trees that are too large must fail before the writes
		if _, err := s.trySteps(ctx, at, q.Steps, false); err != nil {
			return SequenceResult{}, err
		}
	}
	for attempt := 1; ; attempt++ {
		result, err := s.applySteps(ctx, at, q)
		delayEnded := !result.Succeeded && !result.StepFailed() && q.Joined == nil
		if brief := result.delay > 0 && result.delay <= briefDelay; err != nil || !delayEnded && !brief || attempt == maxAttempts {
			return result, err
		}
		if !lifecycle.Sleep(ctx, briefDelayPause) {
			return SequenceResult{}, context.Cause(ctx)
		}
	}
}

// trySteps evaluates steps on the current state, without writing.
func (s Space) trySteps(ctx context.Context, at place, list []Step, local bool) (SequenceResult, error) {
	snap, err := s.keys.pin(ctx, at, local)
	if err != nil {
		return SequenceResult{}, err
	}
	defer snap.release()
	return s.evaluateSteps(ctx, snap, list, snap.revision, false)
}

// applySteps proposes a sequence once, and computes its results from the revision before it.
func (s Space) applySteps(ctx context.Context, at place, q *Sequence) (SequenceResult, error) {
	txn := &record.Txn{Shard: record.ShardData}
	if q.Joined != nil {
		txn.Compare, txn.Then, txn.Needs = q.Joined.Compare, slices.Clip(q.Joined.Then), q.Joined.Needs
	}
	for i := range q.Steps {
		if q.Steps[i].Verb != 0 {
			txn.Then = append(txn.Then, q.Steps[i].stored(at))
		}
	}
	applied, err := s.propose(ctx, at, record.Op{Type: record.OpTxn, Txn: txn}, nil)
	if err != nil {
		return SequenceResult{}, err
	}
	if s.recordSteps(q.Steps, &applied); applied.Txn.Succeeded && q.Quiet {
		return SequenceResult{Revision: applied.Revision, Succeeded: true}, nil
	}
	snap, err := pin(s.keys.cfg.Region, at)
	if err != nil {
		return SequenceResult{}, errResultsLost(applied, err)
	}
	defer snap.release()
	result, err := s.evaluateSteps(ctx, snap, q.Steps, before(applied), applied.Txn.Succeeded)
	if err != nil {
		return SequenceResult{}, errResultsLost(applied, err)
	}
	result.Revision, result.Succeeded = applied.Revision, applied.Txn.Succeeded
	return result, nil
}

// evaluateSteps evaluates all steps from a revision, also those after one that fails.
func (s Space) evaluateSteps(ctx context.Context, snap *snapshot, list []Step, from uint64, applied bool) (SequenceResult, error) {
	e := snap.evaluate(ctx, from)
	if err := state.Readable(snap.rows, record.ShardData, from); err != nil {
		return SequenceResult{}, err
	}
	steps := state.Steps{Rows: e.rows, At: from, Revision: from + 1, Applied: applied}
	result := SequenceResult{Revision: from, Steps: make([]StepResult, len(list))}
	for i := range list {
		st, out := &list[i], &result.Steps[i]
		keep := func(r *record.Record) bool {
			kept := *r
			kept.Value = bytes.Clone(r.Value)
			out.Records, e.used = append(out.Records, kept), e.used+sizeOf(r)
			return e.used <= e.limit
		}
		var rec *record.Record
		var err error
		switch op := st.stored(snap.place); {
		case st.Tree:
			err = steps.Each(op.Key, s.listable(st.span(), &result.Filtered, keep))
		case st.Verb == 0:
			rec, err = steps.Get(op.Key)
		default:
			rec, out.Failure, err = steps.Run(&op)
		}
		if rec != nil {
			keep(rec)
		}
		if out.Failure == record.StepDelayed && err == nil {
			var delay int64
			delay, err = state.LockDelay(snap.rows, snap.key(st.Key))
			result.delay = max(result.delay, time.Duration(delay))
		}
		if e.used > e.limit {
			err = errResponseTooLarge()
		}
		if err := cmp.Or(err, e.endStep()); err != nil {
			return SequenceResult{}, err
		}
	}
	result.Succeeded = !result.StepFailed()
	return result, nil
}

func errResponseTooLarge() error {
	return fault.Wrap(fault.TooLarge, ErrTooMany, "the response would exceed %s", fault.Size(MaxResultBytes)).WithHint("use a longer prefix")
}

// recordSteps records the writes of a sequence for the audit log.
func (s Space) recordSteps(list []Step, applied *record.Result) {
	if !s.host.cfg.Core.Audited() {
		return
	}
	note := ""
	if !applied.Txn.Succeeded {
		note = "a comparison failed"
	}
	for i := range list {
		if st := &list[i]; st.Verb.Deletes() {
			s.addEffect(access.VerbDelete, access.KindKV, st.span(), applied.Revision, note)
		} else if st.Verb.Writes() {
			s.addEffect(access.VerbPut, access.KindKV, st.span(), applied.Revision, note)
		}
	}
}

// DeleteTree deletes the keys with a prefix. That is atomic for up to record.MaxRangeKeys keys; more take several
// revisions.
func (s Space) DeleteTree(ctx context.Context, prefix string) error {
	span := Prefix(prefix)
	if err := s.allow(access.VerbDelete, span); err != nil {
		return err
	}
	at, err := s.resolve(ctx)
	if err != nil {
		return err
	}
	rng := at.key(span.From).Until(span.To)
	for rng.Limit = record.MaxRangeKeys; ; {
		txn := &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{{Type: record.TxnDeleteRange, Range: rng}}}
		applied, err := s.propose(ctx, at, record.Op{Type: record.OpTxn, Txn: txn}, nil)
		if applied.Status == record.StatusTooLarge && rng.Limit > 1 { // the names are long
			rng.Limit /= 2
			continue
		}
		if err != nil {
			return err
		}
		s.recordSteps([]Step{{Verb: record.StepDeleteTree, Key: prefix}}, &applied)
		// The result of a repeated proposal does not say whether keys remain.
		if ops := applied.Txn.Ops; !applied.Txn.Changed || len(ops) > 0 && !ops[0].More {
			return nil
		}
	}
}
