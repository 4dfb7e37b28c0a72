//go:build full

package region

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

func TestHistoryID_TwoDisksLost(t *testing.T) {
	c := newLoggedCluster(t, "n1", "n2", "n3")
	c.up("n1", "n2", "n3")
	c.nodes["n3"].put(t, "k", "before")
	c.down()
	c.wipe("n1", "n2")
	c.up("n1", "n2")
	c.nodes["n1"].put(t, "k", "after")
	c.staysOut("n3", "lost its state")
	// A node can be rejected before it has opened its state.
	wait.For(t, historyPatience, "n3 opens its state", func() bool {
		_, _, _, err := c.nodes["n3"].Get(t.Context(), key("k"), 0, record.LevelLocal)
		return err == nil
	})
	if got := c.nodes["n3"].get(t, "k", record.LevelLocal); got != "before" {
		t.Errorf("n3 has %q", got)
	}
	c.stop("n3")
	c.dropHistoryFile("n3")
	c.staysOut("n3", "the region has no record of it")
	if got := c.nodes["n2"].get(t, "k", record.LevelLinearizable); got != "after" {
		t.Errorf("n2 reads %q", got)
	}
	// The way out that the runbook gives.
	c.stop("n3")
	c.wipe("n3")
	c.up("n3")
}

// n3 has a term that the others have forgotten, and their leader has compacted the entries that differ.
func TestOldImage_SnapshotKeepsTheLastCopy(t *testing.T) {
	c := newLoggedCluster(t, "n1", "n2", "n3")
	logged := c.tune
	c.tune = func(name string, cfg *Config) {
		logged(name, cfg)
		cfg.Tuning = Tuning{SnapshotEvery: 20, LogTail: 2}
	}
	c.up("n1", "n2", "n3")
	c.down()
	putBack := c.image("n1", "n2")
	for range 2 {
		c.up("n1", "n2", "n3")
		c.nodes["n3"].put(t, "k", "before")
		c.down()
	}
	// Images of running machines have the latest starts, so only the logs differ.
	starts := t.TempDir()
	for _, name := range []string{"n1", "n2"} {
		c.must(os.Rename(filepath.Join(c.folder(name), "history.json"), filepath.Join(starts, name)))
	}
	putBack()
	for _, name := range []string{"n1", "n2"} {
		c.must(os.Rename(filepath.Join(starts, name), filepath.Join(c.folder(name), "history.json")))
	}
	for range 2 { // the second leader knows the entries only from its file of terms
		c.down()
		c.up("n1", "n2")
		for range 100 {
			c.nodes["n1"].put(t, "k", "after")
		}
	}
	c.start("n3", false)
	// If n3 has the latest term, it can win the election. The others then have the entries that the leader lacks.
	var stopped []string
	wait.For(t, historyPatience, "one side to stop", func() bool {
		stopped = slices.DeleteFunc([]string{"n1", "n2", "n3"}, func(name string) bool { return len(c.nodes[name].done) == 0 })
		return slices.Contains(stopped, "n3") || len(stopped) == 2
	})
	for _, name := range stopped {
		c.ends(name, "which this node has committed", "contains writes that the other nodes have lost")
	}
	c.down()
	n3 := c.start("n3", false)
	wait.For(t, historyPatience, "n3 still has its write", func() bool {
		rec, _, _, err := n3.Get(t.Context(), key("k"), 0, record.LevelLocal)
		return err == nil && string(rec.Value) == "before"
	})
}
