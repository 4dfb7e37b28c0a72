//go:build integration

package region

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

// A region is upgraded node by node, the leader among them, with a node that is put back on the way: the level rises with the last one.
func TestLevel_RisesWithTheLastNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "n1", "n2", "n3")
	c.levels = map[string]uint32{"n1": before, "n2": before, "n3": before}
	for _, name := range c.names() {
		c.start(name, true)
	}
	c.ready(c.names()...)
	c.settles(before)
	c.becomes("n1", after)
	c.settles(before, "n2", "n3")
	c.nodes["n1"].refuses(t, "n2 and n3")
	c.becomes("n2", after)
	c.settles(before, "n3")
	c.becomes("n1", before) // its old version was put back
	c.settles(before, "n1", "n3")
	c.becomes("n3", after)
	c.settles(before, "n1")
	c.nodes["n3"].refuses(t, "n1")
	c.nodes["n2"].put(t, "k", "of the middle")
	c.becomes("n1", after)
	c.settles(after)
	if got := c.nodes["n1"].get(t, "k", record.LevelLinearizable); got != "of the middle" {
		t.Errorf("k is %q", got)
	}
	if err := c.nodes["n3"].parts.Load().allApply(after); err != nil {
		t.Errorf("after it rose: %v", err)
	}
}

// A node that is away counts as it last said.
func TestLevel_OfANodeThatIsAway(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "n1", "n2", "n3")
	c.levels = map[string]uint32{"n1": before, "n2": after, "n3": after}
	for _, name := range c.names() {
		c.start(name, true)
	}
	c.ready(c.names()...)
	c.settles(before, "n1")
	c.stop("n1")
	c.leader()
	c.settles(before, "n1")
	c.becomes("n1", before)
	c.settles(before, "n1")
	c.stop("n3")
	c.becomes("n1", after)
	c.settles(after)
	c.start("n3", false)
	c.ready("n3")
	c.settles(after)
}

// What a backup says of nodes is not what the members of the region that begins with it are: each tells its level when it starts, and who
// is no member is not asked.
func TestLevel_AfterARestore(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	c := newCluster(t, "n1", "n2", "n3")
	c.levels = map[string]uint32{"n1": before, "n2": after, "n3": after}
	for _, name := range c.names() {
		c.start(name, true)
	}
	c.ready(c.names()...)
	c.settles(before, "n1")
	c.nodes["n1"].put(t, "k", "v")
	file := c.nodes["n2"].backup(t)
	next := newCluster(t, "n2", "n3", "n4")
	next.levels = map[string]uint32{"n2": after, "n3": after, "n4": after}
	for _, name := range next.names() {
		if _, err := RestoreBackup(t.Context(), RestoreConfig{
			Open:    func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(file)), nil },
			DataDir: filepath.Join(next.dir, name), Region: "dc1", Node: name, Members: next.names(),
		}); err != nil {
			t.Fatal(err)
		}
	}
	next.start("n2", false)
	next.start("n4", false)
	next.ready("n2", "n4")
	next.settles(before, "n3")
	next.start("n3", false)
	next.ready("n3")
	next.settles(after)
	if got := next.nodes["n3"].get(t, "k", record.LevelLinearizable); got != "v" {
		t.Errorf("k is %q", got)
	}
}

func TestWorking_OmitsNodesThatTakeNoWork(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "n1", "n2", "n3")
	c.levels = map[string]uint32{}
	for _, name := range c.names() {
		c.start(name, true)
	}
	c.ready(c.names()...)
	expect := func(want ...string) {
		t.Helper()
		wait.For(t, 15*time.Second, fmt.Sprint(want, " work"), func() bool {
			return len(c.nodes["n1"].Alive()) == 3 && slices.Equal(c.nodes["n1"].Working(), want)
		})
	}
	c.nodes["n2"].SetWorking(true)
	expect("n1", "n2")
	c.nodes["n3"].SetWorking(true)
	expect("n1", "n2", "n3")
	c.becomes("n2", after) // without SetWorking(false), as after a crash
	expect("n1", "n3")
}
