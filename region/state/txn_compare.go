package state

import (
	"slices"

	"supercluster/region/record"
)

// branch evaluates the comparisons of a transaction and returns the operations to run, with nested
// transactions replaced by theirs. All comparisons see the state before the transaction.
func (m *machine) branch(t *record.Txn, r *record.Result) (holds bool, list []record.TxnOp, err error) {
	if holds, list, err = m.choose(t, r); err == nil && nests(list) {
		list, err = m.flatten(nil, list, r)
	}
	return holds, list, err
}

// choose returns the list that the comparisons of a transaction select; none if they exceed a limit.
func (m *machine) choose(t *record.Txn, r *record.Result) (bool, []record.TxnOp, error) {
	for i := range t.Compare {
		holds, err := m.compareOne(&t.Compare[i])
		if err != nil || !m.endStep(r) {
			return false, nil, err
		}
		if !holds {
			return false, t.Else, nil
		}
	}
	return true, t.Then, nil
}

// flatten appends the operations that a list selects to flat.
func (m *machine) flatten(flat, list []record.TxnOp, r *record.Result) ([]record.TxnOp, error) {
	for i := 0; i < len(list) && r.Status == record.StatusOK; i++ {
		if list[i].Type != record.TxnNested {
			flat = append(flat, list[i])
			continue
		}
		_, inner, err := m.choose(list[i].Txn, r)
		if err == nil {
			flat, err = m.flatten(flat, inner, r)
		}
		if err != nil {
			return nil, err
		}
	}
	return flat, nil
}

func nests(list []record.TxnOp) bool {
	for i := range list {
		if list[i].Type == record.TxnNested {
			return true
		}
	}
	return false
}

func (m *machine) compareOne(c *record.Compare) (bool, error) {
	if c.Ranged || c.Target == record.CompareLock {
		return Holds(&m.meter, c, 0)
	}
	v, row, err := m.newest(c.Key)
	if err != nil || !v.live() {
		return c.Holds(nil), err
	}
	rec := record.Record{ModifyRevision: v.revision, CreateRevision: v.head.CreateRevision, Version: v.head.Version, Lease: v.head.Lease}
	if c.Target == record.CompareValue {
		_, err = record.DecodeVersion(row, &rec)
	}
	equality := c.Operator == record.CompareEqual || c.Operator == record.CompareNotEqual
	if c.Target == record.CompareModifyRevision && equality && c.Key.Scope == record.ScopePlaced && c.Number > 0 && c.Number < v.revision {
		var had bool
		if had, err = (moves{m}).hadRevision(c.Key, c.Number); had {
			rec.ModifyRevision = c.Number
		}
	}
	return c.Holds(&rec), err
}

// Holds evaluates a comparison as of a revision; 0 is the newest.
func Holds(r Reader, c *record.Compare, revision uint64) (bool, error) {
	if c.Target == record.CompareLock {
		q, err := readQueue(r, c.Key, revision, true)
		held := slices.ContainsFunc(q.Holders(), func(h record.Record) bool { return h.CreateRevision == c.Number })
		return held == (c.Operator == record.CompareEqual), err
	}
	to := c.To
	if !c.Ranged {
		to = c.Key.Name + "\x00"
	}
	holds := c.Holds(nil) // an empty range counts as one missing record
	err := EachRecord(r, c.Key.Until(to), revision, func(rec *record.Record) bool {
		holds = c.Holds(rec)
		return holds
	})
	return holds, err
}
