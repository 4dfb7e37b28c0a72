//go:build full

package node

import (
	"os"
	"strings"
	"testing"

	"supercluster/test/testutil/testdev"
)

const replaceDC1 = changeMembers + "--regions dc2,dc4 --witness dc3"

// isolate cuts dc1 off, and waits until the others can write again.
func isolate(d *testdev.Regions, all []meshRegion) {
	for _, other := range all[1:] {
		importOK(0, d.SetCut("dc1", other.Config.Region, true))
	}
	all[1].succeeds("kv put elected yes --timeout 2s")
}

func everywhere(name, role, token string) string {
	return strings.Replace(sharedBinding(name, role, token), "dc2, dc3", "dc2, dc3, dc4", 1)
}

func TestSurvival_FormerMemberExchangesSharedAccess(t *testing.T) {
	d, all := startAccessRegions(t, 4)
	dc1, dc2, dc4 := all[0], all[1], all[3]
	dc1.succeeds(enableSurvival)
	dc1.awaitGroup()
	ci, ops, banned := dc1.share("ci", "dc2,dc3,dc4"), dc1.share("ops", "dc2,dc3,dc4"), dc1.share("banned", "dc2,dc4")
	foreign := dc2.share("foreign", "dc1,dc4")
	dc1.apply("%s\n---\n%s", everywhere("ci", "reader", "ci"), everywhere("ops", "reader", "ops"))
	dc1.awaitVersions(6)
	dc2.shows("get bindings", "ops@dc1")
	isolate(d, all)
	dc1.do("token revoke foreign@dc2 --timeout 3s")
	dc2.apply("%s", everywhere("ci@dc1", "editor", "ci"))
	dc2.do("token revoke banned@dc1")
	dc2.succeeds(replaceDC1)
	dc4.shows("get bindings", "ops@dc1")
	dc4.do("delete binding ops@dc1")
	dc1.rejects("delete binding ci --timeout 2s", "NAME@ORIGIN")

	importOK(0, d.SetCut("", "", false))
	dc1.shows("whoami"+banned, tokenRejected)
	dc1.shows("config list"+ops, tokenDenied)
	dc1.shows("get binding ci -o yaml", "editor")
	dc2.shows("whoami"+foreign, tokenRejected)
	dc2.do("%s", "config list"+ci)
	dc1.succeeds("delete binding ci")
	for _, r := range all {
		r.shows("config list"+ci, tokenDenied)
	}
	ended := func() {
		t.Helper()
		for _, r := range all {
			r.rejects("config list"+ci, tokenDenied)
			r.rejects("config list"+ops, tokenDenied)
			r.rejects("whoami"+banned, tokenRejected)
		}
	}
	dc1.awaitVersions(0)
	dc2.awaitVersions(1)
	ended()
	dc2.succeeds(changeMembers + "--regions dc1,dc2,dc4 --witness dc3")
	dc2.awaitVersions(3)
	dc1.rejects("get binding ci", "there is no binding")
	ended()
}

func TestSurvival_FormerMemberHandsOverWhatItMissed(t *testing.T) {
	for _, how := range []string{"cut off", "wiped"} {
		t.Run(how, func(t *testing.T) {
			d, all := startAccessRegions(t, 4)
			dc1, dc2, dc4 := all[0], all[1], all[3]
			dc1.succeeds(enableSurvival)
			dc1.awaitGroup()
			kept, banned := dc1.share("kept", "dc2,dc3,dc4"), dc1.share("banned", "dc2,dc4")
			dc1.apply("%s\n---\n%s", everywhere("ci", "reader", "kept"), everywhere("ended", "admin", "kept"))
			dc4.succeeds("config put c 1" + kept)
			awaitPeerLists(t, d)
			isolate(d, all)
			dc2.do("token revoke banned@dc1")
			dc2.succeeds("delete binding ended@dc1")
			dc2.succeeds(replaceDC1)
			if how == "wiped" {
				dc1.restart(func() { wipeDevRegion(t, dc1.Config.DataDir) })
			}
			importOK(0, d.SetCut("", "", false))
			if how == "wiped" {
				dc1.neverAccepts(banned)
				dc1.succeeds("config list" + kept)
			}
			dc1.awaitLeft()
			dc1.shows("get binding ended", "there is no binding")
			dc1.rejects("whoami"+banned, tokenRejected)
			dc1.succeeds("region retire dc1 --to dc2 --force --yes")
			for _, r := range []meshRegion{dc2, dc4} {
				r.shows("rbac shared -o yaml", "home: dc2")
				r.succeeds("config list" + kept)
				r.rejects("config put c 2"+kept, tokenDenied)
				r.rejects("whoami"+banned, tokenRejected)
			}
		})
	}
}

func TestSurvival_OnlyAMemberAdoptsFromAFormerOne(t *testing.T) {
	d, all := startAccessRegions(t, 5)
	dc1, dc2, outsider := all[0], all[1], all[4]
	dc1.succeeds(enableSurvival)
	dc1.awaitGroup()
	banned := dc1.share("banned", "dc2,dc5")
	outsider.succeeds("whoami" + banned)
	importOK(0, d.Kill("dc1"))
	dc2.succeeds("kv put elected yes")
	dc2.do("token revoke banned@dc1")
	dc2.succeeds(replaceDC1)
	outsider.shows("region adopt dc1 --dry-run", "may have changed them")
}

// family is a group whose region dc1 has API tokens that create Vault tokens.
type family struct {
	*testdev.Regions
	all []meshRegion
}

func startFamily(t *testing.T, n int) family {
	d, all := startVaultRegions(t, n)
	for _, r := range all {
		for _, other := range all {
			if other != r {
				r.succeeds(acceptAccess(other.Config.Region))
			}
		}
	}
	all[0].furnish()
	all[0].succeeds(enableSurvival)
	all[0].awaitGroup()
	return family{d, all}
}

// parent creates an administrator's token. regions is empty unless the token is shared, and bound unless its binding is.
func (f family) parent(name, regions, bound string) vaultEndpoint {
	dc1 := f.all[0]
	dc1.apply("{kind: binding, name: %s, regions: [%s], roles: [admin], subjects: [{token: %[1]s}]}", name, bound)
	if regions == "" {
		out := dc1.do("token create %s", name)
		return dc1.vaultAPI().as(strings.Fields(out[strings.Index(out, "sct_"):])[0])
	}
	file := strings.Fields(dc1.share(name, regions))[1]
	return dc1.vaultAPI().as(string(importOK(os.ReadFile(file))))
}

func (f family) childOf(parent vaultEndpoint) string {
	child := parent.issued(f.all[0].t, "auth/token/create", `{"policies":["app"]}`).Token
	f.all[1].awaitVault(child, readTeam, "", "CANARY-new")
	return child
}

const readTeam = "GET team/data/db"

func TestSurvival_ChildrenFollowASharedParent(t *testing.T) {
	f := startFamily(t, 4)
	dc1, dc2, dc4 := f.all[0], f.all[1], f.all[3]
	ci := f.parent("ci", "dc2", "dc2")
	revoked, ofHeir := f.childOf(ci), f.childOf(ci.issued(t, "auth/token/create", "{}").vaultEndpoint)
	reduced, adopted := f.childOf(f.parent("reduced", "dc3", "dc3")), f.childOf(f.parent("adopted", "dc2", "dc2"))
	local, regional := f.childOf(f.parent("local", "dc2", "")), f.childOf(f.parent("regional", "", ""))
	dc1.apply("{kind: role, name: all, regions: [dc2], rules: [{verbs: ['*'], kinds: ['*']}]}")
	parent := f.parent("mixed", "dc2", "")
	dc1.apply("{kind: binding, name: mixed, roles: [all], subjects: [{token: mixed}]}")
	mixed := f.childOf(parent)
	reads := func(r meshRegion, token string, status int) {
		t.Helper()
		r.vaultAPI().as(token).want(t, readTeam, "", status, "")
	}

	importOK(0, f.Kill("dc1"))
	dc2.succeeds("kv put elected yes")
	reads(dc2, mixed, 200)
	dc2.apply("{kind: role, name: all@dc1, regions: [dc2], rules: [{verbs: [get], kinds: [config]}]}")
	reads(dc2, mixed, 403)
	dc2.do("token revoke ci@dc1")
	dc2.vaultAPI().as(revoked).hasEnded(t)
	dc2.vaultAPI().as(ofHeir).hasEnded(t)
	dc2.apply("{kind: binding, name: reduced@dc1, regions: [dc3], roles: [reader], subjects: [{token: reduced}]}")
	reads(dc2, reduced, 403)
	dc2.apply("{kind: binding, name: reduced@dc1, regions: [dc3], roles: [admin], subjects: [{token: reduced}]}")
	for _, token := range []string{reduced, adopted, local, regional} {
		reads(dc2, token, 200)
	}

	dc2.succeeds(replaceDC1)
	dc4.awaitVault(adopted, readTeam, "", "CANARY-new")
	dc4.vaultAPI().as(revoked).hasEnded(t)
	dc2.succeeds("region adopt dc1 --yes")
	dc4.shows("rbac shared -o yaml", "home: dc2")
	dc2.succeeds("region peer remove dc1 --everywhere --yes")
	for _, r := range []meshRegion{dc2, dc4} {
		reads(r, adopted, 200)
		reads(r, regional, 200)
		reads(r, local, 403)
	}
	dc2.do("token revoke adopted@dc1")
	dc2.vaultAPI().as(adopted).hasEnded(t)
	dc4.vaultAPI().as(adopted).hasEnded(t)
}

func TestSurvival_ChildrenFollowAFormerMember(t *testing.T) {
	f := startFamily(t, 4)
	dc1, dc2 := f.all[0], f.all[1]
	regional, shared := f.childOf(f.parent("regional", "", "")), f.childOf(f.parent("shared", "dc2", "dc2"))
	away, removed := f.childOf(f.parent("away", "", "")), f.childOf(f.parent("removed", "dc2", "dc2"))
	dc2.succeeds(replaceDC1)
	dc1.awaitLeft()
	dc1.do("delete binding regional")
	dc2.awaitVault(regional, readTeam, "", "403")
	dc1.apply("{kind: binding, name: regional, roles: [admin], subjects: [{token: regional}]}")
	dc2.awaitVault(regional, readTeam, "", "CANARY-new")
	dc2.awaitVersions(0)
	for name, child := range map[string]string{"regional": regional, "shared": shared} {
		dc2.vaultAPI().as(child).want(t, readTeam, "", 200, "")
		dc1.do("token revoke %s", name)
		dc2.vaultAPI().as(child).hasEnded(t)
	}

	isolate(f.Regions, f.all)
	if out, remarks, code := dc1.try("", "token revoke away --timeout 5s"); code != 0 || !strings.Contains(out+remarks, "may stay valid") {
		t.Fatal(out, remarks)
	}
	importOK(0, f.SetCut("", "", false))
	dc2.awaitVault(away, "GET auth/token/lookup-self", "", "403")

	dc2.vaultAPI().as(removed).want(t, readTeam, "", 200, "")
	importOK(0, f.Kill("dc1"))
	dc2.succeeds("region peer remove dc1 --yes")
	dc2.awaitVault(removed, "GET auth/token/lookup-self", "", "403")
	f.all[2].succeeds("region peer remove dc1 --yes") // the group follows most of its members
	f.all[3].awaitVault(removed, "GET auth/token/lookup-self", "", "403")
}

func TestSurvival_LeasesEndWithoutTheRegionOfTheirHolder(t *testing.T) {
	f := startFamily(t, 4)
	dc1, dc2 := f.all[0], f.all[1]
	db := startVaultDatabase(t, dc1.vaultAPI())
	shared, regional := db.issue(t, f.parent("shared", "dc2", "dc2"), "creds/app"), db.issue(t, f.parent("regional", "", ""), "creds/app")
	isolate(f.Regions, f.all)
	db.vaultEndpoint = dc2.vaultAPI()
	dc2.do("token revoke shared@dc1")
	db.awaitDropped(t, shared)
	dc2.succeeds(replaceDC1)
	importOK(0, f.SetCut("", "", false))
	dc1.awaitLeft()
	if !db.works(t, regional.text("username"), regional.text("password")) {
		t.Error("a login has ended before its token")
	}
	dc1.do("token revoke regional")
	db.awaitDropped(t, regional)
}

func TestSurvival_TurnsOffAfterTheParentsRegionHasRetired(t *testing.T) {
	f := startFamily(t, 4)
	dc1, dc2, dc4 := f.all[0], f.all[1], f.all[3]
	db, parent := startVaultDatabase(t, dc1.vaultAPI()), f.parent("shared", "dc2", "dc2")
	child, regional, login := f.childOf(parent), f.childOf(f.parent("regional", "", "")), db.issue(t, parent, "creds/app")
	dc2.succeeds(replaceDC1)
	dc1.awaitLeft()
	dc2.rejects(returnToDC2, "3 on tokens of region dc1")
	dc1.succeeds("region retire dc1 --to dc2 --move-data --force --yes")
	importOK(0, f.Kill("dc1"))
	dc4.shows("namespace federate default --home dc4 --survive node", ": 2 on tokens of region dc2, such")
	dc2.succeeds(returnToDC2)

	dc2.awaitVault(child, readTeam, "", "CANARY-new")
	dc2.apply("{kind: binding, name: shared@dc1, regions: [dc2], roles: [reader], subjects: [{token: shared}]}")
	dc2.vaultAPI().as(child).want(t, readTeam, "", 403, "")
	dc2.apply("{kind: binding, name: shared@dc1, regions: [dc2], roles: [admin], subjects: [{token: shared}]}")
	dc2.vaultAPI().as(child).want(t, readTeam, "", 200, "")
	if !db.works(t, login.text("username"), login.text("password")) {
		t.Error("a login has ended before its token")
	}
	dc2.do("token revoke shared@dc1")
	dc2.vaultAPI().as(child).hasEnded(t)
	db.vaultEndpoint = dc2.vaultAPI()
	db.awaitDropped(t, login)
	dc2.vaultAPI().as(regional).want(t, readTeam, "", 200, "")
}
