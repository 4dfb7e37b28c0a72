//go:build full

package region

import (
	"testing"

	"supercluster/test/testutil/wait"
)

func TestDisk_AlarmOfANodeThatIsDown(t *testing.T) {
	c := newLoggedCluster(t, "n1", "n2", "n3")
	c.up("n1", "n2", "n3")
	n1 := c.nodes["n1"]
	alarms := func(what string, want int) {
		t.Helper()
		wait.For(t, historyPatience, what, func() bool { return len(n1.Status().Alarms) == want })
	}
	c.stop("n3")
	c.lowDisk("n3", 50)
	alarms("n3 raises the alarm", 1)
	c.kill("n3")
	alarms("the alarm of the dead node ends", 0)
	n1.put(t, "k", "1")

	c.lowDisk("n3", 50)
	alarms("n3 raises it again", 1)
	c.stop("n3")
	// A node that ends at each start is heard too often to count as dead, so it clears its alarm.
	c.lowDisk("n3", 1)
	c.ends("n3", "nearly full")
	n1.put(t, "k", "2")
}
