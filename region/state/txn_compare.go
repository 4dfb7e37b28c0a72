package state

import (
	"slices"

	"supercluster/region/record"
)

// branch evaluates the comparisons of a transaction and returns the operations to run, with nested
// transactions replaced by theirs. All comparisons see the state before the transaction.
func (m *machine) branch(t *record.Txn) (holds bool, list []record.TxnOp, err error) {
	if holds, err = m.compareAll(t.Compare); err != nil {
		return false, nil, err
	}
	if list = t.Then; !holds {
		list = t.Else
	}
	if !nests(list) {
		return holds, list, nil
	}
	var flat []record.TxnOp
	for i := range list {
		if list[i].Type != record.TxnNested {
			flat = append(flat, list[i])
			continue
		}
		_, inner, err := m.branch(list[i].Txn)
		if err != nil {
			return false, nil, err
		}
		flat = append(flat, inner...)
	}
	return holds, flat, nil
}

func nests(list []record.TxnOp) bool {
	for i := range list {
		if list[i].Type == record.TxnNested {
			return true
		}
	}
	return false
}

func (m *machine) compareAll(list []record.Compare) (bool, error) {
	for i := range list {
		if holds, err := m.compareOne(&list[i]); err != nil || !holds {
			return false, err
		}
	}
	return true, nil
}

func (m *machine) compareOne(c *record.Compare) (bool, error) {
	if c.Ranged || c.Target == record.CompareLock {
		return Holds(m.kv, c, 0)
	}
	v, row, err := m.newest(c.Key)
	if err != nil || !v.live() {
		return c.Holds(nil), err
	}
	rec := record.Record{ModifyRevision: v.revision, CreateRevision: v.head.CreateRevision, Version: v.head.Version, Lease: v.head.Lease}
	if c.Target == record.CompareValue {
		_, err = record.DecodeVersion(row, &rec)
	}
	return c.Holds(&rec), err
}

// Holds evaluates a comparison as of a revision; 0 is the newest.
func Holds(r Reader, c *record.Compare, revision uint64) (bool, error) {
	if c.Target == record.CompareLock {
		q, err := ReadQueue(r, c.Key, revision)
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
