package region

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/wait"
)

func leaseKey(id uint64) record.LeaseKey { return record.LeaseKey{Tenant: 1, Namespace: 1, ID: id} }

func grantOp(id uint64, ttl time.Duration) record.Op {
	return record.Op{Type: record.OpGrant, Grant: &record.Grant{Lease: leaseKey(id), TTL: int64(ttl)}}
}

func revokeOp(id uint64) record.Op {
	return record.Op{Type: record.OpRevoke, Revoke: &record.Revoke{Lease: leaseKey(id)}}
}

func advanceOp(revision uint64) record.Op {
	return record.Op{Type: record.OpAdvance, Advance: &record.Advance{Revision: revision}}
}

// attachOp puts the key that is named after a lease.
func attachOp(id uint64) record.Op {
	op := putOp("", "v")
	op.Txn.Then[0].Key, op.Txn.Then[0].Lease = record.KVKey(1, 1, fmt.Sprint(id)), id
	return op
}

// must applies operations as soon as the region has their level, and returns the last revision.
func (m *member) must(t *testing.T, ops ...record.Op) (revision uint64) {
	t.Helper()
	wait.For(t, 15*time.Second, "the level rises", func() bool { return m.Status().FeatureLevel == after })
	for _, op := range ops {
		r, err := m.Propose(within(t, 30*time.Second), op)
		if err != nil {
			t.Fatalf("operation %d: %v", op.Type, err)
		}
		revision = r.Revision
	}
	return revision
}

func (m *member) hasKeyOf(t *testing.T, id uint64) bool {
	t.Helper()
	_, found, _, err := m.Get(within(t, 30*time.Second), record.KVKey(1, 1, fmt.Sprint(id)), 0, record.LevelLinearizable)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func (m *member) keeps(t *testing.T, id uint64) {
	t.Helper()
	wait.For(t, time.Minute, "a keep-alive", func() bool {
		lives, err := m.Leases().KeepAlive(t.Context(), []record.LeaseKey{leaseKey(id)})
		if err == nil && lives[0].TTL == 0 {
			t.Fatalf("lease %d has ended", id)
		}
		return err == nil
	})
}

// leasesOf returns the leases of a backup that have a key.
func leasesOf(t *testing.T, file *bytes.Buffer) (ids []uint64) {
	t.Helper()
	s, err := openScratch(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := (&replayer{store: s}).read(t.Context(), BackupFile{Open: opening(file.Bytes())}, true); err != nil {
		t.Fatal(err)
	}
	rows, release, err := s.Pin()
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if err := state.AllLeases(rows, func(l *record.Lease) { ids = append(ids, slices.Repeat([]uint64{l.ID}, int(l.Keys))...) }); err != nil {
		t.Fatal(err)
	}
	return ids
}
