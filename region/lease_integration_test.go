//go:build integration

package region

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/backup"
	"supercluster/test/testutil/wait"
)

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
