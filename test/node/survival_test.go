package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/wait"
)

const enableSurvival = "namespace federate default --home dc1 --survive region --regions dc1,dc2 --witness dc3"

func startGroupRegions(t *testing.T, n int) (*testdev.Regions, []meshRegion) {
	need.Server(t)
	d := testdev.StartFederation(t, n, nil)
	var all []meshRegion
	for _, r := range d.All {
		all = append(all, meshRegion{r, t})
	}
	return d, all
}

// succeeds repeats a command until it does.
func (r meshRegion) succeeds(line string) {
	r.t.Helper()
	var remarks string
	if !wait.WithBackoff(time.Minute, func() (ok bool) {
		var code int
		_, remarks, code = r.try("", line)
		return code == 0
	}) {
		r.t.Fatalf("%s: %s: %s", r.Config.Region, line, remarks)
	}
}

// rejects runs a command that must fail with a reason.
func (r meshRegion) rejects(line, reason string) {
	r.t.Helper()
	if _, remarks, code := r.try("", line); code == 0 || !strings.Contains(remarks, reason) {
		r.t.Fatalf("%s: %s: exit %d with %q, want %q", r.Config.Region, line, code, remarks, reason)
	}
}

// awaitGroup waits until the group could lose any region.
func (r meshRegion) awaitGroup() {
	r.t.Helper()
	wait.For(r.t, time.Minute, "the group survives a loss", func() bool {
		status, err := r.Running().Federation.Admin().Status(r.t.Context())
		return err == nil && status.GetGroup().GetSurvivesLoss()
	})
}

func TestSurvival_LosesAnyRegion(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	all[0].do("config put before kept")
	all[1].do(enableSurvival)
	for n, lost := range all {
		name, next, last := lost.Config.Region, all[(n+1)%3], all[(n+2)%3]
		lost.succeeds("config put from/" + name + " placed")
		lost.do("kv put from/%s key", name)
		if err := d.Kill(name); err != nil {
			t.Fatal(err)
		}
		next.succeeds("kv put without/" + name + " key")
		last.succeeds("config put without/" + name + " placed")
		got := last.do("kv get from/%s", name) + next.do("config get from/%s --level home", name)
		if strings.Join(strings.Fields(got), "") != "keyplaced" {
			t.Errorf("the last writes of %s are %q", name, got)
		}
		next.shows("federation status -o json", "survival-degraded")
		if n == 1 { // the server has lost its replica
			if err := os.RemoveAll(filepath.Join(lost.Config.DataDir, "group")); err != nil {
				t.Fatal(err)
			}
		}
		if err := lost.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		lost.shows("kv get without/"+name, "key")
		lost.shows("config get without/"+name, "placed")
		for _, r := range all {
			r.awaitGroup()
		}
	}
	all[2].shows("config get before", "kept")
}

func TestSurvival_MinorityAcknowledgesNothing(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	all[0].do("namespace create local")
	all[0].do(enableSurvival)
	all[0].do("kv put k 1")
	all[0].do("config put c 1")
	for _, other := range []string{"dc2", "dc3"} {
		if err := d.SetCut("dc1", other, true); err != nil {
			t.Fatal(err)
		}
	}
	for _, line := range []string{"kv put k 2", "kv get k", "config put c 2"} {
		if out, _, code := all[0].try("", line+" --timeout 2s"); code == 0 {
			t.Errorf("%s succeeded without a majority: %s", line, out)
		}
	}
	all[0].shows("federation status -o json", "survival-no-majority")
	all[0].shows("config get c", "1")
	all[0].do("kv put k regional -n local")
	all[0].do("service register web --id one --address 127.0.0.1 --port 80")
	all[1].succeeds("kv put k 3")
	if err := d.SetCut("", "", false); err != nil {
		t.Fatal(err)
	}
	all[0].shows("kv get k", "3")
}

// Without the link between the two full regions, both can write only if the witness leads.
func TestSurvival_LeaderThatAllReach(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	all[0].do(enableSurvival)
	if err := d.SetCut("dc1", "dc2", true); err != nil {
		t.Fatal(err)
	}
	all[1].succeeds("kv put k dc2 --timeout 2s")
	all[0].shows("kv get k", "dc2")
}

func TestSurvival_ChecksAndTurningItOff(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	all[0].rejects("namespace federate default --survive region --regions dc1,dc2", "takes 3 regions")
	all[0].rejects("namespace federate default --survive region --regions dc1,dc2,dc9", `"dc9" does not share`)
	all[0].rejects("namespace federate default --survive region --regions dc2,dc3,dc4", "do not include this region")
	all[0].rejects("namespace federate default --survive region --home dc3 --witness dc3", "cannot lead")
	all[0].rejects("namespace federate default --home dc1 --wait 1s", "--wait requires --survive")
	all[3].do("kv put regional 1")
	all[0].rejects(enableSurvival, "in region dc4")
	all[3].do("kv delete regional")

	all[2].Stop()
	all[2].Config.Federation.HostGroup = false
	if err := all[2].Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	all[0].shows(enableSurvival, "federation.host-group")
	all[2].Stop()
	all[2].Config.Federation.HostGroup = true
	if err := all[2].Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	all[0].succeeds(enableSurvival)

	all[3].do("config put c outside")
	all[3].rejects("kv put k 1", "not a member of the group")
	all[1].do("kv put k 1")
	all[0].do("namespace federate default --survive node --home dc2")
	all[1].shows("config get c", "outside")
	all[1].shows("kv get k", "1")
	all[1].succeeds("kv put k regional")
	all[0].rejects("kv get k --timeout 2s", "has moved to region dc2")
	all[0].shows("config put c 2", "of region dc2")

	all[1].do(enableSurvival)
	all[0].shows("kv get k", "regional")
	all[0].do("kv put k again")
	all[2].shows("kv get k", "again")
}
