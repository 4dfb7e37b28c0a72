package state_test

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"supercluster/region/record"
	"supercluster/region/state"
)

// heldKey is a key as the Consul API shows it.
type heldKey struct {
	value, session                     string
	flags, lockIndex, created, changed uint64
}

// sessionModel is the keys and sessions of one namespace, written without regard to cost.
type sessionModel struct {
	revision uint64
	keys     map[string]heldKey
	sessions map[string]*record.Grant
	delayed  map[string]uint64 // the ID of the lease that ends the delay
	last     map[string]uint64 // the last change of each key, including deletions
}

var modelKeys = []string{"a", "a/1", "a/2", "ab", "b"}

func (m *sessionModel) step(keys map[string]heldKey, op *record.TxnOp) bool {
	name, session := op.Key.Name, op.Attributes.Session
	old, exists := keys[name]
	next := heldKey{string(op.Value), old.session, op.Attributes.Flags, 0, cmp.Or(old.created, m.revision+1), old.changed}
	ok := map[record.StepVerb]bool{
		record.StepSet: true, record.StepDelete: true, record.StepDeleteTree: true,
		record.StepSetAt:        old.changed == op.Index,
		record.StepDeleteAt:     !exists || old.changed == op.Index,
		record.StepAcquire:      m.sessions[session] != nil && m.delayed[name] == 0 && (old.session == "" || old.session == session),
		record.StepRelease:      session != "" && old.session == session,
		record.StepCheckSession: exists && old.session == session,
		record.StepCheckIndex:   exists && old.changed == op.Index,
		record.StepCheckAbsent:  !exists, record.StepCheckPresent: exists,
	}[op.Verb]
	switch {
	case !ok || op.Verb >= record.StepCheckSession:
		return ok
	case op.Verb.Deletes():
		maps.DeleteFunc(keys, func(k string, _ heldKey) bool {
			return k == name || op.Verb == record.StepDeleteTree && strings.HasPrefix(k, name)
		})
		return true
	case op.Verb == record.StepRelease:
		next.session, next.lockIndex = "", old.lockIndex
	case op.Verb == record.StepAcquire:
		if next.session, next.lockIndex = session, old.lockIndex; old.session == "" {
			next.lockIndex++
		}
	}
	if next != old {
		next.changed = m.revision + 1
	}
	keys[name] = next
	return true
}

// run reports whether an operation succeeds.
func (m *sessionModel) run(op *record.Op) bool {
	keys, moved := maps.Clone(m.keys), false
	switch {
	case op.Grant != nil:
		if m.sessions[op.Grant.Session.ID] != nil {
			return false
		}
		m.sessions[op.Grant.Session.ID], moved = op.Grant, true
	case op.Revoke != nil && op.Revoke.Lease.Tenant == 0:
		before := len(m.delayed)
		maps.DeleteFunc(m.delayed, func(_ string, timer uint64) bool { return timer == op.Revoke.Lease.ID })
		return len(m.delayed) < before
	case op.Revoke != nil:
		if moved = m.end(keys, op.Revoke.Lease); !moved {
			return false
		}
	default:
		if slices.ContainsFunc(op.Txn.Then, func(s record.TxnOp) bool { return !m.step(keys, &s) }) {
			return false
		}
	}
	for _, name := range modelKeys {
		if keys[name] != m.keys[name] {
			m.last[name], moved = m.revision+1, true
		}
	}
	if m.keys = keys; moved {
		m.revision++
	}
	return true
}

func (m *sessionModel) end(keys map[string]heldKey, lease record.LeaseKey) bool {
	for id, g := range m.sessions {
		if g.Lease != lease {
			continue
		}
		for name, k := range keys {
			if k.session != id {
				continue
			}
			if k.session, k.changed = "", m.revision+1; g.Release {
				keys[name] = k
			} else {
				delete(keys, name)
			}
			if g.Session.LockDelay > 0 {
				m.delayed[name] = m.revision + 1
			}
		}
		delete(m.sessions, id)
		return true
	}
	return false
}

func (m *sessionModel) draw(t *rapid.T) record.Op {
	session := rapid.SampledFrom([]string{"s", "t"}).Draw(t, "session")
	switch rapid.SampledFrom([]string{"steps", "create", "steps", "steps", "create", "destroy", "steps", "timer"}).Draw(t, "op") {
	case "create":
		return sessionOp(session, rapid.Bool().Draw(t, "release"), rapid.Int64Range(0, 1).Draw(t, "delay"))
	case "destroy":
		return endSessionOp(session)
	case "timer":
		id := rapid.SampledFrom(append(slices.Sorted(maps.Values(m.delayed)), 1)).Draw(t, "timer")
		return record.Op{Type: record.OpRevoke, Revoke: &record.Revoke{Lease: record.LeaseKey{ID: id}}}
	}
	var steps []record.TxnOp
	for range rapid.IntRange(1, 3).Draw(t, "steps") {
		verb := rapid.SampledFrom([]record.StepVerb{6, 6, 6, 1, 1, 7, 2, 3, 4, 5, 8, 9, 10, 11}).Draw(t, "verb")
		op := step(verb, rapid.SampledFrom(modelKeys).Draw(t, "key"), rapid.SampledFrom([]string{session, session, "s", ""}).Draw(t, "as"), rapid.IntRange(0, 1).Draw(t, "size"))
		op.Attributes.Flags = rapid.SampledFrom([]uint64{0, 1<<64 - 1}).Draw(t, "flags")
		op.Index = rapid.SampledFrom([]uint64{m.keys[op.Key.Name].changed, 0, m.revision + 1}).Draw(t, "index")
		steps = append(steps, op)
	}
	return keyTxn(steps...)
}

func newSessionModel() *sessionModel {
	return &sessionModel{1, map[string]heldKey{}, map[string]*record.Grant{}, map[string]uint64{}, map[string]uint64{}}
}

func TestSessionModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w, m := newRegion(t), newSessionModel()
		w.op(t, quotaOp("default", record.LimitEntries, 1000))
		for range 40 {
			op := m.draw(rt)
			r := w.op(t, op)
			if want := m.run(&op); (r.Status == record.StatusOK && (r.Txn == nil || r.Txn.Succeeded)) != want || r.Revision != m.revision {
				rt.Fatalf("%s; want success %v @%d", formatResult(r), want, m.revision)
			}
			if rapid.IntRange(0, 9).Draw(rt, "purge") == 9 {
				w.purge(t)
				w.restore(t)
			}
			m.checkKeys(rt, w)
			m.checkSessions(rt, w)
		}
		w.op(t, quotaOp("default", record.LimitEntries, 0))
		checkCounters(rt, w)
	})
}

// checkKeys compares the keys under each prefix, and the revision of their last change.
func (m *sessionModel) checkKeys(t *rapid.T, w *replica) {
	for _, prefix := range []string{"", "a", "a/", "a/1", "b", "c"} {
		got, want, wantLast := map[string]heldKey{}, map[string]heldKey{}, uint64(0)
		last, err := state.EachLatest(w.kv, record.KVKey(1, 1, prefix).Until(record.PrefixEnd(prefix)), func(r *record.Record) {
			a := r.Attributes
			got[r.Key.Name] = heldKey{string(r.Value), a.Session, a.Flags, a.LockIndex, r.CreateRevision, r.ModifyRevision}
		})
		for _, name := range modelKeys {
			if k, exists := m.keys[name]; strings.HasPrefix(name, prefix) {
				if wantLast = max(wantLast, m.last[name]); exists {
					want[name] = k
				}
			}
		}
		if err != nil || !maps.Equal(got, want) || last != wantLast {
			t.Fatalf("%q has %v @%d, want %v @%d: %v", prefix, got, last, want, wantLast, err)
		}
	}
}

// checkSessions compares the records and leases of sessions, the lock delays and the usage.
func (m *sessionModel) checkSessions(t *rapid.T, w *replica) {
	for _, id := range []string{"s", "t"} {
		_, recorded, _ := state.Get(w.kv, record.SessionKey(1, 1, id), 0)
		l, leased, _ := state.ReadLease(w.kv, leaseKey(record.SessionLease(id)))
		var held, size uint64
		for name, k := range m.keys {
			if r, _, _ := state.Get(w.kv, record.KVKey(1, 1, name), 0); k.session == id {
				held, size = held+1, size+uint64(len(record.AppendVersion(record.AppendVersionKey(nil, r.Key, 1), &r, 0)))
			}
		}
		if want := m.sessions[id] != nil; recorded != want || leased != want || l.Keys != held || l.HeldBytes != size {
			t.Fatalf("session %s has a record: %v, and the lease %+v; want %v, with %d keys of %d bytes", id, recorded, l, want, held, size)
		}
	}
	for _, name := range modelKeys {
		if delay, err := state.LockDelay(w.kv, record.KVKey(1, 1, name)); err != nil || delay > 0 != (m.delayed[name] != 0) {
			t.Fatalf("%q has the delay %d, want %v: %v", name, delay, m.delayed, err)
		}
	}
	n, _, _ := state.Count(w.kv, 1, 0)
	if measured, err := state.Measure(w.kv, 1); err != nil || n.Usage != measured || int(measured[record.LimitEntries]) != len(m.keys)+len(m.sessions) {
		t.Fatalf("the usage is stored as %v and measured as %v: %v", n.Usage, measured, err)
	}
}

// randomSessionEntries returns operations of the model, for the corpus.
func randomSessionEntries(t *testing.T) []record.Entry {
	entries, m := []record.Entry{{Level: 1, Ops: []record.Op{mustParse(t, "identity 7 dc1")}}}, newSessionModel()
	for i := range 150 {
		op := rapid.Custom(m.draw).Example(i)
		m.run(&op)
		entries = append(entries, record.Entry{Level: record.LevelHardened, Ops: []record.Op{op}})
	}
	return proposed(entries)
}
