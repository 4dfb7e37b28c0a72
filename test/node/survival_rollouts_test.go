//go:build full

package node

import (
	"fmt"
	"net/http"
	"regexp"
	"testing"
	"time"

	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// accessPolicy allows one method for the route `all`.
func accessPolicy(method, rollout string) string {
	return fmt.Sprintf("{kind: access, name: all, target: {kind: route, name: all}, allow: [{methods: [%s]}], rollout: %s}", method, rollout)
}

// promote promotes the new version of the access policy `all`, which another region may have written.
func (r meshRegion) promote() {
	r.t.Helper()
	revision := regexp.MustCompile(`(?m)^access .* (\d+)$`).FindStringSubmatch(r.do("rollout status access all"))
	if revision == nil {
		r.t.Fatal("the status has no revision")
	}
	r.do("rollout promote access all --if-revision %s", revision[1])
}

// edge starts an Envoy that gets requests until the test ends.
func (r meshRegion) edge(id string) (testxds.Client, *testxds.Pressure) {
	r.t.Helper()
	c := testxds.NewClient(r.t, testxds.LocalAddress(r.port()))
	r.envoy("%s --listen %s", id, c.Listen)
	c.AwaitStatus("a.example", "/", http.StatusOK)
	return c, c.Press("a.example", "/", 1)
}

func (r meshRegion) awaitNoRollouts() {
	r.t.Helper()
	wait.For(r.t, time.Minute, r.Config.Region+" has no open rollout", func() bool {
		for range r.Running().Live.View().OpenRollouts() {
			return false
		}
		return true
	})
}

func TestSurvival_RolloutsWithEnvoy(t *testing.T) {
	needEnvoy(t)
	d, all := startGroupRegions(t, 3)
	dc1, dc2, dc3 := all[0], all[1], all[2]
	dc1.apply("{kind: route, name: all, hosts: ['*'], answer: {status: 200}}")
	dc1.succeeds(enableSurvival)
	first, _ := dc1.edge("one")
	second, other := dc2.edge("two")

	dc3.checkInput(accessPolicy("POST", "{}"), "apply -f -", true, "only the canary proxies apply it")
	first.AwaitStatus("a.example", "/", http.StatusForbidden)
	dc2.checkInput("", "rollout status access all --wait 1m", false, "were errors with the new version")
	first.AwaitStatus("a.example", "/", http.StatusOK)
	dc1.checkInput(accessPolicy("POST", "{}"), "apply -f -", false, "was rolled back")

	dc2.checkInput(accessPolicy("GET", "{steps: [50, 100], wait: 1s}"), "apply -f -", true, "is rolling out")
	dc3.checkInput("", "rollout status access all --wait 90s", true, "promoted")
	dc2.shows("get access all -o yaml", "GET")
	dc1.awaitNoRollouts()
	if n := other.Failed.Load(); n != 0 {
		t.Errorf("%d requests failed outside the preferred region", n)
	}

	// Without its canary, even a step that needs no requests cannot pass.
	dc2.apply("%s", accessPolicy("PUT", "{steps: [100], wait: 10s, min_requests: 0, max_errors: 100}"))
	first.AwaitStatus("a.example", "/", http.StatusForbidden)
	for _, name := range []string{"dc2", "dc3"} {
		if err := d.SetCut("dc1", name, true); err != nil {
			t.Fatal(err)
		}
	}
	dc2.shows("rollout status", "no proxy with the new version is connected")
	first.AwaitStatus("a.example", "/", http.StatusOK)
	dc3.checkInput("", "rollout status access all --wait 12s", false, "still rolling out")
	if n := other.Failed.Load(); n != 0 {
		t.Errorf("%d requests failed on a proxy that is not a canary", n)
	}
	dc3.do("rollout stop access all")
	dc3.do("rollout retry access all")
	second.AwaitStatus("a.example", "/", http.StatusForbidden)
	dc3.checkInput("", "rollout status access all --wait 1m", true, "promoted")
	if err := d.SetCut("", "", false); err != nil {
		t.Fatal(err)
	}
	first.AwaitStatus("a.example", "/", http.StatusForbidden)
}

// Without proxies, a rollout waits.
func TestSurvival_RolloutCommandsAndTheSetting(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	dc1, dc2, dc3 := all[0], all[1], all[2]
	const running, disable = `the rollout of access policy "all" is in progress`, "namespace federate default --survive node"
	dc1.apply("{kind: route, name: all, hosts: ['*'], answer: {status: 200}}")
	dc1.apply("%s", accessPolicy("GET", "{}"))
	dc2.rejects(enableSurvival+" --dry-run", running)
	dc2.rejects(enableSurvival, running)
	dc2.rejects("rollout promote access all", "--if-revision")
	dc2.promote()
	dc2.succeeds(enableSurvival)

	dc2.checkInput("{kind: route, name: new, hosts: [new.example], answer: {status: 200}}\n---\n"+
		"{kind: limit, name: new, target: {kind: route, name: new}, rates: [{requests: 1}], rollout: {}}",
		"apply -f -", true, "limit new written")
	dc3.checkInput("", "rollout status limit new --wait 1m", true, "promoted at once")
	dc2.do("delete limit new")

	dc2.checkInput(accessPolicy("PUT", "{}"), "apply -f -", true, "is rolling out")
	for _, r := range all {
		r.shows("rollout status", "does not apply to any connected Envoy")
		r.checkInput("", "rollout status access all -o json", true, "PUT")
		r.omits("get access all --level home -o json", "PUT")
		r.checkInput(accessPolicy("POST", "{}"), "apply -f -", false, "has a pending version")
		r.checkInput("", "diff access all --level home", true, "(pending)")
	}
	dc1.shows("traffic status", "rolling-out")
	dc1.rejects("rollout stop access all --no-forward", "group-")
	dc3.rejects(disable, running)
	dc3.do("kv list")
	dc3.do("rollout stop access all")
	dc1.shows("traffic status", "rolled-back")
	dc2.do("rollout retry access all")
	dc1.promote()
	dc3.shows("get access all -o yaml", "PUT")
	dc1.awaitNoRollouts()

	dc1.apply("%s", accessPolicy("POST", "{}"))
	dc1.shows("traffic status", "rolling-out")
	dc1.do("namespace move default --to dc2")
	dc2.shows("traffic status", "rolling-out")
	dc1.awaitNoRollouts()
	dc2.do("delete access all")
	dc2.awaitNoRollouts()
	dc2.apply("%s", accessPolicy("POST", "{}"))
	dc2.shows("traffic status", "rolling-out")
	dc2.do("delete access all") // it exists only as a candidate
	dc1.checkInput("", "rollout status", true, "no rollouts")

	dc1.apply("%s", accessPolicy("POST", "{}"))
	dc1.do("rollout stop access all")
	dc2.shows("traffic status", "rolled-back")
	dc1.do(disable)
	dc2.awaitNoRollouts()
	dc1.checkInput(accessPolicy("GET", "{min_requests: 0, wait: 1s}"), "apply -f -", true, "is rolling out")
	dc1.checkInput("", "rollout status access all --wait 1m", true, "promoted")
}
