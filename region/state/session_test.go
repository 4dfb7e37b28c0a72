package state_test

import (
	"fmt"
	"strings"
	"testing"

	"supercluster/region/record"
	"supercluster/region/state"
)

func sessionOp(id string, release bool, delay int64) record.Op {
	op := grantOp(record.SessionLease(id), 20, release)
	op.Grant.Session = &record.Session{ID: id, LockDelay: delay, Value: []byte("{}")}
	return op
}

func endSessionOp(id string) record.Op { return revokeOp(record.SessionLease(id)) }

func step(verb record.StepVerb, name, session string, size int) record.TxnOp {
	return record.TxnOp{Type: record.TxnStep, Verb: verb, Key: record.KVKey(1, 1, name), Value: make([]byte, size), Attributes: record.Attributes{Session: session}}
}

// steps applies a transaction of steps that must have an outcome.
func (w *replica) steps(t *testing.T, succeeds bool, steps ...record.TxnOp) {
	t.Helper()
	if r := w.op(t, keyTxn(steps...)); r.Status != record.StatusOK || r.Txn.Succeeded != succeeds || !succeeds && r.Txn.Changed {
		t.Fatalf("verb %d on %q: %s, want success %v", steps[0].Verb, steps[0].Key.Name, formatResult(r), succeeds)
	}
}

func (w *replica) key(t *testing.T, name string) record.Record {
	t.Helper()
	r, found, err := state.Get(w.kv, record.KVKey(1, 1, name), 0)
	if err != nil || !found {
		t.Fatalf("key %q: found %v, %v", name, found, err)
	}
	return r
}

func TestSessions(t *testing.T) { sessionHistory(t) }

// sessionHistory covers the rules of sessions that the model does not.
func sessionHistory(t *testing.T) *replica {
	t.Helper()
	w := newWorld(t)
	w.keep = true
	w.ok(t, "identity 1 dc1")
	w.ok(t, "raise 6")
	w.ok(t, "claim 2 1")
	for _, part := range []func(*testing.T){w.sessionsAreChecked, w.leasesAndSessionsStayApart, w.lockDelayIsALease, w.alarmAllowsRelease, w.namespacesLeaveNothing} {
		part(t)
	}
	return w
}

func (w *replica) sessionsAreChecked(t *testing.T) {
	foreign := sessionOp("s", true, 0)
	foreign.Grant.Lease.ID = 7
	for _, op := range []record.Op{foreign, sessionOp("", true, 0), sessionOp("s", true, -1), sessionOp("s", true, record.MaxLockDelay+1)} {
		w.refused(t, op, record.StatusInvalid, "a session requires")
	}
	w.take(t, quotaOp("default", record.LimitBytes, 2))
	w.refused(t, sessionOp("s", true, 0), record.StatusQuota, "max-bytes")
	w.take(t, quotaOp("default", record.LimitBytes, 0), quotaOp("default", record.LimitEntries, 1), sessionOp("s", true, 0))
	w.refused(t, sessionOp("t", true, 0), record.StatusQuota, "max-entries")
	w.take(t, quotaOp("default", record.LimitEntries, 0))
	w.refused(t, sessionOp("s", true, 0), record.StatusExists, "already exists")
	for _, how := range []record.TxnOpType{record.TxnPut, record.TxnDelete} {
		w.refused(t, keyTxn(record.TxnOp{Type: how, Key: record.SessionKey(1, 1, "s")}), record.StatusDenied, "together with its lease")
	}
	config := step(record.StepSet, "a", "", 1)
	config.Key = key("config:a")
	w.refused(t, keyTxn(config), record.StatusInvalid, "steps require")
	w.refused(t, keyTxn(step(record.StepSet, "a", "", 1), putKey("b", 1, 0)), record.StatusInvalid, "steps require")
	w.steps(t, false, mustParse(t, "put config:joined 1").Txn.Then[0], step(record.StepCheckPresent, "missing", "", 0))
}

func (w *replica) leasesAndSessionsStayApart(t *testing.T) {
	held := record.SessionLease("s")
	w.take(t, grantOp(1, 5, false), keyTxn(putKey("leased", 1, 1), putKey("L/1", 1, 1)))
	w.steps(t, true, step(record.StepAcquire, "held", "s", 1))
	w.refused(t, keyTxn(putKey("held", 1, 1)), record.StatusLocked, "locked by a session")
	w.refused(t, keyTxn(putKey("other", 1, held)), record.StatusLocked, "must be acquired")
	w.take(t, keyTxn(putKey("held", 2, 0)), keyTxn(putKey("held", 3, held)))
	if r := w.key(t, "held"); r.Attributes.Session != "s" || r.Lease != held || len(r.Value) != 3 {
		t.Errorf("after puts, the held key is %+v", r)
	}
	permits := step(record.StepSet, "L/1", "", 1)
	permits.Attributes.Flags = 2
	for _, op := range []record.TxnOp{step(record.StepAcquire, "leased", "s", 1), step(record.StepAcquire, record.LockKey("L", held), "s", 1), permits} {
		w.steps(t, false, op)
	}
	if w.steps(t, true, step(record.StepSet, "leased", "", 2)); w.key(t, "leased").Lease != 1 {
		t.Error("a step detached a key from its lease")
	}
}

func (w *replica) lockDelayIsALease(t *testing.T) {
	w.take(t, sessionOp("delayed", false, 15e9))
	w.steps(t, true, step(record.StepAcquire, "d", "delayed", 1))
	changes := w.ops(t, endSessionOp("delayed")).Leases
	timer := changes[0].Lease
	if changes[0].Type != record.LeaseGranted || timer.Tenant != 0 || timer.TTL != 15e9 || timer.Deadline != timer.TTL+record.MinLeaseSlack {
		t.Fatalf("the end of the session changed the leases by %+v", changes)
	}
	w.restore(t)
	w.steps(t, false, step(record.StepAcquire, "d", "s", 1))
	w.steps(t, true, step(record.StepSet, "d", "", 1))
	w.take(t, record.Op{Type: record.OpRevoke, Revoke: &record.Revoke{Lease: timer.LeaseKey, Term: 2, Generation: timer.Generation}})
	w.steps(t, true, step(record.StepAcquire, "d", "s", 1))
}

func (w *replica) alarmAllowsRelease(t *testing.T) {
	w.ok(t, "alarm on 1")
	for _, op := range []record.Op{sessionOp("t", true, 0), keyTxn(step(record.StepSet, "n", "", 1)), keyTxn(step(record.StepAcquire, "n", "s", 1))} {
		w.refused(t, op, record.StatusNoSpace, "disk space")
	}
	w.steps(t, true, step(record.StepRelease, "d", "s", 1), step(record.StepDeleteTree, "lea", "", 0))
	w.take(t, endSessionOp("s"))
	w.ok(t, "alarm off 1")
}

func (w *replica) namespacesLeaveNothing(t *testing.T) {
	w.ok(t, "ns-create default prod") // namespace 2
	before, meta := w.counters(t, 1), w.rows(t, record.SpaceMeta)
	grant, revoke := sessionOp("s", true, 0), endSessionOp("s")
	grant.Grant.Lease.Namespace, revoke.Revoke.Lease.Namespace = 2, 2
	event := record.KVKey(1, 2, "id/deploy")
	event.Kind = record.KindEvent
	fire := keyTxn(record.TxnOp{Type: record.TxnPut, Key: event, Value: []byte("{}")})
	w.take(t, grant)
	w.refused(t, mustParse(t, "ns-delete default prod"), record.StatusNotEmpty, "delete them first")
	w.take(t, revoke, fire)
	w.purge(t)
	w.ok(t, "ns-delete default prod")
	w.ok(t, "put config:later 1")
	w.ok(t, "del config:later")
	w.purge(t)
	from, to := record.NamespaceBounds(record.ShardData, 1, 2)
	_, _, left, err := w.kv.First(from, to)
	if after := w.counters(t, 1); left || err != nil || after.Keys != before.Keys || after.Bytes != before.Bytes {
		t.Errorf("rows are left: %v, %v; the counters went from %+v to %+v", left, err, before, after)
	}
	if got := w.rows(t, record.SpaceMeta); got != meta+2 { // the graves of keys and sessions in the default namespace
		t.Errorf("%d meta rows, and %d before", got, meta)
	}
}

// purge removes all history, except that of the newest revision.
func (w *replica) purge(t testing.TB) {
	t.Helper()
	w.line(t, fmt.Sprintf("compact 1 %d", w.summary(t).Positions.Data))
	w.line(t, "purge 1 10000")
}

func TestSession_BoundsWhatItsEndChanges(t *testing.T) {
	const size = 512 << 10
	w := newRegion(t)
	w.take(t, sessionOp("s", true, 0), sessionOp("deleting", false, 0))
	for i := range 100 {
		w.steps(t, true, step(record.StepAcquire, fmt.Sprint("small", i), "s", 1))
	}
	for i := range record.MaxHeldBytes/size - 1 {
		w.steps(t, true, step(record.StepAcquire, fmt.Sprint(i), "s", size))
	}
	for _, op := range []record.TxnOp{step(record.StepAcquire, "more", "s", size), step(record.StepSet, "small0", "", size), putKey("small0", size, 0)} {
		w.refused(t, keyTxn(op), record.StatusTooLarge, "can hold at most 16777216 bytes")
	}
	w.steps(t, true, step(record.StepRelease, "0", "s", 0), step(record.StepAcquire, "more", "s", size), step(record.StepAcquire, "free", "deleting", size))
	if commits := w.take(t, endSessionOp("s")); len(commits[0].Events) != 100+record.MaxHeldBytes/size {
		t.Errorf("the end of the session changed %d records", len(commits[0].Events))
	}
}

func TestSteps_BoundDeletedTrees(t *testing.T) {
	w := newRegion(t)
	for batch := range 11 {
		var puts []record.TxnOp
		for i := range 1000 {
			puts = append(puts, putKey(fmt.Sprintf("%s/%d", strings.Repeat("a", min(batch, 1)+1), 1000*batch+i), 0, 0))
		}
		w.op(t, keyTxn(puts...))
	}
	w.refused(t, keyTxn(step(record.StepDeleteTree, "a", "", 0)), record.StatusTooLarge, "more than 10000")
	w.steps(t, true, step(record.StepDeleteTree, "aa", "", 0), step(record.StepCheckPresent, "a/0", "", 0))
}
