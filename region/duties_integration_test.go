//go:build integration

package region

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/store"
	"supercluster/test/testutil/wait"
)

func TestDuties_ClockIsClaimedAndCompactedHistoryIsPurged(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	m := devRegion(t, t.TempDir())
	defer m.stop(t)
	var last uint64
	for i := range 50 {
		last = m.put(t, "k", fmt.Sprint(i))
	}
	wait.For(t, 5*time.Second, "the clock is claimed", func() bool {
		sum, err := m.parts.Load().store.Summary()
		return err == nil && sum.Clock.Owner == 1 && sum.Clock.Term == m.Status().Term
	})
	op := record.Op{Type: record.OpCompact, Compact: &record.Compact{Shard: record.ShardData, Revision: last - 5}}
	if _, err := m.Propose(within(t, 5*time.Second), op); err != nil {
		t.Fatal(err)
	}
	wait.For(t, 3*purgeIdle, "history is purged", func() bool { return m.Status().Purged.Data == last-5 })
	if got := m.get(t, "k", record.LevelLocal); got != "49" {
		t.Errorf("after the purge: %q", got)
	}
	before := m.Status().Applied
	time.Sleep(purgeIdle + purgeEvery)
	if after := m.Status().Applied; after != before {
		t.Errorf("an idle region wrote %d entries", after-before)
	}
}

// Whoever reads after a quiet hour is told what may be missing: not that nobody had asked before.
func TestDuties_AgeIsLowWhenNobodyReads(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	m := devRegion(t, t.TempDir())
	defer m.stop(t)
	p, fell := m.parts.Load(), 0
	last := p.age()
	wait.For(t, 10*refreshEvery, "the age falls, again and again", func() bool {
		now := p.age()
		if now < last {
			fell++
		}
		last = now
		return fell == 3
	})
}

func TestDisk_AlarmIsRaisedAndClearedThenTheNodeStops(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	var free atomic.Uint64
	free.Store(50)
	r, err := New(Config{Region: "dev", Node: "dev", Members: map[string]string{"dev": freeAddress(t)}, DataDir: t.TempDir(), Dev: true})
	if err != nil {
		t.Fatal(err)
	}
	r.disk = func() (store.DiskState, error) {
		n := free.Load()
		return store.DiskState{Total: 1000, Free: n, Reserve: 100, Low: n < 100, Enough: n > 150}, nil
	}
	m := runRegion(r)
	defer m.cancel()
	<-m.Ready()
	p := m.parts.Load()
	ctx := within(t, 10*time.Second)
	wait.For(t, 5*time.Second, "the alarm is raised", func() bool { return len(m.Status().Alarms) == 1 })
	if _, err := m.Propose(ctx, putOp("k", "1")); !fault.Is(err, fault.Exhausted) {
		t.Errorf("growth: %v", err)
	}
	remove := record.Op{Type: record.OpTxn, Tenant: 1, Txn: &record.Txn{
		Shard: record.ShardData, Then: []record.TxnOp{{Type: record.TxnDelete, Key: key("k")}},
	}}
	if _, err := m.Propose(ctx, remove); err != nil {
		t.Errorf("a delete: %v", err)
	}
	free.Store(120)
	if err := r.checkDisk(ctx, p); err != nil || len(m.Status().Alarms) != 1 {
		t.Errorf("between the marks: %v, %v", err, m.Status().Alarms)
	}
	free.Store(200)
	if err := r.checkDisk(ctx, p); err != nil || len(m.Status().Alarms) != 0 {
		t.Errorf("with room: %v, %v", err, m.Status().Alarms)
	}
	if _, err := m.Propose(ctx, putOp("k", "1")); err != nil {
		t.Errorf("growth with room: %v", err)
	}
	free.Store(3)
	if err := m.wait(t, 2*diskEvery); !fault.Is(err, fault.Exhausted) || !strings.Contains(err.Error(), "nearly full") {
		t.Errorf("the node ended with %v", err)
	}
}
