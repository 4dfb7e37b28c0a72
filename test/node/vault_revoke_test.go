package node

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// leasesIn returns the IDs of the leases in a folder.
func (e vaultEndpoint) leasesIn(t *testing.T, folder string) (ids []string) {
	t.Helper()
	if code, _ := e.send(t, "LIST sys/leases/lookup/"+folder, ""); code == 404 {
		return nil
	}
	keys, _ := e.ok(t, "LIST sys/leases/lookup/"+folder, "").Data["keys"].([]any)
	for _, key := range keys {
		ids = append(ids, fmt.Sprint(folder, "/", key))
	}
	return ids
}

// Each request that revokes or deletes something ends it, and spares its neighbor.
func (d *vaultDev) testRevocations(t *testing.T) {
	admin := d.adminOf(t, "revocations")
	admin.set(t, "sys/auth/app-b", `{"type":"approle"}`)
	const role, settings = "auth/app/role/a", `{"token_policies":"app"}`
	neighbor := admin.issued(t, "auth/app-b/login", admin.appRole(t, "auth/app-b/role/a", `{}`, ""))
	for _, tt := range []struct{ request, body, ends string }{
		{"PUT auth/token/revoke-self", "", "token"},
		{"PUT auth/token/revoke", `{"token":"TOKEN"}`, "token"},
		{"PUT auth/token/revoke", `{"token":"TOKEN\n"}`, "token"},
		{"PUT auth/token/revoke-accessor", `{"accessor":"ACCESSOR"}`, "token"},
		{"PUT sys/leases/revoke", `{"lease_id":"LEASE"}`, "token"},
		{"PUT sys/leases/revoke/LEASE", `{"sync":false}`, "token"},
		{"PUT sys/revoke/LEASE", "", "token"},
		{"PUT sys/leases/revoke-prefix/LEASE", "", "token"},
		{"PUT sys/leases/revoke-prefix/auth/app/", "", "token"},
		{"PUT sys/revoke-prefix/auth/app/login", `{"sync":false}`, "token"},
		{"PUT sys/leases/revoke-force/auth/app", "", "token"},
		{"PUT sys/revoke-force/auth/app", "", "token"},
		{"PUT sys/leases/revoke-prefix/auth/token/create", "", "child"},
		{"DELETE sys/auth/app", "", "token login"},
		{"DELETE auth/app/role/A", "", "login"},
		{"PUT " + role + "/role-id", `{"role_id":"other"}`, "login"},
		{"PUT " + role + "/secret-id/destroy", `{"secret_id":"SECRET"}`, "login"},
		{"DELETE " + role + "/secret-id/destroy", `{"secret_id":"SECRET\n"}`, "login"},
		{"PUT " + role + "/secret-id-accessor/destroy", `{"secret_id_accessor":"HANDLE"}`, "login"},
		{"DELETE " + role + "/secret-id-accessor/destroy", `{"secret_id_accessor":"HANDLE"}`, "login"},
		{"DELETE sys/policies/acl/App", "", "token"},
		{"DELETE sys/policy/app", "", "token"},
	} {
		admin.want(t, "DELETE sys/auth/app", "", 204, "")
		admin.set(t, "sys/auth/app", `{"type":"approle"}`)
		admin.policy(t, "app", vaultRule("secret/data/+", "read")+vaultRule("auth/token/create", "update"))
		admin.set(t, role, settings)
		id := admin.ok(t, "PUT "+role+"/secret-id", "")
		login := jsonOf("role_id", admin.ok(t, "GET "+role+"/role-id", "").text("role_id"), "secret_id", id.text("secret_id"))
		token := admin.issued(t, "auth/app/login", login)
		child, by := token.issued(t, "auth/token/create", ""), admin
		if strings.HasSuffix(tt.request, "-self") {
			by = token.vaultEndpoint
		}
		fill := strings.NewReplacer("TOKEN", token.Token, "ACCESSOR", token.Accessor, "LEASE", admin.leasesIn(t, "auth/app/login")[0],
			"SECRET", id.text("secret_id"), "HANDLE", id.text("secret_id_accessor"))
		by.want(t, fill.Replace(tt.request), fill.Replace(tt.body), 204, "")
		loginCode, _ := admin.send(t, "PUT auth/app/login", login)
		tokenCode, _ := token.send(t, "GET secret/data/absent", "")
		childCode, _ := child.send(t, "GET secret/data/absent", "")
		if (loginCode != 200) != strings.Contains(tt.ends, "login") || (tokenCode == 403) != strings.Contains(tt.ends, "token") ||
			(childCode == 403) != (tt.ends != "login") {
			t.Errorf("after %s %s, the login gets %d, the token %d, and its child %d", tt.request, tt.body, loginCode, tokenCode, childCode)
		}
		neighbor.want(t, "GET auth/token/lookup-self", "", 200, "")
	}
	issuer := admin.enableJWT(t, "jwt", nil)
	admin.want(t, "DELETE auth/jwt/role/ci", "", 204, "")
	admin.want(t, "PUT auth/jwt/login", jsonOf("jwt", issuer.Sign(nil)), 400, "could not be found")
}

// A request that leaves a credential valid does not report success.
func (d *vaultDev) testFailedRevocations(t *testing.T) {
	admin := d.adminOf(t, "failures")
	d.cli(t, "", "namespace create other -t failures")
	admin.set(t, "sys/auth/app", `{"type":"approle"}`)
	login := admin.appRole(t, "auth/app/role/a", `{}`, "")
	token, elsewhere := admin.issued(t, "auth/app/login", login), admin.issued(t, "auth/token/create", "", "X-Vault-Namespace: other")
	native := admin.ok(t, "GET auth/token/lookup-self", "").text("accessor")
	for _, tt := range []struct {
		request, body string
		status        int
		want          string
	}{
		{"PUT auth/app/role/a/secret-id-accessor/destroy", `{"secret_id_accessor":"mistyped"}`, 400, "failed to find accessor"},
		{"PUT auth/app/role/b/secret-id/destroy", `{"secret_id":"a"}`, 404, "does not exist"},
		{"PUT auth/token/revoke", jsonOf("token", elsewhere.Token), 400, "another namespace"},
		{"PUT auth/token/revoke-accessor", jsonOf("accessor", elsewhere.Accessor), 400, "another namespace"},
		{"PUT auth/token/revoke-accessor", jsonOf("accessor", native), 400, "token revoke"},
		{"PUT auth/token/revoke-accessor", jsonOf("accessor", d.withPolicies(t, "shop").Accessor), 200, "No token found"},
		{"PUT auth/token/revoke-orphan", jsonOf("token", elsewhere.Token), 400, "another namespace"},
		{"PUT sys/leases/revoke", jsonOf("lease_id", "auth/app/login/"), 400, "end with a slash"},
		{"PUT sys/leases/revoke", jsonOf("lease_id", "auth/app/login"), 400, "is a prefix"},
		{"PUT auth/token/tidy", "", 202, "nothing to tidy"},
		{"PUT auth/app/tidy/secret-id", "", 202, "nothing to tidy"},
		{"PUT sys/leases/tidy", "", 202, "nothing to tidy"},
		{"PUT auth/token/revoke/" + token.Accessor, "", 400, "not supported"},
		{"PUT sys/leases/revoke/auth/app/", "", 400, "end with a slash"},
		{"PUT sys/revoke/auth/app/login/", "", 400, "end with a slash"},
		{"PUT sys/leases/revoke/database/creds/", "", 400, "end with a slash"},
		{"PUT sys/leases/revoke/", "", 400, ""},
		{"PUT sys/leases/revoke-force/", "", 400, "no prefix"},
		{"PUT auth/token/revoke", "", 400, ""},
		{"PUT auth/token/revoke-accessor", "", 400, ""},
		{"PUT sys/leases/revoke-prefix", "", 400, "no prefix"},
		{"DELETE auth/app/role/a/role-id", "", 405, ""},
		{"DELETE sys/mounts/auth/app", "", 405, ""},
		{"DELETE sys/policies/acl/default", "", 400, "cannot delete"},
		{"DELETE sys/auth/token", "", 400, "cannot be disabled"},
	} {
		admin.want(t, tt.request, tt.body, tt.status, tt.want)
	}
	admin.want(t, "PUT sys/leases/revoke-prefix/auth", "", 404, "does not exist", "X-Vault-Namespace: mistyped")
	token.want(t, "PUT sys/leases/revoke-prefix/auth", "", 403, "")
	token.want(t, "LIST sys/leases/lookup/auth", "", 403, "")
}

func (d *vaultDev) testTokenLeases(t *testing.T) {
	admin := d.adminOf(t, "leases")
	admin.set(t, "sys/auth/app", `{"type":"approle"}`)
	login := admin.appRole(t, "auth/app/role/a", `{"token_ttl":"10m"}`, "")
	token := admin.issued(t, "auth/app/login", login)
	for folder, keys := range map[string]string{"": `["auth/"]`, "auth": `["app/"]`, "auth/app/": `["login/"]`} {
		admin.want(t, "LIST sys/leases/lookup/"+folder, "", 200, keys)
	}
	lease := jsonOf("lease_id", admin.leasesIn(t, "auth/app/login")[0])
	token.want(t, "PUT sys/leases/lookup", lease, 200, `"last_renewal":null,"renewable":true`)
	token.want(t, "PUT sys/leases/renew", lease, 400, "tokens cannot be renewed through this endpoint")
	token.issued(t, "auth/token/renew-self", "")
	token.want(t, "PUT sys/leases/lookup", lease, 200, `"last_renewal":"2`)
	admin.want(t, "PUT sys/leases/lookup", jsonOf("lease_id", "auth/app/login/"+token.Accessor+strings.Repeat("0", 24)), 400, "invalid lease")
	admin.set(t, "sys/leases/revoke-prefix/auth/ap", "")
	token.want(t, "GET auth/token/lookup-self", "", 200, "")

	// These do not fit into one transaction.
	var logins sync.WaitGroup
	for range 26 {
		logins.Go(func() {
			for range 20 {
				admin.want(t, "PUT auth/app/login", login, 200, "")
			}
		})
	}
	logins.Wait()
	outside := d.withPolicies(t, "shop")
	admin.set(t, "sys/leases/revoke-prefix/auth", "", "X-Request-Id: revoke-all")
	if reason := fmt.Sprint(d.audited(t, "revoke-all")[0]["reason"]); !strings.Contains(reason, "revoked 521 tokens") {
		t.Errorf("the audit log says %.300s", reason)
	}
	named := map[string]bool{}
	for _, note := range regexp.MustCompile(`revoked the token \w+`).FindAllString(fmt.Sprint(d.audited(t, "revoke-all")), -1) {
		named[note] = true
	}
	if len(named) != 521 || !named["revoked the token "+token.Accessor] {
		t.Errorf("the audit log names %d tokens", len(named))
	}
	token.hasEnded(t)
	admin.want(t, "LIST auth/token/accessors", "", 404, "")
	admin.want(t, "PUT sys/leases/renew", lease, 400, "lease not found")
	admin.issued(t, "auth/app/login", login)
	outside.reads(t, "shop/db", 200)
}

// A child outlives the current lifetime of its parent, as long as the parent is renewed.
func (d *vaultDev) testRenewedParent(t *testing.T) {
	d.policy(t, "creator", vaultRule("auth/token/create", "update"))
	for body, want := range map[string]int{
		`"period":"1m"`: 3600, `"ttl":"1m"`: 3600, `"ttl":"1m","explicit_max_ttl":"10m"`: 600, `"ttl":"5m","renewable":false`: 300,
	} {
		parent := d.issued(t, "auth/token/create", `{"policies":["creator"],`+body+`}`)
		child := parent.issued(t, "auth/token/create", `{"ttl":"1h"}`)
		renewed := child.issued(t, "auth/token/renew-self", `{"increment":"1h"}`)
		if max(child.TTL, renewed.TTL) > want || min(child.TTL, renewed.TTL) < want-50 {
			t.Errorf("with %s, the child lives for %d s, and then for %d s", body, child.TTL, renewed.TTL)
		}
		if text := child.want(t, "PUT auth/token/create", `{"ttl":"1h"}`, 200, ""); strings.Contains(text, "is capped") != (want < 3600) {
			t.Errorf("with %s, the warnings of a grandchild are wrong", body)
		}
	}
	parent := d.issued(t, "auth/token/create", `{"policies":["creator"],"ttl":"1m"}`)
	child := parent.issued(t, "auth/token/create", `{"ttl":"1h"}`)
	parent.issued(t, "auth/token/renew-self", `{"increment":1}`)
	wait.For(t, 30*time.Second, "the end of the child", func() bool {
		code, _ := child.send(t, "GET auth/token/lookup-self", "")
		return code == 403
	})
	d.set(t, "auth/token/revoke", jsonOf("token", child.Token))
}

// `vault kv get` looks up the mount first.
func (d *vaultDev) testUncountedUses(t *testing.T) {
	token := d.issued(t, "auth/token/create", `{"policies":["shop"],"num_uses":1}`)
	token.want(t, "GET sys/internal/ui/mounts/secret/shop/db", "", 200, `"version":"2"`)
	token.want(t, "GET sys/internal/ui/mounts", "", 200, "")
	token.reads(t, "shop/db", 200)
	token.want(t, "GET sys/internal/ui/mounts/secret/shop/db", "", 403, "")
	unused := d.issued(t, "auth/token/create", `{"policies":["shop"],"num_uses":1}`)
	keys, _ := d.ok(t, "LIST auth/token/accessors", "").Data["keys"].([]any)
	if slices.Contains(keys, any(token.Accessor)) || !slices.Contains(keys, any(unused.Accessor)) {
		t.Error("the list must have only the token with a use left")
	}
	d.set(t, "auth/token/revoke", jsonOf("token", token.Token))
}
