//go:build full

package node

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/scale"
	"supercluster/test/testutil/wait"
)

func (d *vaultDev) testAdministratorAgainst(t *testing.T, peer vaultEndpoint) {
	owner := d.adminOf(t, "tasks")
	d.cli(t, "", "namespace set default -t tasks --unrestricted-vault-grants")
	for name, e := range map[string]vaultEndpoint{"Ours": owner, "Vault": peer} {
		t.Run(name, func(t *testing.T) {
			e.policy(t, "admin", usualAdminPolicy)
			e.withPolicies(t, "admin").doOrdinaryTasks(t)
		})
	}
}

// twinToken is a token that was issued in the same way by both servers.
type twinToken struct {
	tokens [2]vaultToken
	leases [2]string
	// limited is set for a batch token and for one with a number of uses. Such a token is only used.
	limited bool
}

// tokenSequence sends the same requests to our server and to Vault.
type tokenSequence struct {
	*testing.T
	servers [2]vaultEndpoint
	random  *rand.Rand
	twins   []*twinToken
	history []string
}

func (s *tokenSequence) pick(choices ...string) string { return choices[s.random.IntN(len(choices))] }

// send sends a request as the administrator, or as the token about which it is. It returns the tokens in the responses.
func (s *tokenSequence) send(about *twinToken, asToken bool, request, body string) (status int, auth [2]vaultToken) {
	s.history = append(s.history, fmt.Sprint(request, " ", body, " for token ", slices.Index(s.twins, about)))
	var codes [2]int
	var texts [2]string
	for i, e := range s.servers {
		token := about.tokens[i]
		if asToken {
			e = token.vaultEndpoint
		}
		fill := strings.NewReplacer("TOKEN", token.Token, "ACCESSOR", token.Accessor, "LEASE", about.leases[i])
		codes[i], texts[i] = e.send(s.T, fill.Replace(request), fill.Replace(body))
		var reply struct{ Auth vaultToken }
		_ = json.Unmarshal([]byte(texts[i]), &reply) // it is empty for a status of 204
		auth[i], auth[i].vaultEndpoint = reply.Auth, e.as(reply.Auth.Token)
	}
	if difference := auth[0].TTL - auth[1].TTL; codes[0] != codes[1] || max(difference, -difference) > 20 {
		s.Fatalf("ours: %d %s\nVault: %d %s\nafter\n%s", codes[0], texts[0], codes[1], texts[1], strings.Join(s.history, "\n"))
	}
	return codes[0], auth
}

func (s *tokenSequence) issue(parent *twinToken, path, body string) {
	before := [2][]string{s.servers[0].leasesIn(s.T, path), s.servers[1].leasesIn(s.T, path)}
	status, auth := s.send(parent, parent.tokens[0].Token != "", "PUT "+path, body)
	if status != 200 {
		return
	}
	twin := &twinToken{tokens: auth, limited: strings.Contains(body, "batch") || strings.Contains(body, "uses")}
	for i, e := range s.servers {
		for _, id := range e.leasesIn(s.T, path) {
			if !slices.Contains(before[i], id) {
				twin.leases[i] = id
			}
		}
	}
	s.twins = append(s.twins, twin)
}

func (s *tokenSequence) enable(method string) {
	s.send(&twinToken{}, false, "DELETE sys/auth/"+method, "")
	s.send(&twinToken{}, false, "PUT sys/auth/"+method, `{"type":"approle"}`)
	for role, settings := range map[string]string{
		"plain": `"token_ttl":600,"token_max_ttl":7200`, "periodic": `"token_period":300`, "uses": `"token_num_uses":2`,
	} {
		path := "PUT auth/" + method + "/role/" + role
		s.send(&twinToken{}, false, path, fmt.Sprintf(`{"role_id":%q,"token_policies":"sequence",%s}`, role, settings))
		s.send(&twinToken{}, false, path+"/custom-secret-id", `{"secret_id":"secret"}`)
	}
}

// valid reports whether each server accepts a token, without spending a use.
func (s *tokenSequence) valid(twin *twinToken) (valid [2]bool) {
	for i, e := range s.servers {
		code, _ := e.send(s.T, "PUT auth/token/lookup", jsonOf("token", twin.tokens[i].Token))
		valid[i] = code == 200
	}
	return valid
}

func (s *tokenSequence) step() {
	method, nobody := s.pick("seq", "seq-b"), &twinToken{}
	if len(s.twins) == 0 || s.random.IntN(5) == 0 {
		s.issue(nobody, "auth/"+method+"/login", jsonOf("role_id", s.pick("plain", "plain", "periodic", "uses"), "secret_id", "secret"))
		return
	}
	twin := s.twins[max(0, len(s.twins)-1-s.random.IntN(4))]
	switch n := s.random.IntN(24); {
	case twin.limited || n < 2:
		s.send(twin, true, s.pick("GET secret/data/sequence/a", "GET sys/internal/ui/mounts/secret/sequence/a"), "")
	case n < 9:
		s.issue(twin, "auth/token/create",
			s.pick(`{"ttl":"1h"}`, `{"ttl":"1h"}`, `{"ttl":"5m"}`, `{"ttl":"1h","num_uses":1}`, `{"ttl":"1h","type":"batch"}`))
	case n < 11:
		s.issue(twin, "auth/token/create-orphan", `{"ttl":"1h"}`)
	case n < 13:
		s.send(twin, true, "PUT auth/token/renew-self", s.pick(`{}`, `{"increment":"3h"}`))
	case n < 14:
		s.send(twin, false, "PUT "+s.pick("sys/leases/lookup", "sys/leases/renew", "sys/renew"), `{"lease_id":"LEASE"}`)
	case n < 16:
		if _, auth := s.send(twin, true, "PUT auth/token/renew-self", `{"increment":2}`); auth[1].TTL <= 2 {
			wait.For(s.T, time.Minute, "the expiry", func() bool { return s.valid(twin) == [2]bool{} })
		}
	case n < 17:
		s.send(twin, true, "PUT auth/token/revoke-self", "")
	case n < 20:
		request, body, _ := strings.Cut(s.pick(`auth/token/revoke {"token":"TOKEN"}`, `auth/token/revoke-accessor {"accessor":"ACCESSOR"}`,
			`sys/leases/revoke {"lease_id":"LEASE"}`, "sys/revoke/LEASE", "sys/leases/revoke-prefix/LEASE"), " ")
		s.send(twin, false, "PUT "+request, body)
	case n < 23: // auth/token/create would include Vault's root token
		s.send(nobody, false, "PUT sys/"+s.pick("leases/", "")+s.pick("revoke-prefix", "revoke-force")+"/auth/"+
			s.pick(method, method+"/login", "se", "token/create-orphan"), "")
	default:
		s.enable(method)
	}
}

// testSequencesAgainst issues, renews, revokes and expires tokens at random, and then uses them.
func (d *vaultDev) testSequencesAgainst(t *testing.T, peer vaultEndpoint) {
	servers := [2]vaultEndpoint{d.vaultEndpoint, peer}
	for _, e := range servers {
		e.policy(t, "sequence", vaultRule("auth/token/create*", "update")+vaultRule("secret/data/+/a", "read"))
		e.ok(t, "PUT secret/data/sequence/a", `{"data":{"a":"b"}}`)
	}
	uses := map[int]int{}
	for seed := range uint64(max(scale.Seeds(t, 4), 6)) {
		s := &tokenSequence{T: t, servers: servers, random: rand.New(rand.NewPCG(seed, 92)), history: []string{fmt.Sprint("seed ", seed)}}
		s.enable("seq")
		s.enable("seq-b")
		for range 40 {
			s.step()
			for i, twin := range s.twins { // Vault revokes the children of an expired token in the background
				if !wait.Until(20*time.Second, 20*time.Millisecond, func() bool { valid := s.valid(twin); return valid[0] == valid[1] }) {
					t.Fatalf("token %d is valid here and in Vault: %v, after\n%s", i, s.valid(twin), strings.Join(s.history, "\n"))
				}
			}
		}
		for _, twin := range s.twins {
			status, _ := s.send(twin, true, "GET secret/data/sequence/a", "")
			uses[status]++
		}
	}
	t.Logf("the statuses of the final uses: %v", uses)
	if min(uses[200], uses[403]) < 10 {
		t.Error("the sequences are too one-sided")
	}
}
