package state_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
)

func leaseKey(id uint64) record.LeaseKey { return record.LeaseKey{Tenant: 1, Namespace: 1, ID: id} }

func grantOp(id uint64, seconds int64, release bool) record.Op {
	return record.Op{Type: record.OpGrant, Grant: &record.Grant{Lease: leaseKey(id), TTL: seconds * 1e9, Release: release, Owner: "ada"}}
}

func revokeOp(id uint64) record.Op { return expireOp(id, 0, 0) }

func expireOp(id, term, generation uint64) record.Op {
	return record.Op{Type: record.OpRevoke, Revoke: &record.Revoke{Lease: leaseKey(id), Term: term, Generation: generation}}
}

func renewOp(term uint64, ids ...uint64) record.Op {
	renew := &record.Renew{Term: term}
	for _, id := range ids {
		renew.Leases = append(renew.Leases, leaseKey(id))
	}
	return record.Op{Type: record.OpRenew, Renew: renew}
}

func (w *replica) lease(t *testing.T, id uint64) record.Lease {
	t.Helper()
	l, found, err := state.ReadLease(w.kv, leaseKey(id))
	if err != nil || !found {
		t.Fatalf("lease %d: found %v, %v", id, found, err)
	}
	return l
}

func TestLeases(t *testing.T) { leaseHistory(t) }

// leaseHistory covers the rules of leases that the model does not.
func leaseHistory(t *testing.T) *replica {
	t.Helper()
	w := newWorld(t)
	w.keep = true
	w.ok(t, "identity 1 dc1")
	w.ok(t, "raise 6")
	w.ok(t, "claim 2 1")
	for _, step := range []func(*testing.T){w.grantsAreChecked, w.deadlinesHaveSlack, w.formerTermsHaveNoEffect, w.alarmStopsOnlyGrowth, w.leasesHoldTheirNamespace} {
		step(t)
	}
	return w
}

func (w *replica) grantsAreChecked(t *testing.T) {
	for _, op := range []record.Op{grantOp(0, 5, false), grantOp(1, 0, false), grantOp(1, -1, false), grantOp(1, record.MaxLeaseTTL/1e9+1, false)} {
		w.refused(t, op, record.StatusInvalid, "requires an ID and a TTL")
	}
	for _, namespace := range []uint32{0, 9} {
		op := grantOp(1, 5, false)
		op.Grant.Lease.Namespace = namespace
		w.refused(t, op, record.StatusNotFound, "no namespace")
	}
	w.take(t, grantOp(1, 10, false))
	w.refused(t, grantOp(1, 20, false), record.StatusExists, "already exists")
	w.refused(t, mustParse(t, "put kv:a 1 lease=9"), record.StatusNoLease, "does not exist")
	w.refused(t, mustParse(t, "put config:a 1 lease=1"), record.StatusNotFound, "no lease")
	w.refused(t, revokeOp(9), record.StatusNoLease, "does not exist")
	if at := w.summary(t).Positions.Data; at != 1 {
		t.Errorf("leases moved the revision to %d", at)
	}
}

func (w *replica) deadlinesHaveSlack(t *testing.T) {
	const year = 365 * 24 * time.Hour
	w.ok(t, "tick 2 1 1000")
	w.take(t, grantOp(2, 1, false), grantOp(3, int64(year.Seconds()), false), grantOp(4, record.MaxLeaseTTL/1e9, false), renewOp(2, 9, 1))
	for id, want := range map[uint64]time.Duration{1: 20 * time.Second, 2: 3 * time.Second, 3: year + 10*time.Minute, 4: 9e18 + 10*time.Minute} {
		if got := time.Duration(w.lease(t, id).Deadline) - time.Second; got != want {
			t.Errorf("the deadline of lease %d is %v away, want %v", id, got, want)
		}
	}
}

func (w *replica) formerTermsHaveNoEffect(t *testing.T) {
	first := w.lease(t, 1).Generation
	w.ok(t, "claim 3 2")
	w.ok(t, "tick 3 1 1000")
	for _, op := range []record.Op{expireOp(1, 2, first), expireOp(1, 4, first), renewOp(2, 1), renewOp(0, 1)} {
		w.refused(t, op, record.StatusStale, "does not own the clock")
	}
	w.take(t, expireOp(1, 3, first), grantOp(1, 10, false))
	w.refused(t, expireOp(1, 3, first), record.StatusNoLease, "does not exist") // the ID now names another lease
}

func (w *replica) alarmStopsOnlyGrowth(t *testing.T) {
	w.ok(t, "put kv:a 1 lease=1")
	w.ok(t, "put kv:b 1")
	w.ok(t, "alarm on 1")
	for _, op := range []record.Op{grantOp(5, 5, false), mustParse(t, "put kv:a 2"), mustParse(t, "put kv:c 2")} {
		w.refused(t, op, record.StatusNoSpace, "disk space")
	}
	commits := w.take(t, renewOp(3, 1), expireOp(1, 3, w.lease(t, 1).Generation), mustParse(t, "del kv:b"), compactKeysOp(1, 3))
	if len(commits) != 2 {
		t.Errorf("during the alarm:\n%s", formatCommits(commits))
	}
	w.ok(t, "alarm off 1")
}

func (w *replica) leasesHoldTheirNamespace(t *testing.T) {
	w.ok(t, "tenant-create acme") // namespace 2
	w.ok(t, "ns-create acme prod")
	for _, c := range []struct {
		namespace uint32
		deletion  string
	}{{3, "ns-delete acme prod"}, {2, "tenant-delete acme"}} {
		grant, revoke, compact := grantOp(2, 5, false), revokeOp(2), compactKeysOp(c.namespace, 2)
		grant.Grant.Lease = record.LeaseKey{Tenant: 2, Namespace: c.namespace, ID: 2} // the ID is in use in another namespace
		revoke.Revoke.Lease, compact.CompactKeys.Tenant = grant.Grant.Lease, 2
		w.take(t, grant, compact)
		w.refused(t, mustParse(t, c.deletion), record.StatusNotEmpty, "has leases")
		w.refused(t, mustParse(t, fmt.Sprintf("put kv@2.%d:a 1 lease=3", c.namespace)), record.StatusNoLease, "does not exist")
		w.take(t, revoke, mustParse(t, c.deletion))
		if floor, err := state.KeyFloor(w.kv, 2, c.namespace); floor != 0 || err != nil {
			t.Errorf("%s left the floor %d: %v", c.deletion, floor, err)
		}
		w.refused(t, grant, record.StatusNotFound, "no namespace")
	}
	w.lease(t, 2)
}

func TestLease_KeyLimit(t *testing.T) {
	w := newRegion(t)
	w.take(t, grantOp(1, 5, false), grantOp(2, 5, true))
	ok, large := record.StatusOK, record.StatusTooLarge
	checkStatuses(t, w.smallLines(t,
		"txn then put kv:a 1 lease=1 ; put kv:b 1 lease=1 ; put kv:c 1 lease=1 ; put kv:d 1 lease=1",
		"txn then put kv:e 1 lease=1 ; put kv:f 1 lease=1",
		"put kv:e 1 lease=1", "put kv:e 2 lease=1", "put kv:f 1 lease=1",
		"txn then put kv:f 1 lease=1 ; put kv:a 2",
	), ok, large, ok, ok, large, ok)
	if names, err := state.LeaseKeys(w.kv, leaseKey(1)); err != nil || !slices.Equal(names, []string{"b", "c", "d", "e", "f"}) {
		t.Errorf("the keys are %q: %v", names, err)
	}
	for i := range 64 {
		w.ok(t, fmt.Sprintf("put kv:r%d 1 lease=2", i))
	}
	w.refused(t, mustParse(t, "put kv:r 1 lease=2"), large, "at most 64")
	w.refused(t, renewOp(1, make([]uint64, record.MaxRenewals+1)...), large, "the limit is")
}

// Leases make the clock advance. That must not raise the horizon of request IDs, which would reject the
// writes that an idle region forwards.
func TestRequestIDs_OutliveTicksAtLevel6(t *testing.T) {
	w := newRegion(t)
	w.take(t, grantOp(1, 5, false), mustParse(t, "claim 1 1"), mustParse(t, "put kv:a 1"), mustParse(t, "req=first seen=2 put kv:a 2"))
	for i := range 100 {
		w.ok(t, fmt.Sprintf("tick 1 %d 10000", i+1))
	}
	w.ok(t, "req=second seen=3 put kv:a 3")
	w.ok(t, "req=forwarded seen=1 put config:a 1")
	if r := w.ok(t, "req=first seen=2 put kv:a 2"); !r.Duplicate {
		t.Error("the first request ran again")
	}
}
