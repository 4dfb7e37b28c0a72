//go:build full

package node

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// useAll uses a token in all regions until the returned function is called. It must have its permissions all the time.
func useAll(t *testing.T, all []meshRegion, token string) (stop func()) {
	done := make(chan struct{})
	var users sync.WaitGroup
	for _, r := range all {
		users.Go(func() {
			for {
				if _, remarks, code := r.try("", "config list"+token); code != 0 {
					t.Errorf("%s: %s", r.Config.Region, remarks)
					return
				}
				select {
				case <-done:
					return
				case <-time.After(20 * time.Millisecond):
				}
			}
		})
	}
	stop = sync.OnceFunc(func() {
		close(done)
		users.Wait()
	})
	t.Cleanup(stop)
	return stop
}

func TestSurvival_SharedAccessIsSwitchedOnAndOff(t *testing.T) {
	_, all := startAccessRegions(t, 4)
	dc1, dc2, outsider := all[0], all[1], all[3]
	ci, early, late := dc1.share("ci", "dc2,dc3,dc4"), dc1.share("early", "dc2,dc4"), dc1.share("late", "dc2,dc4")
	dc1.apply("{kind: binding, name: ci, regions: [dc2, dc3, dc4], roles: [reader], subjects: [{token: ci}]}")
	dc1.apply("{kind: binding, name: local, roles: [admin], subjects: [{token: ci}]}")
	for _, r := range all {
		r.succeeds("config list" + ci)
	}
	stop := useAll(t, all, ci)
	check := func() {
		t.Helper()
		dc1.do("%s", "get roles"+ci)
		dc2.rejects("get roles"+ci, tokenDenied)
		dc1.shows("whoami"+ci, "default/token:ci")
		dc2.shows("whoami"+ci, "default/token:ci@dc1")
	}
	dc1.do(enableSurvival)
	dc2.awaitVersions(4)
	check()
	dc2.do("token revoke early@dc1")
	outsider.shows("whoami"+early, tokenRejected)
	outsider.share("regional", "dc1")
	dc1.shows("token list", "regional@dc4")

	dc1.do("namespace federate default --survive node --home dc2")
	for _, r := range all {
		r.awaitVersions(0)
		r.rejects("whoami"+early, tokenRejected)
	}
	check()
	dc2.shows("get binding ci@dc1", "there is no binding")
	dc1.do("token revoke late")
	dc2.shows("whoami"+late, tokenRejected)

	dc1.do(enableSurvival)
	dc2.awaitVersions(2)
	check()
	stop()
	for _, r := range all {
		r.rejects("whoami"+late, tokenRejected)
	}
}

func TestSurvival_SharedAccessReturnsToAMemberThatLostData(t *testing.T) {
	for _, from := range []string{"nothing", "before the group", "the group", "a backup"} {
		t.Run(from, func(t *testing.T) {
			d, all := startAccessRegions(t, 3)
			dc1, dc2, backup := all[0], all[1], filepath.Join(t.TempDir(), "old")
			save := func(when string) {
				if when == from {
					awaitPeerLists(t, d)
					dc1.restart(func() {
						if err := os.CopyFS(backup, os.DirFS(dc1.Config.DataDir)); err != nil {
							t.Fatal(err)
						}
					})
				}
			}
			kept, banned, foreign := dc1.share("kept", "dc2,dc3"), dc1.share("banned", "dc2,dc3"), dc2.share("foreign", "dc1")
			dc1.apply("%s\n---\n%s", sharedBinding("ci", "reader", "kept", "new"), sharedBinding("ended", "admin", "kept"))
			dc2.shows("token list", "banned@dc1")
			save("before the group")
			dc1.succeeds(enableSurvival)
			dc1.awaitVersions(5)
			dc2.awaitVersions(5)
			dc1.awaitGroup()
			save("the group")
			if from == "a backup" {
				backup = t.TempDir()
				dc1.do("backup create --out %s", backup)
			}
			dc1.succeeds("kv put joined yes")
			dc1.awaitGroup()
			created := dc1.share("new", "dc2,dc3")
			awaitPeerLists(t, d)
			if err := d.Kill("dc1"); err != nil {
				t.Fatal(err)
			}
			dc2.succeeds("kv put elected yes")
			dc2.do("token revoke banned@dc1")
			dc2.do("token revoke foreign")
			dc2.do("delete binding ended@dc1")
			switch from {
			case "nothing":
				dc1.restart(func() { wipeDevRegion(t, dc1.Config.DataDir) })
			case "a backup":
				secretSite{Region: dc1.Region, t: t, ctx: t.Context()}.restoreFrom(backup)
			default:
				dc1.restart(func() { dc1.Config.DataDir = backup })
			}
			dc1.neverAccepts(banned)
			dc1.neverAccepts(foreign)
			dc1.succeeds("config list" + created)
			dc1.succeeds("config list" + kept)
			dc1.shows("get binding ended", "there is no binding")
			dc1.awaitGroup()
			dc1.share("afterwards", "dc2")
			for _, r := range all {
				r.rejects("whoami"+banned, tokenRejected)
				r.rejects("config put c 1"+kept, tokenDenied)
				if list := r.do("token list"); strings.Contains(list, "banned") || !strings.Contains(list, "kept") {
					t.Errorf("%s: %s", r.Config.Region, list)
				}
			}
		})
	}
}

func TestSurvival_SharedAccessIsAdoptedFromTheGroup(t *testing.T) {
	d, all := startAccessRegions(t, 3)
	dc1, dc2, dc3 := all[0], all[1], all[2]
	dc1.do(enableSurvival)
	dc1.awaitGroup()
	kept, banned := dc1.share("kept", "dc2,dc3"), dc1.share("banned", "dc2,dc3")
	dc1.apply("%s\n---\n%s", sharedBinding("ci", "reader", "kept"), sharedBinding("ended", "admin", "kept"))
	dc1.do("config put sent yes")
	if err := d.Kill("dc1"); err != nil {
		t.Fatal(err)
	}
	dc3.succeeds("kv put elected yes")
	dc3.do("token revoke banned@dc1")
	dc3.do("delete binding ended@dc1")
	dc2.shows("get binding ended@dc1", "there is no binding")
	stop := useAll(t, all[1:], kept)
	dc2.succeeds("region adopt dc1 --yes")
	dc3.shows("rbac shared -o yaml", "home: dc2")
	dc3.awaitVersions(6)
	stop()
	for _, r := range all[1:] {
		r.rejects("whoami"+banned, tokenRejected)
		r.rejects("config put c 1"+kept, tokenDenied)
	}
	dc3.shows("get binding ci@dc1", "ci@dc1")
	dc3.apply("%s", sharedBinding("ci@dc1", "editor", "kept"))
	dc2.succeeds("service register web --id one --address 127.0.0.1 --port 80" + kept)
	dc3.do("token revoke kept@dc1")
	dc2.shows("whoami"+kept, tokenRejected)
}

// Each region revokes all but its last token, and writes the same role, while the setting changes.
func TestSurvival_SharedAccessConvergesUnderWrites(t *testing.T) {
	_, all := startAccessRegions(t, 3)
	dc1 := all[0]
	dc1.apply("%s", sharedRole("config"))
	var writers sync.WaitGroup
	stop, last := make(chan struct{}), make([]string, len(all))
	finish := sync.OnceFunc(func() {
		close(stop)
		writers.Wait()
	})
	defer finish()
	for i, r := range all {
		others := all[(i+1)%3].Config.Region + "," + all[(i+2)%3].Config.Region
		role := strings.Replace(sharedRole("config"), "deploy", "deploy"+strings.Repeat("@dc1", min(i, 1))+", description: TEXT", 1)
		writers.Go(func() {
			for n := 0; ; n++ {
				name := fmt.Sprintf("t%d-%d", i, n)
				if _, _, code := r.try("", "token create "+name+" --regions "+others); code == 0 {
					if _, remarks, code := r.try("", "token revoke "+last[i]); code != 0 && last[i] != "" {
						t.Errorf("%s: %s", last[i], remarks)
					}
					last[i] = name
				}
				r.try(strings.Replace(role, "TEXT", name, 1), "apply -f -")
				select {
				case <-stop:
					return
				case <-time.After(200 * time.Millisecond):
				}
			}
		})
	}
	for _, line := range []string{enableSurvival, "namespace federate default --survive node --home dc2", enableSurvival} {
		dc1.do("%s", line)
		from := dc1.Running().Region.Freshness().Positions.System
		wait.For(t, 2*time.Minute, "more writes", func() bool { return dc1.Running().Region.Freshness().Positions.System > from+150 })
	}
	finish()
	for _, r := range all {
		var list string
		agrees := func() bool {
			list = r.do("token list")
			return strings.Count(list, "\nt") == len(last) && !slices.ContainsFunc(last, func(s string) bool { return !strings.Contains(list, s) })
		}
		if !wait.WithBackoff(time.Minute, agrees) {
			t.Errorf("%s: want %v, got %s", r.Config.Region, last, list)
		}
	}
	description := regexp.MustCompile(`description: .*`)
	for _, r := range all[1:] {
		wait.For(t, time.Minute, "the same role", func() bool {
			return description.FindString(r.do("get role deploy@dc1 -o yaml")) == description.FindString(dc1.do("get role deploy -o yaml"))
		})
	}
}

func TestSurvival_SharedAccessOutlivesAFormerMember(t *testing.T) {
	for _, how := range []string{"lost", "retired"} {
		t.Run(how, func(t *testing.T) {
			d, all := startAccessRegions(t, 4)
			dc1, dc2, dc4 := all[0], all[1], all[3]
			dc1.succeeds(enableSurvival)
			dc1.awaitGroup()
			kept, banned := dc1.share("kept", "dc2,dc4"), dc1.share("banned", "dc2,dc4")
			dc1.apply("{kind: binding, name: ci, regions: [dc2, dc4], roles: [reader], subjects: [{token: kept}]}")
			dc4.succeeds("config list" + kept)
			stop := useAll(t, []meshRegion{dc2, dc4}, kept)
			if how == "lost" {
				importOK(0, d.Kill("dc1"))
				dc2.succeeds("kv put elected yes")
				dc2.do("token revoke banned@dc1")
			}
			dc2.do(changeMembers + "--regions dc2,dc4 --witness dc3")
			if how == "retired" {
				dc1.awaitLeft()
				dc1.do("token revoke banned")
			}
			dc2.shows("whoami"+banned, tokenRejected)
			dc4.shows("whoami"+banned, tokenRejected)
			if how == "lost" {
				dc2.succeeds("region adopt dc1 --yes")
				dc4.shows("rbac shared -o yaml", "home: dc2")
				importOK(0, dc1.Start(t.Context()))
				dc1.shows("whoami"+banned, tokenRejected)
			} else {
				dc1.succeeds("region retire dc1 --to dc2 --force --yes")
			}
			dc4.shows("get bindings", "ci@dc1")
			stop()
			dc4.rejects("whoami"+banned, tokenRejected)
			wait.For(t, time.Minute, "the adopted token in the group", func() bool {
				return dc4.Running().Live.View().Policy().InGroup(dc4.Running().Live.View().Policy().ImportedTokens(1, "kept@dc1")[0])
			})
			dc4.do("token revoke kept@dc1")
			dc2.shows("whoami"+kept, tokenRejected)
		})
	}
}
