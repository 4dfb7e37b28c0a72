//go:build full

package node

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/scale"
	"supercluster/test/testutil/testvault"
	"supercluster/test/testutil/wait"
)

// TestVaultLogins_AgainstVault uses Vault 1.21 as a peer, as the source of an import, and as a client.
func TestVaultLogins_AgainstVault(t *testing.T) {
	t.Parallel()
	peer := newVaultEndpoint(t, testvault.StartRecent(t).URL, testvault.Token)
	d := startVaultDev(t)
	t.Run("Import", func(t *testing.T) { d.testImportLogins(t, peer) })
	t.Run("Policies", func(t *testing.T) { d.testPoliciesAgainst(t, peer) })
	t.Run("Sequences", func(t *testing.T) { d.testSequencesAgainst(t, peer) })
	t.Run("Administrator", func(t *testing.T) { d.testAdministratorAgainst(t, peer) })
	t.Run("CLI", d.testLoginCLI)
	t.Run("Agent", d.testAgentLogins)
}

const secretNames, objectNames = "a a/b ab b a/b/a a/a", "a ab b"

// policyPlaces describes the random requests. The first three places have folders.
var policyPlaces = []struct{ path, methods, names, body string }{
	{"v1/", "GET PUT DELETE LIST", secretNames, `{"a":1}`},
	{"v2/data/", "GET PUT PATCH DELETE", secretNames, `{"data":{"a":1}}`},
	{"v2/metadata/", "GET PUT PATCH DELETE LIST", secretNames, `{"max_versions":5}`},
	{"v2/delete/", "PUT", secretNames, `{"versions":[1]}`},
	{"v2/destroy/", "PUT", secretNames, `{"versions":[1]}`},
	{"v2/undelete/", "PUT", secretNames, `{"versions":[1]}`},
	{"v2/subkeys/", "GET", secretNames, ""},
	{"auth/random/role/", "GET PUT DELETE", objectNames, `{"token_ttl":60}`},
	{"auth/random/role/", "PUT", "a/secret-id b/secret-id a/period", `{"token_period":60}`},
	{"auth/", "LIST", "random/role token/accessors", ""},
	{"auth/token/", "PUT", "create lookup-self renew-self lookup-accessor", "{}"},
	{"sys/policies/acl/", "GET PUT DELETE", objectNames, `{"policy":"#"}`},
	{"sys/policy/", "GET PUT DELETE", objectNames, `{"policy":"#"}`},
	{"sys/", "GET", "auth auth/random auth/random/tune mounts/auth/random mounts/auth/random/tune policy", ""},
	{"sys/", "PUT", "auth/random/tune mounts/auth/random/tune auth/random capabilities-self", `{"type":"approle","path":"a"}`},
}

// testPoliciesAgainst gives a token the same random policies on both servers, and sends the same random requests.
func (d *vaultDev) testPoliciesAgainst(t *testing.T, peer vaultEndpoint) {
	servers := [2]vaultEndpoint{d.vaultEndpoint, peer}
	for _, e := range servers {
		e.set(t, "sys/mounts/v1", `{"type":"kv"}`)
		e.set(t, "sys/mounts/v2", `{"type":"kv","options":{"version":"2"}}`)
		e.set(t, "sys/auth/random", `{"type":"approle"}`)
		wait.For(t, time.Minute, "the mount", func() bool { code, _ := e.send(t, "GET v2/data/a", ""); return code == 404 })
	}
	denials := map[bool]int{}
	for seed := range uint64(scale.Seeds(t, 40)) {
		random := rand.New(rand.NewPCG(seed, 67))
		pick := func(choices string) string { all := strings.Split(choices, " "); return all[random.IntN(len(all))] }
		// A token concentrates on two places, so that its rules overlap.
		places := []int{random.IntN(len(policyPlaces)), random.IntN(3)}
		var texts [3]string
		for i := range texts {
			for range 1 + random.IntN(5) {
				place := policyPlaces[places[random.IntN(2)]]
				path := place.path + pick(place.names) + pick("  /")
				path = path[:len(path)-random.IntN(2)*random.IntN(7)%len(path)] + pick("* * ")
				if seed%2 == 1 {
					path = withWildcards(random, path)
				}
				texts[i] += randomRule(random, pick(" /")+path)
			}
		}
		var tokens [2]vaultToken
		for i, e := range servers {
			for j, text := range texts {
				e.policy(t, fmt.Sprint("random-", j), text)
			}
			tokens[i] = e.withPolicies(t, "random-0,random-1,random-2")
		}
		for range 50 {
			place := policyPlaces[places[random.IntN(2)]]
			method, name, body := pick(place.methods), pick(place.names), place.body
			if method == "LIST" && place.names == secretNames {
				name = pick(" a a/ a/b b")
			}
			request, header := method+" "+place.path+name, "Content-Type: application/json"
			if method == "PATCH" {
				header = "Content-Type: application/merge-patch+json"
			}
			compareCapabilities(t, servers, tokens, place.path+name+pick(" /"), strings.Join(texts[:], "\n"))
			ours, text := tokens[0].send(t, request, body, header)
			theirs, _ := tokens[1].send(t, request, body, header)
			if denials[theirs == 403]++; (ours == 403) != (theirs == 403) || ours >= 500 {
				t.Fatalf("seed %d: %s: ours %d %.300s, Vault %d, with\n%s", seed, request, ours, text, theirs, strings.Join(texts[:], "\n"))
			}
		}
	}
	if t.Logf("Vault allowed %d requests, and denied %d", denials[false], denials[true]); min(denials[false], denials[true]) < 100 {
		t.Error("the requests are too one-sided")
	}
}

// withWildcards replaces some segments of a path with +.
func withWildcards(random *rand.Rand, path string) string {
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		if !strings.HasSuffix(segment, "*") && random.IntN(3) == 0 {
			segments[i] = "+"
		}
	}
	return strings.Join(segments, "/")
}

func compareCapabilities(t *testing.T, servers [2]vaultEndpoint, tokens [2]vaultToken, path, policies string) {
	t.Helper()
	var got [2]string
	for i, e := range servers {
		got[i] = fmt.Sprint(e.ok(t, "PUT sys/capabilities", jsonOf("token", tokens[i].Token, "path", path)).Data["capabilities"])
	}
	if got[0] != got[1] {
		t.Fatalf("the capabilities on %s are %s, and in Vault %s, with\n%s", path, got[0], got[1], policies)
	}
}

func randomRule(random *rand.Rand, path string) string {
	switch random.IntN(10) {
	case 0:
		return vaultRule(path, "deny", "read")
	case 1:
		return fmt.Sprintf("path %q { policy = %q }\n", path, []string{"deny", "read", "write", "sudo"}[random.IntN(4)])
	}
	var capabilities []string
	for _, c := range []string{"create", "read", "update", "patch", "delete", "list", "sudo"} {
		if random.IntN(5) < 3 {
			capabilities = append(capabilities, c)
		}
	}
	return vaultRule(path, capabilities...)
}
