package region

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/testutil/wait"
	"supercluster/region/backup"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/state"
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

// A node that gets its leases from a snapshot answers for them and expires them once it leads.
func TestLeases_AfterASnapshot(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	c := threeNodes(t, func(_ string, cfg *Config) { cfg.Tuning = Tuning{SnapshotEvery: 50, LogTail: 10} })
	away, leader := c.follower(), c.nodes[c.leader()]
	leader.must(t)
	c.stop(away)
	leader.must(t, grantOp(1, time.Hour), attachOp(1), advanceOp(5000))
	for i := range 200 {
		leader.put(t, "k", fmt.Sprint(i))
	}
	granted := time.Now()
	leader.must(t, grantOp(2, 2*time.Second), attachOp(2))
	back := c.start(away, false)
	c.ready(away)
	wait.For(t, time.Minute, "the node leads", func() bool {
		from := c.nodes[c.leader()].parts.Load()
		voters := slices.DeleteFunc(from.folder.Roster().Voters(), func(v roster.Member) bool { return v.Name != away })
		return back.Status().Leader == away || from.node.HandOverTo(t.Context(), voters) == nil && back.Status().Leader == away
	})
	leader.keeps(t, 1)
	wait.For(t, time.Minute, "the short lease expires", func() bool { return !back.hasKeyOf(t, 2) })
	if took := time.Since(granted); took < 2*time.Second {
		t.Errorf("a lease of 2 s ended after %v", took)
	}
	if back.must(t, revokeOp(1)); back.hasKeyOf(t, 1) {
		t.Error("the key outlived its lease")
	}
}

// The leases of a backup are live in the restored region, whose terms start again.
func TestLeases_AfterARestore(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	c := newCluster(t, "a")
	m := c.start("a", true)
	c.ready("a")
	large := attachOp(1)
	large.Txn.Then[0].Value = make([]byte, 2<<20) // more than an ordinary entry holds
	m.must(t, grantOp(1, time.Hour), large)
	var file []byte
	wait.For(t, time.Minute, "a backup with a short lease", func() bool {
		_, _ = m.Propose(t.Context(), grantOp(2, time.Second))
		_, err := m.Propose(t.Context(), attachOp(2))
		file = m.backup(t)
		return err == nil && m.hasKeyOf(t, 2)
	})
	m.must(t, revokeOp(1))
	c.stop("a")

	began := time.Now()
	next, _ := c.restored(file)
	m = next.nodes["a"]
	m.keeps(t, 1)
	wait.For(t, time.Minute, "the short lease expires", func() bool { return !m.hasKeyOf(t, 2) })
	if !m.hasKeyOf(t, 1) || time.Since(began) < time.Second {
		t.Errorf("a lease ended early, %v after the restore", time.Since(began))
	}
}

func TestReplay_Leases(t *testing.T) {
	t.Parallel()
	m := devRegion(t, t.TempDir())
	defer m.stop(t)
	m.Tail().Limit(1 << 20)
	m.must(t, grantOp(1, time.Hour), attachOp(1))
	full := m.backup(t)
	base, _ := backup.ReadHeader(bytes.NewReader(full))
	both := m.must(t, grantOp(2, time.Hour), attachOp(2))
	m.must(t, revokeOp(1), advanceOp(1000))
	end, _ := backup.ReadHeader(bytes.NewReader(m.backup(t)))
	entries, _ := m.Tail().After(m.Tail().Point(base.AppliedIndex))
	end.After, end.AppliedIndex = base.AppliedIndex, entries[len(entries)-1].Index
	var changes bytes.Buffer
	if err := backup.WriteChanges(&changes, &end, entries); err != nil {
		t.Fatal(err)
	}
	for revision, want := range map[uint64][]uint64{both: {1, 2}, both + 1: {2}, 500: nil, 1000: {2}} {
		var merged bytes.Buffer
		files := []BackupFile{{"full", opening(full)}, {"changes", opening(changes.Bytes())}}
		err := Replay{Files: files, Moment: backup.Moment{Revision: revision}, Progress: func(string) {}}.Merge(t.Context(), t.TempDir(), &merged)
		if want == nil {
			if e, ok := fault.As(err); !ok || e.Kind != fault.Invalid || e.Hint != fmt.Sprint("restore revision ", both+1) {
				t.Errorf("a skipped revision: %v", err)
			}
		} else if got := leasesOf(t, &merged); err != nil || !slices.Equal(got, want) {
			t.Errorf("revision %d has the leases %v, want %v: %v", revision, got, want, err)
		}
	}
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

func TestLeases_RequireLevel6(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	c.levels = map[string]uint32{"a": record.LevelHardened - 1}
	m := c.start("a", true)
	c.ready("a")
	for _, op := range []record.Op{
		grantOp(1, time.Second), revokeOp(1), attachOp(0), advanceOp(9),
		{Type: record.OpRenew, Renew: &record.Renew{}},
		{Type: record.OpCompactKeys, CompactKeys: &record.CompactKeys{}},
		{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{{Type: record.TxnNested, Txn: putOp("a", "1").Txn}}}},
	} {
		if _, err := m.Propose(t.Context(), op); !fault.Is(err, fault.Unsupported) {
			t.Errorf("operation %d: %v", op.Type, err)
		}
	}
	if sum, err := m.parts.Load().store.Summary(); err != nil || sum.Clock.Sequence != 0 || sum.FeatureLevel >= record.LevelHardened {
		t.Errorf("the state is %+v: %v", sum, err)
	}
}
