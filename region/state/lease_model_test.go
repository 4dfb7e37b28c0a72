package state_test

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"supercluster/region/record"
	"supercluster/region/state"
)

// keyModel is the keys, leases and entry quota of one namespace, written without regard to cost.
type keyModel struct {
	revision uint64
	keys     map[string]record.Record
	leases   map[uint64]bool // whether the lease releases its keys
	quota    uint64
}

func (m *keyModel) entries() uint64 { return uint64(len(m.keys) + len(m.leases)) }

func (m *keyModel) names(selected func(record.Record) bool) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(m.keys)) {
		if selected(m.keys[name]) {
			names = append(names, name)
		}
	}
	return names
}

func (m *keyModel) between(from, to string) []string {
	return m.names(func(r record.Record) bool { return r.Key.Name >= from && (to == "" || r.Key.Name < to) })
}

func (m *keyModel) attached(id uint64) []string {
	return m.names(func(r record.Record) bool { return r.Lease == id })
}

func (m *keyModel) holds(c *record.Compare) bool {
	names := m.between(c.Key.Name, c.Key.Name+"\x00")
	if c.Ranged {
		names = m.between(c.Key.Name, c.To)
	}
	if len(names) == 0 {
		if c.Target == record.CompareValue {
			return false
		}
		names = []string{"missing"}
	}
	return !slices.ContainsFunc(names, func(name string) bool {
		r := m.keys[name]
		order := slices.Compare(r.Value, c.Value)
		if c.Target != record.CompareValue {
			order = cmp.Compare(int64([]uint64{1: r.ModifyRevision, r.CreateRevision, r.Version, r.Lease}[c.Target]), int64(c.Number))
		}
		return !map[record.CompareOperator]bool{
			record.CompareEqual: order == 0, record.CompareNotEqual: order != 0, record.CompareGreater: order > 0, record.CompareLess: order < 0,
		}[c.Operator]
	})
}

func (m *keyModel) selected(t *record.Txn) (ops []record.TxnOp) {
	list := t.Then
	if slices.ContainsFunc(t.Compare, func(c record.Compare) bool { return !m.holds(&c) }) {
		list = t.Else
	}
	for _, op := range list {
		if op.Txn == nil {
			ops = append(ops, op)
		} else {
			ops = append(ops, m.selected(op.Txn)...)
		}
	}
	return ops
}

// run returns the status of an operation, and the keys that it changes in order.
func (m *keyModel) run(op *record.Op) (record.Status, []string) {
	next := keyModel{m.revision + 1, maps.Clone(m.keys), maps.Clone(m.leases), m.quota}
	status, changed := next.change(op)
	if status == record.StatusOK && next.quota > 0 && next.entries() > max(next.quota, m.entries()) {
		status = record.StatusQuota
	}
	if status != record.StatusOK {
		return status, nil
	}
	if len(changed) == 0 {
		next.revision--
	}
	*m = next
	return status, changed
}

func (m *keyModel) change(op *record.Op) (status record.Status, changed []string) {
	switch {
	case op.SetQuota != nil:
		m.quota = op.SetQuota.Quota[record.LimitEntries]
	case op.Grant != nil:
		if _, exists := m.leases[op.Grant.Lease.ID]; exists {
			return record.StatusExists, nil
		}
		m.leases[op.Grant.Lease.ID] = op.Grant.Release
	case op.Revoke != nil:
		release, exists := m.leases[op.Revoke.Lease.ID]
		if !exists {
			return record.StatusNoLease, nil
		}
		delete(m.leases, op.Revoke.Lease.ID)
		changed = m.attached(op.Revoke.Lease.ID)
		for _, name := range changed {
			if r := m.keys[name]; release {
				m.put(&record.TxnOp{Key: r.Key, Value: r.Value})
			} else {
				delete(m.keys, name)
			}
		}
	default:
		return m.write(m.selected(op.Txn))
	}
	return record.StatusOK, changed
}

func (m *keyModel) write(ops []record.TxnOp) (status record.Status, changed []string) {
	if !fits(ops) {
		return record.StatusInvalid, nil
	}
	for i := range ops {
		names := []string{ops[i].Key.Name}
		if ops[i].Type == record.TxnPut {
			status = m.put(&ops[i])
		} else {
			names = m.between(ops[i].Range.From, ops[i].Range.To)
			maps.DeleteFunc(m.keys, func(name string, _ record.Record) bool { return slices.Contains(names, name) })
		}
		if changed = append(changed, names...); status != record.StatusOK {
			break
		}
	}
	return status, changed
}

func (m *keyModel) put(op *record.TxnOp) record.Status {
	old, exists := m.keys[op.Key.Name]
	r := record.Record{
		Key: op.Key, Value: op.Value, Lease: op.Lease,
		CreateRevision: cmp.Or(old.CreateRevision, m.revision), ModifyRevision: m.revision, Version: old.Version + 1,
	}
	switch _, leased := m.leases[op.Lease]; {
	case op.IgnoreLease && !exists:
		return record.StatusNotFound
	case op.IgnoreLease:
		r.Lease = old.Lease
	case op.Lease != 0 && !leased:
		return record.StatusNoLease
	}
	m.keys[op.Key.Name] = r
	return record.StatusOK
}

func drawKV(t *rapid.T) record.Key {
	return record.KVKey(1, 1, rapid.SampledFrom([]string{"a", "a\x00", "a\xff", "b", "c", "\xff"}).Draw(t, "name"))
}

func drawKeyTxn(t *rapid.T, depth int) *record.Txn {
	end := func() string { return rapid.SampledFrom([]string{"", "a\x00", "a\x01", "b", "d"}).Draw(t, "to") }
	value := func() []byte { return []byte(rapid.SampledFrom([]string{"x", "yy"}).Draw(t, "value")) }
	list := func() (ops []record.TxnOp) {
		for range rapid.IntRange(1, 3).Draw(t, "ops") {
			op := record.TxnOp{Type: record.TxnPut, Key: drawKV(t), Value: value(), Lease: rapid.Uint64Range(0, 3).Draw(t, "lease")}
			switch form := rapid.IntRange(0, 7).Draw(t, "form"); {
			case form == 5:
				op.IgnoreLease = true
			case form == 6:
				op = record.TxnOp{Type: record.TxnDeleteRange, Range: op.Key.Until(end())}
			case form == 7 && depth < 3:
				op = record.TxnOp{Type: record.TxnNested, Txn: drawKeyTxn(t, depth+1)}
			}
			if fits(append(slices.Clone(ops), op)) {
				ops = append(ops, op)
			}
		}
		return ops
	}
	txn := &record.Txn{Shard: record.ShardData, Then: list(), Else: list()}
	for range rapid.IntRange(0, 2).Draw(t, "compares") {
		c := record.Compare{
			Key: drawKV(t), Target: record.CompareTarget(rapid.IntRange(1, 5).Draw(t, "target")), Operator: record.CompareOperator(rapid.IntRange(1, 4).Draw(t, "operator")),
			Number: uint64(rapid.IntRange(-1, 5).Draw(t, "number")), Value: value(),
		}
		if c.Ranged = rapid.Bool().Draw(t, "ranged"); c.Ranged {
			c.To = end()
		}
		txn.Compare = append(txn.Compare, c)
	}
	return txn
}

func drawKeyOp(t *rapid.T) record.Op {
	id := rapid.Uint64Range(1, 3).Draw(t, "id")
	switch rapid.SampledFrom([]string{"txn", "grant", "txn", "txn", "grant", "revoke", "txn", "quota"}).Draw(t, "op") {
	case "grant":
		return grantOp(id, 5, rapid.Bool().Draw(t, "release"))
	case "revoke":
		return revokeOp(id)
	case "quota":
		return quotaOp("default", record.LimitEntries, rapid.SampledFrom([]uint64{6, 0, 3}).Draw(t, "quota"))
	default:
		return record.Op{Type: record.OpTxn, Txn: drawKeyTxn(t, 0)}
	}
}

func TestKeyModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w, m := newRegion(t), &keyModel{revision: 1, keys: map[string]record.Record{}, leases: map[uint64]bool{}}
		for range 25 {
			ops := rapid.SliceOfN(rapid.Custom(drawKeyOp), 1, 3).Draw(rt, "entry")
			out := w.ops(t, ops...)
			changed := map[uint64][]string{}
			for _, c := range out.Commits {
				for i := 0; c.Position.Shard == record.ShardData && i < len(c.Events); i++ {
					changed[c.Position.Revision] = append(changed[c.Position.Revision], c.Events[i].Record.Key.Name)
				}
			}
			for i, r := range out.Results {
				status, want := m.run(&ops[i])
				if r.Status != status || ops[i].SetQuota == nil && r.Revision != m.revision || r.Txn != nil && r.Txn.Changed != (want != nil) ||
					want != nil && !slices.Equal(changed[m.revision], want) {
					rt.Fatalf("operation %d: %s, changing %v; want %s @%d, changing %q", i, formatResult(r), changed, statusNames[status], m.revision, want)
				}
			}
			m.check(rt, w)
		}
		w.ok(t, fmt.Sprintf("compact 1 %d", m.revision))
		w.ok(t, "purge 1 1000")
		w.restore(t)
		m.check(rt, w)
		w.op(t, quotaOp("default", record.LimitEntries, 0))
		checkCounters(rt, w)
	})
}

// check compares the keys, the leases, their attachments and the usage.
func (m *keyModel) check(t *rapid.T, w *replica) {
	keys := map[string]record.Record{}
	err := state.EachRecord(w.kv, record.KVKey(1, 1, "").Until(""), 0, func(r *record.Record) bool {
		keys[r.Key.Name] = *r
		return true
	})
	if err != nil || !reflect.DeepEqual(keys, m.keys) {
		t.Fatalf("the keys are\n%+v, want\n%+v: %v", keys, m.keys, err)
	}
	leases, err := state.Leases(w.kv, leaseKey(0), 0)
	if err != nil || len(leases) != len(m.leases) {
		t.Fatalf("the leases are %+v, want %v: %v", leases, m.leases, err)
	}
	for id := uint64(1); id <= 3; id++ {
		l, _, _ := state.ReadLease(w.kv, leaseKey(id))
		if names, err := state.LeaseKeys(w.kv, leaseKey(id)); err != nil || !slices.Equal(names, m.attached(id)) || int(l.Keys) != len(names) {
			t.Fatalf("lease %d counts %d keys and has %q, want %q: %v", id, l.Keys, names, m.attached(id), err)
		}
	}
	n, _, _ := state.Count(w.kv, 1, 0)
	measured, err := state.Measure(w.kv, 1)
	if err != nil || measured[record.LimitEntries] != m.entries() || m.quota > 0 && n.Usage != measured {
		t.Fatalf("the usage is stored as %v and measured as %v, with %d entries: %v", n.Usage, measured, m.entries(), err)
	}
}

// randomKeyEntries returns operations of the model, for the corpus.
func randomKeyEntries(t *testing.T) []record.Entry {
	entries := []record.Entry{{Level: 1, Ops: []record.Op{mustParse(t, "identity 7 dc1")}}}
	for i := range 120 {
		entries = append(entries, record.Entry{Level: record.LevelHardened, Ops: []record.Op{rapid.Custom(drawKeyOp).Example(i)}})
	}
	return proposed(entries)
}
