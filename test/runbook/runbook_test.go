package runbook

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// TestFederationRunbook runs every block of commands in the runbook. The home of the namespace is
// eu, except for the prefix `us-`. The routes belong to us and the access policy to eu, so the
// protected route would open in any region that lost the records of eu.
func TestFederationRunbook(t *testing.T) {
	r := newRig(t, "docs/operations/runbook-federation.md", "docs/operations/regions.md", "docs/operations/homes.md")
	r.federate()
	r.next("Federation runbook", "us")
	r.removeAndRejoin()
	r.acceptLoss()
	r.rebuild()
	r.replaceKeys()
	r.loseAndReconcile()
	r.addRegion()
	r.retireRegion()
	r.removeLostRegion()
	r.checkRoutes()
	for _, b := range r.blocks {
		if !b.ran {
			t.Errorf("the test does not run these commands below %q:\n%s", b.heading, b.text)
		}
	}
	for _, p := range r.probes {
		t.Logf("the proxy in %s received %d requests for each route", p.region, p.rounds.Load())
	}
}

func (r *rig) federate() {
	regions := []string{"eu", "us", "ap"}
	for i, name := range regions {
		r.deploy(name, r.referenceOperators(name))
		for _, peer := range regions[:i] {
			r.sh(peer, "supercluster region peer invite --out "+peer+name)
			r.sh(name, "supercluster region peer accept "+peer+name)
			r.await(name, "tenant link default --as default --region "+peer, "")
			r.await(peer, "tenant link default --as default --region "+name, "")
		}
	}
	for _, name := range regions {
		r.sh(name, `supercluster namespace federate default --home eu
supercluster placement put team/ --home eu
supercluster placement put us- --home us`)
	}
	// These writes are forwarded with a token, which the reference configurations must authorize.
	r.sh("", `us$ supercluster config put app/limit old
ap$ supercluster config put team/size old
eu$ supercluster route put us-open --host shop.example --prefix /open --service web
ap$ supercluster route put us-protected --host shop.example --prefix /protected --service web`)
	r.await("eu", "get route us-protected", "")
	r.sh("eu", `supercluster backup create --plaintext --out before-the-policy
echo '{kind: access, name: staff, target: {kind: route, name: us-protected}, allow: [{clients: [192.0.2.0/24]}]}' | supercluster apply -f -
supercluster secret put db/main password=first --regions us`)
	r.converge(regions...)
	r.serve("us")
	r.serve("ap")
}

// converge waits until the regions have everything of their peers.
func (r *rig) converge(regions ...string) {
	r.Helper()
	for _, name := range regions {
		r.await(name, "federation verify", "")
	}
	r.checkRoutes()
}

func (r *rig) awaitValue(name, value string, regions ...string) {
	r.Helper()
	for _, region := range regions {
		r.await(region, "config get "+name, "^"+value+"$")
	}
}

func (r *rig) awaitHome(home string, regions ...string) {
	r.Helper()
	for _, region := range regions {
		r.await(region, "placement ls", fmt.Sprintf(`\(all\) +%s .*\n.*team/ +%[1]s `, home))
	}
}

// removeAndRejoin removes the home of the policy from the peers of us.
func (r *rig) removeAndRejoin() {
	r.sh("us", "supercluster region peer remove eu")
	r.await("us", "config ls -o json", `^\[\]`)
	r.checkRoutes()
	r.sh("", "us$ supercluster region peer invite --out again\neu$ supercluster region peer accept again")
	r.awaitValue("app/limit", "old", "us")
	r.converge("eu", "us", "ap")
}

// acceptLoss restores eu from a backup that lacks the policy, while its peers are down.
func (r *rig) acceptLoss() {
	const heading = "Accept a loss"
	r.sh("eu", "supercluster config put app/limit newer")
	r.awaitValue("app/limit", "newer", "us", "ap")
	r.crash("eu", "us", "ap")
	r.Must(r.regions["eu"].Erase())
	r.sh("", "supercluster backup restore before-the-policy --config "+r.regions["eu"].Configs[0])
	r.start("eu")
	r.await("eu", "federation status", "has not responded")
	r.next(heading, "eu")
	r.start("us", "ap")
	r.awaitValue("app/limit", "old", "us", "ap")
	r.converge("eu", "us", "ap")
	r.awaitProxies()
	r.want(r.next(heading, "us"), `app/limit +"newer"`)
	r.awaitValue("app/limit", "newer", "eu", "us", "ap")
	r.sh("eu", "supercluster get access staff")
}

// rebuild starts eu without data, on a new address.
func (r *rig) rebuild() {
	r.crash("eu")
	r.Must(r.regions["eu"].Erase())
	r.Must(r.regions["eu"].Readdress())
	r.start("eu")
	r.setUpAccess("eu")
	r.next("Rebuild a region without a backup", "eu")
	r.awaitValue("app/limit", "newer", "eu")
	r.await("eu", "config put app/limit rebuilt", "")
	r.awaitValue("app/limit", "rebuilt", "us", "ap")
	r.converge("eu", "us", "ap")
}

func (r *rig) replaceKeys() {
	const heading = "Leaked or missing federation keys"
	id := regexp.MustCompile("[0-9a-f]{32}").FindString(r.sh("eu", "supercluster federation status"))
	r.next(heading, "eu", "ID", id)
	r.crash("eu")
	r.sh("", "mv identity-eu old-identity; mv new-identity identity-eu")
	r.start("eu")
	exchange := r.take(r.blocks, heading)
	r.sh("", exchange+regexp.MustCompile(`\bus\b`).ReplaceAllString(exchange, "ap"))
	r.sh("eu", "supercluster config put app/limit rekeyed")
	r.awaitValue("app/limit", "rekeyed", "us", "ap")
	r.converge("eu", "us", "ap")
}

// loseAndReconcile loses eu with a write that no peer has, and afterwards makes it the home again.
func (r *rig) loseAndReconcile() {
	r.sh("eu", "supercluster config put app/revoked old")
	r.awaitValue("app/revoked", "old", "us", "ap")
	r.crash("us", "ap")
	r.await("eu", "config put app/limit late", "^warning: this write has no copy")
	r.want(r.sh("eu", "supercluster config delete app/revoked"), "^warning: this write has no copy")
	r.crash("eu")
	r.start("us", "ap")
	r.awaitProxies()
	r.await("us", "federation status", `^problem home-down: .*\n +next: supercluster region adopt eu$`)
	r.next("Recover from a lost region", "us")
	r.awaitHome("us", "ap")
	r.start("eu")
	r.awaitHome("us", "eu")
	r.await("us", "federation superseded", `app/limit +"late".*\n.*app/revoked +\(deleted\)`)
	r.await("us", "federation status", "^problem superseded-records: .* former home eu")
	r.want(r.sh("us", "supercluster federation superseded app/revoked --restore"), "app/revoked deleted")
	r.next("Reconcile a returning region", "us", "--server eu.example.org:8502", "--context eu")
	r.awaitValue("app/limit", "late", "eu", "us", "ap")
	r.sh("us", "supercluster secret put db/main password=adopted")
	r.converge("eu", "us", "ap")
	r.next("Move a home", "ap")
	r.awaitHome("eu", "us", "ap")
}

func (r *rig) addRegion() {
	const heading = "Add a region"
	r.deploy("sa", []string{"ops"})
	for range 3 {
		r.next(heading, "sa")
	}
	r.await("sa", "federation links", `(?s)( up .*){3}`)
	for _, peer := range []string{"eu", "us", "ap"} {
		r.await(peer, "federation links", `^sa +up `)
	}
	r.next(heading, "sa")
	if status := r.next(heading, "sa"); regexp.MustCompile(`(?m)^region \S+, `).MatchString(status) {
		r.Errorf("the new region has disagreements:\n%s", status)
	}
	r.awaitValue("team/size", "old", "sa")
	r.serve("sa")
	r.sh("sa", "supercluster config put team/size new")
	r.awaitValue("team/size", "new", "eu", "us", "ap", "sa")
}

func (r *rig) retireRegion() {
	const heading = "Retire a region"
	r.sh("eu", "supercluster secret put db/other password=first --regions us; supercluster kv put only here")
	r.await("us", "secret list", "db/other")
	r.want(r.next(heading, "us"), `(?s)team/ +eu +us.*1 kv record in default/default.*requires --force`)
	r.want(r.next("Move the data", "us", "shop", "default"), `keys \(1\)`)
	r.sh("eu", "supercluster kv delete only")
	r.next(heading, "us")
	r.awaitHome("us", "eu", "ap", "sa")
	r.want(r.sh("us", "supercluster federation superseded"), "^0 of 0$")
	r.next(heading, "us")
	r.crash("eu")
	r.awaitValue("team/size", "new", "us", "ap", "sa")
	r.sh("us", "supercluster secret put db/other password=second")
	r.sh("sa", "supercluster config put app/limit last")
	r.awaitValue("app/limit", "last", "us", "ap", "sa")
	r.converge("us", "ap", "sa")
}

// removeLostRegion takes the last step for a lost region with sa, because eu has retired.
func (r *rig) removeLostRegion() {
	r.crash("sa")
	r.want(r.next("Recover from a lost region", "us", "remove eu", "remove sa"), `^us +removed\nap +removed$`)
	r.converge("us", "ap")
}

func TestLostRegionFitsOnOneScreen(t *testing.T) {
	_, section, found := strings.Cut(readFile(t, "docs/operations/runbook-federation.md"), "\n## Recover from a lost region")
	section, _, _ = strings.Cut(section, "\n## ")
	if lines := strings.Count(section, "\n"); !found || lines > 30 {
		t.Errorf("the section has %d lines, want 1 to 30", lines)
	}
}
