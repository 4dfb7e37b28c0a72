package node

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

func vaultRule(path string, capabilities ...string) string {
	return fmt.Sprintf("path %q { capabilities = %s }\n", path, importOK(json.Marshal(append([]string{}, capabilities...))))
}

func (e vaultEndpoint) withPolicies(t *testing.T, names string) vaultToken {
	t.Helper()
	return e.issued(t, "auth/token/create", jsonOf("policies", strings.Split(names, ",")))
}

// A token follows the changes of its policies, and the most specific of all their rules applies.
func (d *vaultDev) testCombination(t *testing.T) {
	token := d.withPolicies(t, "shop,later")
	token.reads(t, "shop/db", 200)
	for _, step := range []struct {
		rule   string
		status int
	}{
		{vaultRule("secret/data/shop/d*", "update"), 403},
		{vaultRule("secret/*", "deny"), 200},
		{vaultRule("secret/data/shop/*", "deny"), 403},
		{vaultRule("secret/data/shop/*", "update"), 200},
		{vaultRule("secret/data/shop/db"), 403},
	} {
		d.policy(t, "later", step.rule)
		token.reads(t, "shop/db", step.status)
	}
	d.want(t, "DELETE sys/policies/acl/later", "", 204, "")
	token.reads(t, "shop/db", 200)
	token.want(t, "PUT sys/capabilities-self", `{"path":"secret/data/shop/db"}`, 200, `"capabilities":["read"]`)
	d.want(t, "PUT sys/capabilities-accessor", jsonOf("accessor", token.Accessor, "paths", "secret/data/x"), 200, `"capabilities":["deny"]`)
}

func (d *vaultDev) testEscalation(t *testing.T) {
	const exceeds = "would grant a permission that the caller does not have"
	d.policy(t, "team-admin", vaultRule("sys/policies/acl/team-*", "update", "delete")+vaultRule("sys/policies/acl/team-admin", "deny")+
		vaultRule("auth/team/*", "create", "update")+vaultRule("auth/token/create*", "update", "sudo")+
		vaultRule("secret/data/team/*", "read")+vaultRule("secret/data/team/keys", "deny"))
	d.policy(t, "all", vaultRule("secret/*", "read"))
	d.policy(t, "team-hides", vaultRule("secret/data/shop/*", "deny"))
	issuer := d.enableJWT(t, "team", nil)
	author := d.withPolicies(t, "team-admin")
	author.policy(t, "team-app", vaultRule("secret/data/team/app/*", "read"))
	author.policy(t, "team-same", vaultRule("secret/data/team/*", "read")+vaultRule("secret/data/team/k*", "deny"))
	author.set(t, "auth/team/role/app", `{"role_type":"jwt","user_claim":"sub","bound_subject":"a","policies":"team-app"}`)
	author.want(t, "PUT auth/token/create-orphan", `{"policies":["team-app"]}`, 200, `"orphan":true`)
	for _, tt := range []struct{ request, body, want string }{
		{"PUT sys/policies/acl/team-x", jsonOf("policy", vaultRule("secret/data/*", "read")), exceeds},
		{"PUT sys/policies/acl/team-x", jsonOf("policy", vaultRule("secret/data/team/*", "read")), exceeds},
		{"PUT sys/policies/acl/team-x", jsonOf("policy", vaultRule("secret/data/team/a", "update")), "update:secret/data/team/a"},
		{"PUT sys/policies/acl/team-x", jsonOf("policy", vaultRule("secret/data/{{identity.entity.aliases.a.name}}", "read")), exceeds},
		{"PUT sys/policies/acl/team-hides", `{"policy":"#"}`, "hides those of other policies"},
		{"DELETE sys/policies/acl/team-hides", "", "hides those of other policies"},
		{"PUT sys/policies/acl/team-Admin", `{"policy":"#"}`, "missing permission"},
		{"PUT auth/team/role/app", `{"policies":"shop"}`, exceeds},
		{"PUT auth/team/role/app", `{"policies":"future"}`, "does not exist"},
		{"PUT auth/team/role/ci", `{"bound_audiences":"mine"}`, exceeds},
		{"PUT auth/team/config", jsonOf("jwt_validation_pubkeys", issuer.PEM()), exceeds},
		{"PUT auth/token/create", `{"policies":["all"]}`, exceeds},
		{"PUT auth/token/create-orphan", `{"policies":["root"]}`, exceeds},
		{"PUT sys/auth/more", `{"type":"jwt"}`, "missing permission"},
	} {
		author.want(t, tt.request, tt.body, 403, tt.want)
	}
	d.want(t, "GET sys/policies/acl/team-x", "", 404, "")
	d.want(t, "GET sys/policies/acl/team-hides", "", 200, "deny")

	// The same holds for a caller with roles.
	native := d.withPaths(t, "policy-writer", "update:sys/policies/acl/*", "read:secret/data/team/*")
	native.policy(t, "native", vaultRule("secret/data/team/*", "read"))
	native.want(t, "PUT sys/policies/acl/native", jsonOf("policy", vaultRule("secret/data/t*", "read")), 403, exceeds)
}

func (d *vaultDev) testChildTokens(t *testing.T) {
	d.policy(t, "parent", vaultRule("auth/token/create", "update")+vaultRule("auth/token/create-orphan", "update"))
	d.policy(t, "no-db", vaultRule("secret/data/shop/db", "deny"))
	parent := d.issued(t, "auth/token/create", `{"policies":["parent","shop","no-db"],"ttl":"1h","renewable":false}`)
	child := parent.issued(t, "auth/token/create", `{"policies":["parent","shop"],"ttl":"2h"}`)
	grandchild := child.issued(t, "auth/token/create", "")
	renewed := grandchild.issued(t, "auth/token/renew-self", `{"increment":"5h"}`)
	if child.TTL > 3600 || renewed.TTL > 3600 || renewed.TTL < 3000 {
		t.Errorf("the child lives for %d s, and its child for %d s", child.TTL, renewed.TTL)
	}
	// Leaving out a policy must not lift its restriction.
	grandchild.reads(t, "shop/other", 404)
	grandchild.want(t, "GET secret/data/shop/db", "", 403, "permission of the parent token")
	parent.want(t, "PUT auth/token/create-orphan", `{"policies":["shop"]}`, 403, "would grant")
	orphan := parent.issued(t, "auth/token/create-orphan", `{"policies":["shop","no-db"]}`)
	for want, body := range map[string]string{"subset of parent": `{"policies":["all"]}`, "orphan token": `{"no_parent":true}`, "periodic": `{"period":"1h"}`} {
		parent.want(t, "PUT auth/token/create", body, 400, want)
	}
	orphan.want(t, "PUT auth/token/create", "", 403, "permission denied")
	d.want(t, "PUT auth/token/lookup", jsonOf("token", child.Token), 200, child.Accessor)
	d.want(t, "LIST auth/token/accessors", "", 200, child.Accessor)
	d.set(t, "auth/token/revoke", jsonOf("token", parent.Token))
	for _, token := range []vaultToken{parent, child, grandchild} {
		token.hasEnded(t)
	}
	d.want(t, "PUT auth/token/lookup", jsonOf("token", child.Token), 403, "bad token")
	orphan.reads(t, "shop/other", 404)

	// A parent that shortens its own life shortens that of its child.
	parent = d.withPolicies(t, "parent")
	child = parent.withPolicies(t, "parent")
	parent.issued(t, "auth/token/renew-self", `{"increment":1}`)
	wait.For(t, time.Minute, "the end of the child", func() bool { code, _ := child.send(t, "PUT auth/token/renew-self", ""); return code != 200 })
	child.hasEnded(t)
}

// Terraform's provider creates a child of whichever token it is given.
func (d *vaultDev) testHeirs(t *testing.T) {
	const create = `{"display_name":"terraform","ttl":"20m","explicit_max_ttl":"20m","renewable":false}`
	parent := d.readerOf(t, "default", "heir", "--ttl 10m")
	child := parent.issued(t, "auth/token/create", create)
	if child.reads(t, "shop/db", 200); child.TTL > 600 || fmt.Sprint(child.Policies) != "[heir]" {
		t.Errorf("the child has %v for %d s", child.Policies, child.TTL)
	}
	child.want(t, "PUT secret/data/shop/db", `{"data":{}}`, 403, "")
	child.want(t, "PUT auth/token/renew-self", "", 400, "not renewable")
	for _, token := range []vaultEndpoint{parent, child.vaultEndpoint} {
		token.want(t, "PUT auth/token/create", `{"policies":["shop"]}`, 403, "permission denied")
		token.want(t, "PUT auth/token/create-orphan", "", 403, "permission denied")
	}
	d.adminOf(t, "elsewhere").want(t, "PUT auth/token/create", "", 403, "no role in tenant", "X-Vault-Namespace: default/default")
	d.cli(t, "kind: role\nname: heir\nrules: [{verbs: [get], kinds: [secret]}]\n", "apply -f -")
	child.reads(t, "shop/db", 403)
	d.want(t, "PUT auth/token/revoke", jsonOf("token", parent.token), 400, "supercluster token revoke")
	d.cli(t, "", "token revoke heir")
	child.hasEnded(t)
}

func (d *vaultDev) testRenewal(t *testing.T) {
	d.set(t, "sys/auth/renewal", `{"type":"approle","config":{"default_lease_ttl":"10m","max_lease_ttl":"3h"}}`)
	for i, tt := range []struct {
		role          string
		first, second int
	}{
		{`{}`, 600, 10800},
		{`{"token_ttl":"1m","token_max_ttl":"1h"}`, 60, 3600},
		{`{"token_period":"5m"}`, 300, 300},
		{`{"token_period":"5m","token_explicit_max_ttl":"2m"}`, 120, 120},
	} {
		token := d.issued(t, "auth/renewal/login", d.appRole(t, fmt.Sprint("auth/renewal/role/", i), tt.role, ""))
		renewed := d.issued(t, "auth/token/renew-accessor", jsonOf("accessor", token.Accessor, "increment", "24h"))
		if token.TTL != tt.first || renewed.TTL > tt.second || renewed.TTL < tt.second-50 || renewed.Token != "" {
			t.Errorf("%s: got %d s, and %d s after a renewal", tt.role, token.TTL, renewed.TTL)
		}
		if ttl, _ := token.ok(t, "GET auth/token/lookup-self", "").Data["ttl"].(float64); int(ttl) < tt.second-50 {
			t.Errorf("%s: the token has %v s left", tt.role, ttl)
		}
	}
	batch := d.issued(t, "auth/renewal/login", d.appRole(t, "auth/renewal/role/batch", `{"token_type":"batch"}`, ""))
	batch.want(t, "PUT auth/token/renew-self", "", 400, "not renewable")
	batch.set(t, "auth/token/revoke-self", "")
	batch.hasEnded(t)
}

func (d *vaultDev) testTokenRestrictions(t *testing.T) {
	token := d.issued(t, "auth/token/create", `{"policies":["shop"],"num_uses":3}`)
	token.want(t, "GET auth/token/lookup-self", "", 200, `"num_uses":2`)
	token.reads(t, "other", 403)
	token.want(t, "GET secret/data/shop/db", "", 200, "CANARY")
	token.hasEnded(t)
	token.reads(t, "shop/db", 403)
	d.issued(t, "auth/token/create", `{"policies":["shop"],"no_default_policy":true}`).want(t, "GET auth/token/lookup-self", "", 403, `["permission denied"]`)

	d.set(t, "sys/auth/bound", `{"type":"approle"}`)
	d.want(t, "PUT auth/bound/login", d.appRole(t, "auth/bound/role/a", `{"token_bound_cidrs":"10.0.0.0/8"}`, ""), 400, "CIDR")
	bound := d.issued(t, "auth/bound/login", d.appRole(t, "auth/bound/role/a", `{"token_bound_cidrs":"127.0.0.1","token_policies":"shop"}`, ""))
	bound.reads(t, "shop/db", 200)
	if runtime.GOOS == "linux" { // other systems have only one loopback address
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
		bound.client = &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
		bound.want(t, "GET secret/data/shop/db", "", 403, "cannot be used from 127.0.0.2")
	}
}

// Whoever may give a role weaker policies must not be able to prolong the tokens that have the stronger ones.
func (d *vaultDev) testReplacedRole(t *testing.T) {
	const role = "auth/replaced/role/a"
	d.set(t, "sys/auth/replaced", `{"type":"approle"}`)
	d.policy(t, "role-writer", vaultRule(role, "update"))
	token := d.issued(t, "auth/replaced/login", d.appRole(t, role, `{"token_policies":"shop","token_max_ttl":"10m"}`, ""))
	writer := d.withPolicies(t, "role-writer")
	for _, change := range []string{`{"token_policies":"","token_max_ttl":"100h"}`, `{"token_period":"100h"}`} {
		writer.set(t, role, change)
		if ttl := token.issued(t, "auth/token/renew-self", `{"increment":"100h"}`).TTL; ttl > 600 {
			t.Errorf("after %s, the token lives for %d s", change, ttl)
		}
	}
	writer.set(t, role, `{"token_period":0,"token_max_ttl":"5m"}`)
	if ttl := token.issued(t, "auth/token/renew-self", "").TTL; ttl > 300 {
		t.Errorf("the token lives for %d s, which its role no longer allows", ttl)
	}
}

func (d *vaultDev) testSpellings(t *testing.T) {
	d.policy(t, "policy-reader", vaultRule("sys/policies/acl/*", "read")+vaultRule("sys/policies/acl/shop", "deny"))
	reader := d.withPolicies(t, "policy-reader")
	for name, status := range map[string]int{"shop": 403, "Shop": 403, "shop/": 403, "shop%20": 404, "%09shop": 404} {
		reader.want(t, "GET sys/policies/acl/"+name, "", status, "")
	}
	for _, name := range []string{"Root", " root", "ROOT\t"} {
		d.want(t, "PUT auth/token/create", jsonOf("policies", []string{name}, "ttl", 1), 200, `"policies":["root"]`)
		d.withPaths(t, fmt.Sprintf("creator-%x", name), "update:auth/token/create").
			want(t, "PUT auth/token/create", jsonOf("policies", []string{name}), 403, "would grant")
	}
	// Success would say that the token no longer works.
	d.want(t, "PUT auth/token/revoke", jsonOf("accessor", reader.Accessor), 400, "missing token")
	d.want(t, "PUT auth/token/revoke-accessor", jsonOf("token", reader.Token), 400, "missing accessor")
}

// Whoever creates a secret ID chooses its metadata.
func (d *vaultDev) testSecretIDTemplates(t *testing.T) {
	const role = "auth/scoped/role/a"
	d.set(t, "sys/auth/scoped", `{"type":"approle"}`)
	scope := "{{identity.entity.aliases." + d.ok(t, "GET sys/auth/scoped", "").text("accessor") + ".metadata.scope}}"
	d.policy(t, "scoped", vaultRule("secret/data/"+scope+"/*", "read")+vaultRule("secret/data/admin/*", "deny"))
	for _, tt := range []struct {
		scope, name string
		status      int
	}{{"shop", "shop/db", 200}, {"admin", "admin/keys/a", 403}, {"admin/keys", "admin/keys/a", 403}} {
		login := d.appRole(t, role, `{"token_policies":"scoped"}`, jsonOf("metadata", map[string]string{"scope": tt.scope, "unused": "a/b"}))
		d.issued(t, "auth/scoped/login", login).reads(t, tt.name, tt.status)
	}

	// The accessor of a secret ID is valid only with its own role.
	id := d.ok(t, "PUT "+role+"/secret-id", "")
	accessor := jsonOf("secret_id_accessor", id.text("secret_id_accessor"))
	d.set(t, "auth/scoped/role/b", `{}`)
	d.want(t, "PUT auth/scoped/role/b/secret-id-accessor/lookup", accessor, 404, "")
	d.want(t, "PUT auth/scoped/role/b/secret-id-accessor/destroy", accessor, 400, "failed to find accessor")
	d.want(t, "PUT "+role+"/secret-id-accessor/lookup", accessor, 200, "")
}
