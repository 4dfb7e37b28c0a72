package keyspace

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// evaluation computes the results of a transaction from the stored revisions. A key changes at most once
// in a transaction, so each step sees every key either as it was before or as it is afterwards.
type evaluation struct {
	snapshot
	// meter is the rows of the snapshot.
	meter state.Meter
	// before is the revision that the transaction started from. Its changes, if any, have the next one.
	before uint64
	// dry simulates the writes, for a transaction that has not been applied.
	dry bool
	// applied is set for a transaction that has been applied.
	applied bool
	// limit is how many bytes the results may take, and used how many they do.
	limit, used int
	// truncates omits the records that exceed the limit, instead of failing.
	truncates bool

	changed bool
	put     []record.Record // the keys that have been written so far, in order
	deleted []Span          // in the order of their first keys
}

// maxExaminedRows bounds the rows that one evaluation reads, as counted by state.Meter. It exceeds the limit
// for writes, because an evaluation delays no other request.
const maxExaminedRows = 10 * record.MaxExaminedRows

// changesPerRow is the number of a transaction's own changes that a read passes in the time of one stored row.
const changesPerRow = 32

// evaluate begins an evaluation from a revision. It fails once ctx has ended.
func (s *snapshot) evaluate(ctx context.Context, before uint64) *evaluation {
	e := &evaluation{snapshot: *s, meter: state.Meter{Reader: s.rows, Interrupt: ctx.Err}, before: before, limit: MaxResultBytes}
	e.rows = &e.meter
	return e
}

// endStep ends a comparison or an operation, and returns an error if the evaluation must stop.
func (e *evaluation) endStep() error {
	if e.meter.EndStep() > maxExaminedRows {
		return fault.Wrap(fault.TooLarge, ErrTooMany, "the transaction examines more than %d stored versions of keys, apart from its %d largest ranges",
			maxExaminedRows, record.FreeScans).WithHint("use fewer or smaller ranges")
	}
	return e.meter.Interrupt()
}

func (e *evaluation) current() uint64 {
	if e.changed {
		return e.before + 1
	}
	return e.before
}

func (e *evaluation) txn(t *Txn) (result Result, err error) {
	result.Succeeded = true
	for i := 0; i < len(t.If) && result.Succeeded; i++ {
		c := t.If[i].stored(e.place)
		result.Succeeded, err = state.Holds(e.rows, &c, e.before)
		if err := cmp.Or(err, e.endStep()); err != nil {
			return Result{}, err
		}
	}
	list := t.branch(result.Succeeded)
	result.Results = make([]Result, len(list))
	for i, op := range list {
		switch {
		case op.Txn != nil:
			result.Results[i], err = e.txn(op.Txn)
		case op.Read != nil:
			result.Results[i], err = e.read(op.Read)
		case op.Put != nil:
			result.Results[i], err = e.putResult(op.Put)
		default:
			result.Results[i], err = e.deleteResult(op.Delete)
		}
		if err := cmp.Or(err, e.endStep()); err != nil {
			return Result{}, err
		}
	}
	result.Revision = e.current()
	return result, nil
}

// simulatePut returns the record that a put would write, or the error with which the region would reject it, so that this
// precedes the error of a later read.
func (e *evaluation) simulatePut(p *Put) (record.Record, error) {
	if p.Lease != 0 && !p.KeepLease {
		if _, found, err := state.ReadLease(e.rows, e.lease(p.Lease)); err != nil || !found {
			return record.Record{}, cmp.Or(err, errNoLease(p.Lease))
		}
	}
	rec, found, err := state.Get(e.rows, e.key(p.Key), e.before)
	if err != nil {
		return rec, err
	}
	if !found && (p.KeepValue || p.KeepLease) {
		return rec, fault.Wrap(fault.NotFound, ErrNoKey, "key %q does not exist, so it has no value or lease to keep", p.Key)
	}
	if !found {
		rec = record.Record{Key: e.key(p.Key), CreateRevision: e.before + 1}
	}
	if !p.KeepValue {
		rec.Value = p.Value
	}
	rec.ModifyRevision, rec.Version = e.before+1, rec.Version+1
	return rec, nil
}

// written returns the record that a put writes.
func (e *evaluation) written(p *Put) (record.Record, error) {
	if e.dry {
		return e.simulatePut(p)
	}
	rec, _, err := state.Get(e.rows, e.key(p.Key), e.before+1)
	if err == nil && rec.ModifyRevision != e.before+1 {
		return rec, errRequestIDReused
	}
	return rec, err
}

func (e *evaluation) putResult(p *Put) (result Result, err error) {
	if p.Previous {
		if result, err = e.read(&Read{Span: One(p.Key)}); err != nil {
			return Result{}, err
		}
	}
	rec, err := e.written(p)
	if err != nil {
		return Result{}, err
	}
	e.put, e.changed = slices.Insert(e.put, e.putFrom(p.Key), rec), true
	return Result{Revision: e.current(), Records: result.Records, Truncated: result.Truncated}, nil
}

func (e *evaluation) deleteResult(d *Delete) (Result, error) {
	result, err := e.read(&Read{Span: d.Span, CountOnly: !d.Previous})
	if result.Count > 0 {
		i, _ := slices.BinarySearchFunc(e.deleted, d.From, func(s Span, from string) int { return strings.Compare(s.From, from) })
		e.deleted, e.changed = slices.Insert(e.deleted, i, d.Span), true
	}
	result.Revision = e.current()
	return result, err
}

// putFrom returns the index of the first written key that is not before a key.
func (e *evaluation) putFrom(key string) int {
	i, _ := slices.BinarySearchFunc(e.put, key, func(r record.Record, key string) int { return strings.Compare(r.Key.Name, key) })
	return i
}

// each calls fn with the keys of a span as the transaction sees them now, in order, until fn returns false.
func (e *evaluation) each(span Span, fn func(*record.Record) bool) error {
	e.meter.Add((len(e.put) + len(e.deleted)) / changesPerRow)
	put, deleted, more := e.put[e.putFrom(span.From):], e.deleted, true
	err := state.EachRecord(e.rows, e.key(span.From).Until(span.To), e.before, func(rec *record.Record) bool {
		replaced := false
		for ; more && len(put) > 0 && put[0].Key.Name <= rec.Key.Name; put = put[1:] {
			replaced, more = put[0].Key.Name == rec.Key.Name, fn(&put[0])
		}
		for len(deleted) > 0 && deleted[0].To != "" && deleted[0].To <= rec.Key.Name {
			deleted = deleted[1:]
		}
		if more && !replaced && (len(deleted) == 0 || rec.Key.Name < deleted[0].From) {
			more = fn(rec)
		}
		return more
	})
	for ; err == nil && more && len(put) > 0 && span.Contains(put[0].Key.Name); put = put[1:] {
		more = fn(&put[0])
	}
	return err
}
