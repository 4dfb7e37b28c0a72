package node

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

// startAccessRegions starts regions that accept each other's shared access, with the default ceiling.
func startAccessRegions(t *testing.T, n int) (*testdev.Regions, []meshRegion) {
	d, all := startGroupRegions(t, n)
	for _, r := range all {
		for _, other := range all {
			if other != r {
				r.succeeds(acceptAccess(other.Config.Region))
			}
		}
	}
	return d, all
}

func acceptAccess(region string) string {
	return "tenant link default --as default --accept-access --region " + region
}

// share creates a shared token, and returns the flag that sends it.
func (r meshRegion) share(name, regions string) string {
	r.t.Helper()
	file := filepath.Join(r.t.TempDir(), "token")
	secret := regexp.MustCompile(`sct_\w+`).FindString(r.do("token create %s --regions %s", name, regions))
	testio.WriteFile(r.t, file, secret)
	return " --token-file " + file
}

// awaitVersions waits until a region has a number of items from the group.
func (r meshRegion) awaitVersions(want int) {
	r.t.Helper()
	wait.For(r.t, time.Minute, fmt.Sprint(want, " versions in ", r.Config.Region), func() bool {
		got := 0
		for range r.Running().Live.View().Policy().Versioned() {
			got++
		}
		return got == want
	})
}

// neverAccepts waits until a region rejects a token, and fails if it accepts the token before that.
func (r meshRegion) neverAccepts(token string) {
	r.t.Helper()
	wait.For(r.t, time.Minute, "the rejection of a token", func() bool {
		_, remarks, code := r.try("", "whoami"+token)
		if code == 0 {
			r.t.Fatalf("%s accepts a revoked token", r.Config.Region)
		}
		return strings.Contains(remarks, tokenRejected)
	})
}

func TestSurvival_SharedAccessOutlivesItsOrigin(t *testing.T) {
	d, all := startAccessRegions(t, 3)
	dc1, dc2, dc3 := all[0], all[1], all[2]
	old, banned := dc1.share("old", "dc2,dc3"), dc1.share("banned", "dc2,dc3")
	unnamed := dc1.share("unnamed", "dc3")
	dc1.apply("%s\n---\n%s", sharedRole("config"), sharedBinding("ci", "deploy", "old", "banned", "new"))
	dc1.apply("%s", sharedBinding("flags", "reader", "old"))
	dc1.do(enableSurvival)
	dc1.awaitGroup()
	dc2.awaitVersions(6)
	created := dc1.share("new", "dc2,dc3")
	dc1.do("token revoke banned")
	if err := d.Kill("dc1"); err != nil {
		t.Fatal(err)
	}
	for _, r := range all[1:] {
		r.succeeds("config list" + created)
		r.shows("whoami"+banned, tokenRejected)
	}

	dc2.succeeds("kv put elected yes")
	dc2.shows("token list", "unnamed@dc1")
	dc2.shows("whoami"+unnamed, tokenRejected)
	if out, remarks, code := dc2.try("", "token revoke unnamed@dc1"); code != 0 || strings.Contains(out+remarks, "only") {
		t.Fatal(out, remarks)
	}
	dc3.shows("whoami"+unnamed, tokenRejected)
	dc3.do("token revoke new@dc1")
	dc2.shows("whoami"+created, tokenRejected)
	dc3.do("%s", "get flags"+old)
	dc2.shows("get bindings", "flags@dc1")
	dc2.do("delete binding flags@dc1")
	dc3.shows("get flags"+old, tokenDenied)
	dc2.rejects("delete role deploy@dc1", "is used by binding")
	dc2.apply("%s", strings.Replace(dc2.do("get role deploy@dc1 -o yaml"), "- config", "- schema", 1))
	dc3.shows("config list"+old, tokenDenied)
	dc3.do("%s", "get schemas"+old)
	dc3.shows("get role deploy@dc1 -o yaml", "- schema")

	if err := dc1.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	dc1.neverAccepts(created)
	dc1.neverAccepts(unnamed)
	dc1.shows("get role deploy -o yaml", "- schema")
	dc1.shows("get binding flags", "there is no binding")
	dc1.succeeds("get schemas" + old)
}

func TestSurvival_SharedAccessInACutOffRegion(t *testing.T) {
	d, all := startAccessRegions(t, 3)
	dc1, dc2 := all[0], all[1]
	dc1.do(enableSurvival)
	dc1.awaitGroup()
	own, foreign := dc1.share("own", "dc2,dc3"), dc2.share("foreign", "dc1,dc3")
	dc1.apply("%s", sharedBinding("ci", "reader", "own"))
	dc1.awaitVersions(3)
	if err := errors.Join(d.SetCut("dc1", "dc2", true), d.SetCut("dc1", "dc3", true)); err != nil {
		t.Fatal(err)
	}
	dc1.rejects("token create late --regions dc2 --timeout 2s", "nothing was changed")
	dc1.rejects("delete binding ci --timeout 2s", "nothing was changed")
	dc1.do("token create local")
	for name, token := range map[string]string{"own": own, "foreign@dc2": foreign} {
		out, remarks, code := dc1.try("", "token revoke --timeout 3s "+name)
		if code != 0 || !strings.Contains(out+remarks, "applies only to this region") {
			t.Fatal(name, out, remarks)
		}
		dc1.rejects("whoami --timeout 3s"+token, "does not know the token")
		dc2.do("%s", "whoami"+token)
	}
	if err := d.SetCut("", "", false); err != nil {
		t.Fatal(err)
	}
	dc2.shows("whoami"+own, tokenRejected)
	dc2.shows("whoami"+foreign, tokenRejected)
	dc2.do("get binding ci@dc1")
	dc1.omits("token list", "late")
}

func TestSurvival_SharedAccessStaysWithinTheCeilingOfItsEditor(t *testing.T) {
	_, all := startAccessRegions(t, 3)
	dc1, dc2, dc3 := all[0], all[1], all[2]
	dc1.do(enableSurvival)
	dc1.awaitGroup()
	ci, namesake := dc1.share("ci", "dc2,dc3"), dc2.share("ci", "dc1,dc3")
	dc1.apply("%s\n---\n%s", sharedRole("config"), sharedBinding("ci", "deploy", "ci"))
	dc1.do("%s --ceiling-kinds config,flag", acceptAccess("dc2"))
	dc3.do("%s --ceiling-kinds config,schema", acceptAccess("dc2"))
	check := func() {
		t.Helper()
		for r, kinds := range map[meshRegion][2]string{dc1: {"flags", "schemas"}, dc3: {"schemas", "flags"}} {
			r.succeeds("get " + kinds[0] + ci)
			r.rejects("get "+kinds[1]+ci, tokenDenied)
			r.rejects("config list"+namesake, tokenDenied)
		}
		dc2.do("%s", "get flags"+ci)
		dc2.do("%s", "get schemas"+ci)
		dc2.rejects("get roles"+ci, tokenDenied)
	}
	dc2.shows("get roles", "deploy@dc1")
	dc2.apply("%s", strings.Replace(sharedRole("config, flag, schema, role"), "deploy", "deploy@dc1", 1))
	check()
	dc1.apply("%s", sharedRole("config"))
	dc3.shows("get schemas"+ci, tokenDenied)
	dc2.shows("get bindings", "ci@dc1")
	dc2.apply("%s", sharedBinding("ci@dc1", "admin", "ci"))
	check()
	dc2.checkInput(sharedBinding("other@dc1", "admin", "ci"), "apply -f -", false, "belongs to region")
	dc2.checkInput(strings.Replace(sharedBinding("ci@dc1", "admin", "ci"), "dc2, dc3", "", 1), "apply -f -", false, "is required")

	// Without its shared role, a local binding would grant the region-wide one.
	dc1.apply("{kind: role, tenant: '*', name: deploy, rules: [{verbs: ['*'], kinds: ['*']}]}")
	dc1.apply("{kind: binding, name: local, roles: [deploy], subjects: [{token: ci}]}")
	dc2.do("delete role deploy@dc1")
	wait.For(t, time.Minute, "a local role", func() bool { return !strings.Contains(dc1.do("get role deploy -o yaml"), "- dc2") })
	check()
}
