package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"supercluster/region/record"
)

// Steps evaluates operations of the type record.TxnStep in order, without writing. Apply uses it to plan a
// transaction, and the API to compute its results from the revision before it.
type Steps struct {
	Rows Reader
	// At is the revision that the steps start from; 0 is the newest. Their changes get Revision.
	At, Revision uint64
	// Applied skips lock delays, which have no history, for steps that are known to have succeeded.
	Applied bool

	// changed has the keys that steps have written or, as nil, deleted. order lists them.
	changed map[record.Key]*record.Record
	order   []record.Key
}

// Get returns a key as the steps so far have left it, or nil.
func (s *Steps) Get(k record.Key) (*record.Record, error) {
	if r, changed := s.changed[k]; changed {
		return r, nil
	}
	r, found, err := Get(s.Rows, k, s.At)
	if !found {
		return nil, err
	}
	return &r, nil
}

// Each calls fn with the keys that have a prefix, as the steps so far have left them, in order, until fn returns false.
// A record is valid during the call.
func (s *Steps) Each(prefix record.Key, fn func(*record.Record) bool) error {
	rng, more := prefix.Until(record.PrefixEnd(prefix.Name)), true
	var written []*record.Record
	for _, k := range s.order {
		if inRange(k, rng) && s.changed[k] != nil {
			written = append(written, s.changed[k])
		}
	}
	slices.SortFunc(written, func(a, b *record.Record) int { return strings.Compare(a.Key.Name, b.Key.Name) })
	err := EachRecord(s.Rows, rng, s.At, func(r *record.Record) bool {
		for ; more && len(written) > 0 && written[0].Key.Name < r.Key.Name; written = written[1:] {
			more = fn(written[0])
		}
		if _, changed := s.changed[r.Key]; more && !changed {
			more = fn(r)
		}
		return more
	})
	for ; err == nil && more && len(written) > 0; written = written[1:] {
		more = fn(written[0])
	}
	return err
}

func (s *Steps) set(k record.Key, r *record.Record) {
	if s.changed == nil {
		s.changed = map[record.Key]*record.Record{}
	}
	if _, changed := s.changed[k]; !changed {
		s.order = append(s.order, k)
	}
	s.changed[k] = r
}

// Run evaluates one step. It returns the key afterwards, or nil. A step that fails changes nothing.
func (s *Steps) Run(op *record.TxnOp) (*record.Record, record.StepFailure, error) {
	if op.Verb == record.StepDeleteTree {
		return nil, record.StepOK, s.deleteTree(op.Key)
	}
	r, err := s.Get(op.Key)
	if err != nil {
		return nil, record.StepOK, err
	}
	failure := op.StepFails(r)
	if op.Verb == record.StepAcquire {
		var barred record.StepFailure
		barred, err = s.barred(op)
		failure = cmp.Or(barred, failure)
	}
	if err != nil || failure != record.StepOK || !op.Verb.Writes() {
		return r, failure, err
	}
	var next *record.Record
	if !op.Verb.Deletes() {
		next = op.StepWrites(r, s.Revision)
	}
	if next != r {
		s.set(op.Key, next)
	}
	return next, record.StepOK, nil
}

// barred checks the conditions of an acquisition that are not in its key.
func (s *Steps) barred(op *record.TxnOp) (record.StepFailure, error) {
	if _, found, err := Get(s.Rows, record.SessionKey(op.Key.Tenant, op.Key.Namespace, op.Attributes.Session), s.At); err != nil || !found {
		return record.StepNoSession, err
	}
	if s.Applied {
		return record.StepOK, nil
	}
	if delay, err := LockDelay(s.Rows, op.Key); err != nil || delay > 0 {
		return record.StepDelayed, err
	}
	return record.StepOK, nil
}

// deleteTree stops once there are more keys or longer names than a transaction can change.
func (s *Steps) deleteTree(prefix record.Key) error {
	var keys []record.Key
	size := 0
	err := s.Each(prefix, func(r *record.Record) bool {
		keys, size = append(keys, r.Key), size+len(r.Key.Name)
		return len(keys) <= record.MaxRangeKeys+record.MaxOps && size <= record.MaxChangedBytes
	})
	for _, k := range keys {
		s.set(k, nil)
	}
	return err
}

// validSteps reports whether the steps of a list, if any, are its only operations on the kind kv.
func validSteps(list []record.TxnOp, r *record.Result) bool {
	if !slices.ContainsFunc(list, func(op record.TxnOp) bool { return op.Type == record.TxnStep }) {
		return true
	}
	for i := range list {
		op := &list[i]
		_, _, _, kind := target(op)
		if step := op.Type == record.TxnStep; step != (kind == record.KindKV) || step && op.Key.Scope != record.ScopeRegion {
			refuse(r, record.StatusInvalid, "steps require the kind kv, and cannot be combined with other operations on it")
			return false
		}
	}
	return true
}

// planSteps plans the net changes of the steps in a list. It returns false if one fails or exceeds a limit.
func (m *machine) planSteps(list []record.TxnOp, r *record.Result) (bool, error) {
	s := Steps{Rows: &m.meter, Revision: m.plan.revision}
	for i := range list {
		if list[i].Type != record.TxnStep {
			continue
		}
		changed := len(s.order)
		_, failure, err := s.Run(&list[i])
		if list[i].Verb == record.StepDeleteTree {
			if m.plan.removed += len(s.order) - changed; m.plan.removed > m.limits.rangeKeys {
				refuse(r, record.StatusTooLarge, "a transaction deletes more than %d records by ranges", m.limits.rangeKeys)
			}
		}
		if err != nil || !m.endStep(r) || failure != record.StepOK {
			return false, err
		}
	}
	for _, k := range s.order {
		before, _, err := m.newest(k)
		if err != nil {
			return false, err
		}
		if next := s.changed[k]; next != nil {
			m.skipLostVersions(before, next)
			m.addChange(change{before: before, record: *next})
		} else if before.live() {
			m.addDelete(k, before)
		}
	}
	return m.endStep(r), nil
}

// EachLatest is EachRecord for the newest revision, but always reads the whole range. It returns the revision of the
// last change in the range, including deletions, or 0. For the kinds kv and session, that never decreases.
func EachLatest(r Reader, rng record.Range, fn func(*record.Record)) (last uint64, err error) {
	graves, err := readGraves(r, rng.Tenant, rng.Namespace, rng.Kind)
	from, to := record.RangeBounds(rng)
	if last = graves.Last(rng.From, rng.To); err != nil || bytes.Compare(from, to) >= 0 {
		return last, err
	}
	var rec record.Record
	w := liveScanner{revision: ^uint64(0), deleted: true, fn: func(key, row []byte) (_ []byte, more bool, err error) {
		rec.Key, rec.ModifyRevision, err = record.DecodeVersionKey(key)
		_, rowErr := record.DecodeVersion(row, &rec)
		if err = cmp.Or(err, rowErr); err == nil && !rec.Deleted {
			fn(&rec)
		}
		last = max(last, rec.ModifyRevision)
		return nil, err == nil, err
	}}
	err = w.scan(r, from, to)
	return last, err
}
