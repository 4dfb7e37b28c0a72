package keyspace

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// MaxResultBytes bounds the keys and values in the results of one request.
const MaxResultBytes = 512 << 20

// Order is the field by which a read sorts.
type Order uint8

// The orders. Records that are equal in the field stay in the order of their keys.
const (
	ByKey Order = iota
	ByVersion
	ByCreate
	ByModify
	ByValue
)

// Read selects keys.
type Read struct {
	Span
	// Revision is 0 for the latest.
	Revision uint64
	// Negative is a negative revision in a transaction of the etcd API. It counts as compacted, except that
	// -1 is the latest revision until the first compaction.
	Negative int64
	// Candidates, if set, restricts the records to that many first keys of the span.
	Candidates int
	// Limit is 0 for no limit. It applies after filtering and sorting.
	Limit      int
	Order      Order
	Descending bool
	KeysOnly   bool
	CountOnly  bool
	// Page, if set, ends a read in key order once its records exceed that many bytes or reach the limit.
	// The count is then not computed.
	Page int
	// The bounds on revisions are inclusive, and 0 is none.
	MinModify, MaxModify, MinCreate, MaxCreate int64
}

// Result is the result of one operation.
type Result struct {
	// Revision is the region's revision as of the operation.
	Revision uint64
	// Records are the keys of a read, or the previous versions if a write asked for them. Values must not
	// be changed.
	Records []record.Record
	// Count is the number of deleted keys, or of all keys in the span of a read, regardless of its filters.
	Count uint64
	// More is set if the limit of a read has left out records.
	More bool
	// Truncated is set if Records is empty because they did not fit. See Space.Truncating.
	Truncated bool
	// Succeeded and Results are set for a transaction.
	Succeeded bool
	Results   []Result
	// Duplicate is set if the request ID had already been applied.
	Duplicate bool
}

// Read reads keys. Unless local is set, the result includes every acknowledged write.
func (s Space) Read(ctx context.Context, r *Read, local bool) (Result, error) {
	if err := s.allowRead(r.Span); err != nil {
		return Result{}, err
	}
	at, err := s.resolve(ctx)
	if err != nil {
		return Result{}, err
	}
	if r.Single() && r.Revision == 0 {
		return s.keys.get(ctx, at, r, local)
	}
	snap, err := s.keys.pin(ctx, at, local && !s.keys.behind(r))
	if err != nil {
		return Result{}, err
	}
	defer snap.release()
	e := snap.evaluate(ctx, snap.revision)
	if r.paged() {
		return s.keys.counts.page(e, *r)
	}
	return e.read(r)
}

// behind reports whether a read, which may be nil, asks for a revision that this node has not reached. The client may
// have it from another node, so even a local read must catch up before it reports a future revision.
func (k *Keys) behind(r *Read) bool { return r != nil && r.Revision > 0 && r.Revision > k.Revision() }

// get reads the latest version of one key, from the store's cache if it is there.
func (k *Keys) get(ctx context.Context, at place, r *Read, local bool) (Result, error) {
	level := record.LevelLocal
	if !local {
		if err := k.awaitRecovery(ctx, at); err != nil {
			return Result{}, err
		}
		level = record.LevelLinearizable
	}
	rec, found, fresh, err := k.cfg.Region.Get(ctx, at.key(r.From), 0, level)
	if err == nil && !found { // a held namespace has no keys
		err = k.checkHold(at, fresh.Positions.System, nil)
	}
	result := Result{Revision: fresh.Positions.Data}
	if err != nil || !found {
		return result, err
	}
	if result.Count = 1; r.KeysOnly {
		rec.Value = nil
	}
	if !r.CountOnly && r.matches(&rec) {
		result.Records = []record.Record{rec}
	}
	return result, nil
}

func (r *Read) matches(rec *record.Record) bool {
	within := func(revision uint64, low, high int64) bool {
		return int64(revision) >= low && (high == 0 || int64(revision) <= high)
	}
	return within(rec.ModifyRevision, r.MinModify, r.MaxModify) && within(rec.CreateRevision, r.MinCreate, r.MaxCreate)
}

func (r *Read) compare(a, b record.Record) int {
	var order int
	switch r.Order {
	case ByVersion:
		order = cmp.Compare(a.Version, b.Version)
	case ByCreate:
		order = cmp.Compare(a.CreateRevision, b.CreateRevision)
	case ByModify:
		order = cmp.Compare(a.ModifyRevision, b.ModifyRevision)
	case ByValue:
		order = bytes.Compare(a.Value, b.Value)
	default:
		order = strings.Compare(a.Key.Name, b.Key.Name)
	}
	if r.Descending {
		return -order
	}
	return order
}

// selection collects the records of a read.
type selection struct {
	*Read
	Result
	bytes int
}

func sizeOf(rec *record.Record) int { return record.ReadOverhead + len(rec.Key.Name) + len(rec.Value) }

func (s *selection) sorts() bool { return s.Order != ByKey || s.Descending }

// add takes the next record in key order, and reports whether the read needs more.
func (s *selection) add(rec *record.Record) bool {
	if s.Count++; s.CountOnly || !s.matches(rec) || s.Candidates > 0 && s.Count > uint64(s.Candidates) {
		return true
	}
	if !s.sorts() && (s.Limit > 0 && len(s.Records) == s.Limit || s.Page > 0 && s.bytes >= s.Page) {
		s.More = true
		return s.Page == 0
	}
	kept := *rec
	if kept.Value = nil; !s.KeysOnly || s.Order == ByValue {
		kept.Value = bytes.Clone(rec.Value)
	}
	s.Records, s.bytes = append(s.Records, kept), s.bytes+sizeOf(&kept)
	if s.Limit > 0 && len(s.Records)/2 > s.Limit {
		s.trim() // so that the memory depends on the limit, not on the span
	}
	return true
}

// trim sorts the records and applies the limit.
func (s *selection) trim() {
	if s.sorts() {
		slices.SortStableFunc(s.Records, s.compare)
	}
	for s.Limit > 0 && len(s.Records) > s.Limit {
		last := len(s.Records) - 1
		s.bytes -= sizeOf(&s.Records[last])
		s.Records, s.More = s.Records[:last], true
	}
}

// available returns an error unless the revision of a read can be read.
func (e *evaluation) available(r *Read) error {
	switch {
	case r.Revision == 0 && r.Negative == 0:
		return nil
	case e.applied: // a compaction of the keys since then does not remove the revision
		return state.Readable(e.rows, record.ShardData, r.Revision)
	case r.Revision != 0:
		return e.readable(r.Revision)
	}
	floor, err := state.KeyFloor(e.rows, e.tenant, e.namespace)
	if err == nil && (floor > 0 || r.Negative < -1) {
		return errCompacted(0, floor)
	}
	return err
}

func (e *evaluation) read(r *Read) (Result, error) {
	s := selection{Read: r, Result: Result{Revision: e.current()}}
	add := func(rec *record.Record) bool { return s.add(rec) && e.used+s.bytes <= e.limit }
	err := e.available(r)
	if err == nil && r.Revision == 0 {
		err = e.each(r.Span, add)
	} else if err == nil {
		err = state.EachRecord(e.rows, e.key(r.From).Until(r.To), r.Revision, add)
	}
	if err != nil {
		return Result{}, err
	}
	if e.used+s.bytes > e.limit {
		return e.overflow(*r)
	}
	s.trim()
	e.used += s.bytes
	for i := 0; r.KeysOnly && i < len(s.Records); i++ {
		s.Records[i].Value = nil
	}
	return s.Result, nil
}

// overflow returns the outcome of a read whose records exceed the limit.
func (e *evaluation) overflow(r Read) (Result, error) {
	if !e.truncates {
		return Result{}, fault.Wrap(fault.TooLarge, ErrTooMany, "the response would exceed %s", fault.Size(e.limit)).
			WithHint("read the keys in pages")
	}
	e.used, r.CountOnly = e.limit, true // later reads stop at their first record
	result, err := e.read(&r)
	result.Truncated = true
	return result, err
}
