//go:build full

package node

import (
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/wait"
)

// TestVaultLogins_ThreeNodes uses each credential on another node than the one that issued it, also after the leader is killed.
func TestVaultLogins_ThreeNodes(t *testing.T) {
	need.Server(t)
	if testing.Short() || testcli.Race {
		t.Skip("SKIP: it takes several seconds: run it without -short and -race")
	}
	const login = "auth/approle/login"
	useSecretsKey(t)
	d := &drill{T: t, group: procs.GroupFor(t)}
	d.region = importOK(d.group.StartRegionAt(t.Context(), "supercluster", 3, procs.Place{Vault: true}))
	d.await(`"feature_level": *9`, "status", "-o", "json")
	leader := leaderOf(d)
	admin := strings.TrimSpace(string(importOK(exec.CommandContext(t.Context(), "supercluster", "rbac", "init", "--config", d.region.Configs[leader]).Output())))
	var nodes []vaultEndpoint // the leader is first
	for i := range 3 {
		nodes = append(nodes, newVaultEndpoint(t, "http://"+d.region.Listen[(leader+i)%3]["vault"], admin))
	}
	nodes[0].ok(t, "PUT secret/data/shop/db", `{"data":{"a":"b"}}`)
	nodes[1].policy(t, "shop", vaultRule("secret/data/shop/*", "read")+vaultRule("auth/token/create", "update"))
	nodes[2].set(t, "sys/auth/approle", `{"type":"approle"}`)
	jwt := jsonOf("jwt", nodes[1].enableJWT(t, "jwt", nil).Sign(nil))
	// successes sends a request to some nodes at the same time.
	successes := func(to []vaultEndpoint, token, request, body string, refusal int) int64 {
		var group sync.WaitGroup
		var count atomic.Int64
		for i := range 18 {
			group.Go(func() {
				if code, text := to[i%len(to)].as(token).send(t, request, body); code == 200 {
					count.Add(1)
				} else if code != refusal {
					t.Errorf("%s: got %d %s", request, code, text)
				}
			})
		}
		group.Wait()
		return count.Load()
	}

	unlimited := nodes[0].appRole(t, "auth/approle/role/web", `{"token_policies":"shop"}`, "")
	for range 50 {
		nodes[1].as(nodes[0].as("").issued(t, login, unlimited).Token).want(t, "GET auth/token/lookup-self", "", 200, "")
	}
	spent := nodes[1].appRole(t, "auth/approle/role/few", `{"token_policies":"shop","secret_id_num_uses":4}`, "")
	if n := successes(nodes, "", "PUT "+login, spent, 400); n != 4 {
		t.Errorf("a secret ID for 4 logins allowed %d", n)
	}
	counted := nodes[2].issued(t, "auth/token/create", `{"policies":["shop"],"num_uses":5}`)
	if n := successes(nodes, counted.Token, "GET secret/data/shop/db", "", 403); n != 5 {
		t.Errorf("a token for 5 requests allowed %d", n)
	}
	parent, revoked := nodes[2].as("").issued(t, "auth/jwt/login", jwt), nodes[0].as("").issued(t, login, unlimited)
	child := nodes[0].as(parent.Token).issued(t, "auth/token/create", "")
	revoked.set(t, "auth/token/revoke-self", "")
	started := nodes[0].appRole(t, "auth/approle/role/few", `{}`, "")
	nodes[0].as("").issued(t, login, started)

	d.check(d.region.Servers[leader].Kill())
	nodes = nodes[1:]
	for _, node := range nodes {
		wait.For(t, time.Minute, "a login with the new leader", func() bool { code, _ := node.send(t, "PUT auth/jwt/login", jwt); return code == 200 })
		node.as(child.Token).issued(t, "auth/token/renew-self", "")
		node.as(child.Token).reads(t, "shop/db", 200)
		node.as(revoked.Token).hasEnded(t)
		node.want(t, "PUT "+login, spent, 400, "invalid role or secret ID")
	}
	if n := successes(nodes, "", "PUT "+login, started, 400); n != 3 {
		t.Errorf("a secret ID with 3 logins left allowed %d", n)
	}
	nodes[0].set(t, "auth/token/revoke", jsonOf("token", parent.Token))
	nodes[1].want(t, "PUT auth/token/lookup", jsonOf("token", child.Token), 403, "bad token")
	nodes[1].as(child.Token).hasEnded(t)

	last := nodes[1].as("").issued(t, "auth/jwt/login", jwt)
	d.check(d.region.Servers[(leader+1)%3].Kill())
	for _, caller := range []vaultEndpoint{nodes[1], last.vaultEndpoint} { // there is no quorum now
		for _, path := range []string{"sys/mounts", "sys/mounts/secret", "sys/internal/ui/mounts", "sys/internal/ui/mounts/secret/a", "auth/token/lookup-self"} {
			caller.want(t, "GET "+path, "", 200, "")
		}
	}
}
