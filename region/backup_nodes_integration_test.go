//go:build integration

package region

import (
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/store"
	"supercluster/test/testutil/wait"
)

// TestBackup_ThreeNodes: a region of three under writes is backed up by every node; it restores to three running nodes that
// hold, each by its own rows, what the backup holds.
func TestBackup_ThreeNodes(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	c := threeNodes(t)
	leader := c.leader()
	w := write(t, 4, func(int) *member { return c.nodes[leader] })
	wait.For(t, 10*time.Second, "writes flow", func() bool { return w.count() > 50 })
	var file []byte
	var before map[string]bool
	for _, name := range c.names() {
		before = w.snapshot()
		file = c.nodes[name].backup(t)
	}
	wait.For(t, 10*time.Second, "writes go on", func() bool { return w.count() > len(before)+50 })
	w.end(t, c)
	content, err := verifyBytes(t, file)
	if err != nil {
		t.Fatal(err)
	}
	if c.nodes[leader].hashes(t).Content == content.ContentHash {
		t.Error("after more writes the region has the content of the backup")
	}
	for _, name := range c.names() {
		c.stop(name)
	}

	next, what := c.restored(file)
	if what.Content != content {
		t.Errorf("the restore found %+v, verify %+v", what.Content, content)
	}
	wait.For(t, 10*time.Second, "the three have one state", func() bool { // each node writes its record at its start
		h := next.nodes["n1"].hashes(t)
		return next.nodes["n2"].hashes(t) == h && next.nodes["n3"].hashes(t) == h
	})
	for _, name := range next.names() {
		if h := next.nodes[name].hashes(t); h.Content != content.ContentHash {
			t.Errorf("%s holds %x, the backup %x", name, h.Content, content.ContentHash)
		}
		for written := range before {
			if _, found, _, err := next.nodes[name].Get(t.Context(), key(written), 0, record.LevelLocal); err != nil || !found {
				t.Fatalf("%s misses %s, which was acknowledged before the backup (%v)", name, written, err)
			}
		}
	}
	next.nodes["n2"].put(t, "w0/0", "after")
	for _, name := range next.names() {
		if h := next.nodes[name].hashes(t); h.Content == content.ContentHash {
			t.Errorf("%s holds the content of the backup after a write", name)
		}
	}
}

// TestBackup_ServersDiskIsFull: a backup needs no room on the node that makes it, and the alarm does not come along.
func TestBackup_ServersDiskIsFull(t *testing.T) {
	c := newCluster(t, "n1")
	r, err := New(c.config("n1", true))
	if err != nil {
		t.Fatal(err)
	}
	r.disk = func() (store.DiskState, error) {
		return store.DiskState{Free: 1 << 20, Reserve: 2 << 20, Low: true}, nil
	}
	m := runRegion(r)
	c.nodes["n1"] = m
	c.ready("n1")
	wait.For(t, 10*time.Second, "the disk is low", func() bool {
		_, err := m.Propose(within(t, time.Second), putOp("k", "v"))
		return fault.Is(err, fault.Exhausted)
	})
	file := m.backup(t)
	content, err := verifyBytes(t, file)
	if err != nil || content.ContentHash != m.hashes(t).Content {
		t.Fatalf("the backup holds %x, the node %x (%v)", content.ContentHash, m.hashes(t).Content, err)
	}
	c.stop("n1")
	next, _ := c.restored(file)
	if h := next.nodes["n1"].hashes(t); h.Content != content.ContentHash || len(next.nodes["n1"].Status().Alarms) > 0 {
		t.Errorf("restored: %+v, alarms %v", h, next.nodes["n1"].Status().Alarms)
	}
	next.nodes["n1"].put(t, "k", "v")
}
