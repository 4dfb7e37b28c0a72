//go:build full

package node

import (
	"strings"
	"testing"
	"time"

	"supercluster/internal/testutil/wait"
)

func TestRetireData_AbandonedRunEndsItsFreeze(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t)
	dc1.run("kv put k 1")
	dc1.interruptRetirement(dc2)
	dc1.restart(func() {})
	dc1.prints("kv put k 2 --timeout 1s", "region dc1 retires")
	wait.For(t, 2*time.Minute, "the freeze ends", func() bool { return !dc1.Running().Live.View().HasHolds() })
	dc1.run("kv get k", "1")
	dc1.run("kv put k 2")
}

func TestRetireData_SkipsSurvivingNamespaces(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	dc1, dc4 := all[0], all[3]
	dc1.do(enableSurvival)
	dc1.do("kv put k surviving")
	dc1.do("namespace create plain")
	dc1.do("namespace federate plain --home dc1")
	dc4.succeeds("kv put k moved -n plain")
	if out := dc4.do("region retire dc4 --to dc1 --move-data"); strings.Contains(out, "data of default/default") {
		t.Errorf("the surviving namespace is listed: %s", out)
	}
	dc1.shows("kv get k -n plain", "moved")
	dc1.shows("kv get k", "surviving")
}
