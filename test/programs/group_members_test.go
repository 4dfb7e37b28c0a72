//go:build full

package programs

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"supercluster/chaos/fleet"
	"supercluster/chaos/wan"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/wait"
)

// groupOfServers has regions with several servers, of which eu, us and the witness ap store the namespace `default`.
type groupOfServers struct {
	*testing.T
	*fleet.Fleet
}

func startGroupOfServers(t *testing.T, names []string, servers ...int) groupOfServers {
	binary := need.Server(t)
	if err := wan.Unavailable(); err != nil {
		need.Missing(t, "cannot create network namespaces: %v", err)
	}
	w, err := wan.New(names...)
	check(t, err)
	t.Cleanup(w.Close)
	f, err := fleet.StartSites(t.Context(), w, binary, fleet.GroupSites(names, servers...))
	check(t, err)
	t.Cleanup(func() {
		for _, r := range f.Regions {
			for _, server := range r.Servers {
				if t.Failed() {
					t.Logf("log of %s:\n%s", r.Name, server.Tail())
				}
				_ = server.Kill() // an orderly shutdown would wait for a quorum
			}
		}
		f.Close()
	})
	check(t, f.JoinMembers(t.Context()))
	g := groupOfServers{t, f}
	g.shows(f.Regions[0], "", "namespace federate default --survive region --home eu --regions eu,us --witness ap", "eu leads")
	return g
}

// shows repeats a command in the first server of a region until its output matches a pattern, and returns the output.
func (g groupOfServers) shows(r *fleet.Region, input, line, pattern string) string {
	g.Helper()
	var out strings.Builder
	place := fleet.PlaceOf(g.WAN, r.Name)
	if !wait.WithBackoff(3*time.Minute, func() bool {
		out.Reset()
		cmd := exec.CommandContext(g.Context(), need.Server(g), strings.Fields(line)...)
		cmd.Env = []string{"HOME=" + g.Group.Dir, "SUPERCLUSTER_SERVER=" + r.GRPC[0]}
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &out
		_ = place.Inside(cmd.Run) // the output decides
		return regexp.MustCompile(pattern).MatchString(out.String())
	}) {
		g.Fatalf("%s: %s printed %q, want %q", r.Name, line, &out, pattern)
	}
	return out.String()
}

// The preferred region keeps one of three servers, whose replica of the group goes on working.
func TestGroup_RolloutLeavesARegionWithoutMajority(t *testing.T) {
	g := startGroupOfServers(t, []string{"eu", "us", "ap"}, 3, 1, 1)
	eu, us := g.Regions[0], g.Regions[1]
	g.shows(eu, "{kind: route, name: all, hosts: ['*'], answer: {status: 200}}", "apply -f -", "written")
	g.shows(eu, "{kind: access, name: all, target: {kind: route, name: all}, allow: [{methods: [GET]}], rollout: {}}",
		"apply -f -", "is rolling out")
	g.shows(eu, "", "traffic status", "rolling-out")
	if out := g.shows(us, "", "traffic status", ""); strings.Contains(out, "rolling-out") {
		t.Fatalf("both regions try the new version: %s", out)
	}
	check(t, eu.Servers[1].Kill())
	check(t, eu.Servers[2].Kill())
	g.shows(us, "", "traffic status", "rolling-out")
	g.shows(us, "", "rollout status", "does not apply to any connected Envoy")
	check(t, eu.Restart(1))
	g.shows(eu, "", "traffic status", "rolling-out")
}

func TestGroup_ReplacesARegionOfSeveralServers(t *testing.T) {
	g := startGroupOfServers(t, []string{"eu", "us", "ap", "sa"}, 3, 3, 1, 3)
	eu, us, sa := g.Regions[0], g.Regions[1], g.Regions[3]
	_, _, err := us.AwaitGroup(t.Context(), 5)
	check(t, err)
	g.shows(us, "", "kv put k kept -o json", "revision")
	for _, server := range eu.Servers {
		check(t, server.Kill())
	}
	g.shows(us, "", "namespace federate default --survive region --regions us,sa --witness ap", `is stored in ap \(witness\), sa, us,`)
	_, _, err = sa.AwaitGroup(t.Context(), 5)
	check(t, err)
	for _, server := range us.Servers {
		check(t, server.Kill())
	}
	g.shows(sa, "", "kv get k", "^kept")
}
