//go:build full

package region

import (
	"testing"

	"supercluster/internal/testutil/wait"
	"supercluster/region/record"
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
