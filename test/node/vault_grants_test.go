package node

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testoidc"
)

// usualAdminPolicy has the rules that Vault's tutorial on policies gives an administrator.
var usualAdminPolicy = func() string {
	manage := []string{"create", "read", "update", "delete", "list", "sudo"}
	return vaultRule("sys/health", "read", "sudo") + vaultRule("sys/policies/acl", "list") + vaultRule("sys/policies/acl/*", manage...) +
		vaultRule("auth/*", manage...) + vaultRule("sys/auth/*", "create", "update", "delete", "sudo") + vaultRule("sys/auth", "read") +
		vaultRule("secret/*", manage...) + vaultRule("sys/mounts/*", manage...) + vaultRule("sys/mounts", "read")
}()

// doOrdinaryTasks does what an administrator of Vault does every day. All of it goes beyond the caller's own capabilities.
func (e vaultEndpoint) doOrdinaryTasks(t *testing.T) {
	encrypts := func(token vaultToken, status int) {
		t.Helper()
		token.want(t, "PUT task-keys/encrypt/a", `{"plaintext":"YQ=="}`, status, "")
	}
	e.set(t, "sys/mounts/task-keys", `{"type":"transit"}`)
	e.set(t, "sys/mounts/task-kv", `{"type":"kv"}`)
	e.set(t, "sys/mounts/task-kv/tune", `{"description":"tasks"}`)
	e.policy(t, "task-app", vaultRule("task-keys/encrypt/+", "create", "update"))
	e.policy(t, "task-team", vaultRule("task-kv/*", "create", "read")+vaultRule("secret/data/*", "patch"))
	e.policy(t, "task-ops", vaultRule("sys/leases/*", "update", "sudo")+vaultRule("task-kv/*", "deny"))
	child := e.withPolicies(t, "task-app,task-team")
	encrypts(child, 200)
	child.set(t, "task-kv/a", `{"a":"b"}`)
	encrypts(e.issued(t, "auth/token/create-orphan", `{"policies":["task-app"],"period":"1h"}`), 200)
	e.set(t, "sys/auth/task-apps", `{"type":"approle"}`)
	app := e.issued(t, "auth/task-apps/login", e.appRole(t, "auth/task-apps/role/a", `{"token_policies":"task-app,task-later"}`, ""))
	encrypts(app, 200)
	e.policy(t, "task-later", vaultRule("task-kv/a", "read"))
	app.want(t, "GET task-kv/a", "", 200, `"a":"b"`)
	issuer := e.enableJWT(t, "task-ci", []any{"token_policies", "task-app"})
	e.set(t, "auth/task-ci/config", jsonOf("jwt_validation_pubkeys", issuer.PEM(), "default_role", "ci"))
	encrypts(e.issued(t, "auth/task-ci/login", jsonOf("jwt", issuer.Sign(nil))), 200)
	e.withPolicies(t, "task-ops").set(t, "sys/leases/revoke-prefix/auth/task-apps", "")
	encrypts(app, 403)
	e.want(t, "DELETE sys/policies/acl/task-ops", "", 204, "")
	e.policy(t, "task-app", vaultRule("task-keys/decrypt/+", "update"))
	encrypts(child, 403)
	for _, path := range []string{"sys/auth/task-ci", "sys/mounts/task-keys"} {
		e.want(t, "DELETE "+path, "", 204, "")
	}
	if code, _ := e.send(t, "PUT auth/token/create", `{"policies":["root"]}`); code != 400 && code != 403 {
		t.Errorf("the creation of a root token has the status %d", code)
	}
}

// refuses runs a command that must fail with a text.
func (d *vaultDev) refuses(t *testing.T, in, command, want string) {
	t.Helper()
	var out lockedBuffer
	args := append(strings.Fields(command), "--server", d.addresses["grpc"])
	if code := testcli.Run(t.Context(), args, strings.NewReader(in), &out, &out); code == 0 || !strings.Contains(out.String(), want) {
		t.Errorf("%s: got %d %s, want %s", command, code, out.String(), want)
	}
}

func (d *vaultDev) testUnrestrictedGrants(t *testing.T) {
	owner := d.adminOf(t, "grants")
	d.cli(t, "", "namespace create other -t grants --description kept")
	owner.policy(t, "admin", usualAdminPolicy)
	owner.policy(t, "keys", vaultRule("keys/*", "update"))
	admin := owner.withPolicies(t, "admin")
	everything := jsonOf("policy", vaultRule("*", "create", "read", "update", "patch", "delete", "list", "sudo"))
	admin.set(t, "sys/auth/app", `{"type":"approle"}`)
	for path, body := range map[string]string{
		"sys/policies/acl/all": everything, "auth/token/create": `{"policies":["keys"]}`, "auth/app/role/a": `{"token_policies":"later"}`,
	} {
		var reply struct{ Errors []string }
		importOK(0, json.Unmarshal([]byte(admin.want(t, "PUT "+path, body, 403, "")), &reply))
		if got := fmt.Sprint(reply.Errors); !strings.Contains(got, "unrestricted_vault_grants: `supercluster namespace set default -t grants") {
			t.Errorf("%s: the errors are %s", path, got)
		}
	}
	owner.want(t, "PUT secret/data/imported/apps/db", `{"data":{"a":"b"}}`, 200, "")
	owner.want(t, "PUT secret/data/apps/db", `{"data":{"a":"b"}}`, 200, "")
	owner.set(t, "sys/mounts/apps", `{"type":"kv","options":{"folder":"imported/apps/"}}`)
	owner.want(t, "PUT secret/data/imported/apps/other", `{"data":{"a":"b"}}`, 200, "")
	admin.want(t, "DELETE sys/mounts/apps", "", 400, "unrestricted_vault_grants")
	admin.want(t, "DELETE sys/mounts/apps?others=destroy", "", 403, "unrestricted_vault_grants")

	d.cli(t, "", "namespace set default --unrestricted-vault-grants -t grants --token "+owner.token)
	log := d.cli(t, "", "audit list -o json -t grants --token "+owner.token)
	if !strings.Contains(log, "set unrestricted_vault_grants to true") {
		t.Error("the audit log lacks the change")
	}
	if list := d.cli(t, "", "namespace ls -t grants"); strings.Count(list, "unrestricted") != 1 {
		t.Errorf("the list is %s", list)
	}
	admin.doOrdinaryTasks(t)
	admin.want(t, "DELETE sys/mounts/apps?others=keep", "", 403, "")
	admin.want(t, "DELETE sys/mounts/apps", "", 204, "")
	for path, status := range map[string]int{"imported/apps/db": 404, "imported/apps/other": 200, "apps/db": 200} {
		owner.want(t, "GET secret/data/"+path, "", status, "")
	}

	// Even a token with every capability stays within the Vault paths of its namespace.
	admin.set(t, "sys/policies/acl/all", everything)
	all := admin.withPolicies(t, "all")
	all.want(t, "GET task-kv/a", "", 200, "")
	for _, in := range []string{"grants/other", "default/default"} {
		all.reads(t, "shop/db", 403, "X-Vault-Namespace: "+in)
		all.want(t, "PUT sys/policies/acl/all", everything, 403, "", "X-Vault-Namespace: "+in)
		all.want(t, "PUT auth/token/create", "", 403, "", "X-Vault-Namespace: "+in)
	}
	all.want(t, "PUT sys/mounts/native", `{"type":"kv","options":{"folder":"/"}}`, 403, "")
	d.refuses(t, "", "namespace set other --unrestricted-vault-grants -t grants --token "+all.Token, "only for the Vault API")
	owner.policy(t, "admin", usualAdminPolicy, "X-Vault-Namespace: other")
	owner.issued(t, "auth/token/create", `{"policies":["admin"]}`, "X-Vault-Namespace: other").
		want(t, "PUT sys/policies/acl/all", everything, 403, "would grant")

	// A child exceeds its parent only while the setting and the parent's permission last.
	owner.policy(t, "admin", vaultRule("secret/*", "read"))
	all.want(t, "GET task-kv/a", "", 403, "parent token")
	owner.policy(t, "admin", usualAdminPolicy)
	all.want(t, "GET task-kv/a", "", 200, "")
	d.cli(t, "kind: namespace\nname: default\n", "apply -f - -t grants --token "+owner.token)
	all.want(t, "GET task-kv/a", "", 403, "parent token")
	admin.want(t, "PUT sys/policies/acl/more", everything, 403, "would grant")
	d.cli(t, "kind: namespace\nname: other\nunrestricted_vault_grants: true\n", "apply -f - -t grants")
	got := d.cli(t, "", "get namespace other -t grants -o yaml")
	if !strings.Contains(got, "kept") || !strings.Contains(got, "unrestricted_vault_grants: true") {
		t.Errorf("the namespace is %s", got)
	}
}

// The permission to write a namespace does not include the setting.
func (d *vaultDev) testGrantsSetting(t *testing.T) {
	const denied, on = "only an administrator of tenant", "kind: namespace\nname: %s\nunrestricted_vault_grants: %t\ndescription: %s\n"
	d.cli(t, "", "tenant create setting")
	d.cli(t, "", "namespace create open -t setting --unrestricted-vault-grants")
	d.cli(t, "kind: binding\nname: local\nroles: [admin]\nnamespaces: [default, open, new]\nsubjects: [{token: local}]\n",
		"apply -f - -t setting")
	as := " -t setting --token " + d.cli(t, "", "token create local -t setting")
	d.refuses(t, "", "namespace set default --unrestricted-vault-grants"+as, denied)
	d.refuses(t, "", "namespace set open --unrestricted-vault-grants=false"+as, denied)
	d.refuses(t, "", "namespace create new --unrestricted-vault-grants"+as, denied)
	d.refuses(t, fmt.Sprintf(on, "default", true, "a"), "apply -f -"+as, denied)
	d.cli(t, fmt.Sprintf(on, "open", true, "b"), "apply -f -"+as)
	d.cli(t, "", "namespace set default --description c"+as)
	if list := d.cli(t, "", "namespace ls -t setting"); strings.Count(list, "unrestricted") != 1 {
		t.Errorf("the list is %s", list)
	}

	// As in Vault, a token with other policies requires sudo.
	d.cli(t, "kind: role\nname: creator\nrules: [{verbs: [use], kinds: [vault-path], names: ['update:auth/token/*']}]\n---\n"+
		"kind: binding\nname: creator\nroles: [creator]\nsubjects: [{token: creator}]\n", "apply -f - -t setting")
	creator := d.as(d.cli(t, "", "token create creator -t setting"))
	d.policy(t, "all", vaultRule("secret/*", "read"), "X-Vault-Namespace: setting/open")
	for _, body := range []string{`{"policies":["all"]}`, ""} {
		creator.want(t, "PUT auth/token/create-orphan", body, 403, "would grant", "X-Vault-Namespace: open")
	}
}

func (d *vaultDev) testWildcardGrants(t *testing.T) {
	owner := d.adminOf(t, "wildcards")
	owner.set(t, "sys/mounts/team", `{"type":"kv-v2"}`)
	owner.policy(t, "author", vaultRule("sys/policies/acl/app-*", "update", "delete")+vaultRule("+/data/+/db", "read")+
		vaultRule("+/data/prod/db", "deny"))
	author := owner.withPolicies(t, "author")
	author.want(t, "GET sys/internal/ui/mounts/team/a/db", "", 200, `"path":"team/"`)
	author.want(t, "GET team/data/a/db", "", 404, "")
	author.want(t, "GET team/data/a/b/db", "", 403, "")
	author.want(t, "PUT sys/capabilities-self", `{"path":"team/data/a/db"}`, 200, `"capabilities":["read"]`)
	author.policy(t, "app-a", vaultRule("team/data/dev/db", "read"))
	author.policy(t, "app-b", vaultRule("team/data/+/db", "read")+vaultRule("team/data/prod/*", "deny"))
	for _, path := range []string{"team/data/+/db", "team/data/dev/+", "team/data/dev/db*"} {
		author.want(t, "PUT sys/policies/acl/app-c", jsonOf("policy", vaultRule(path, "read")), 403, "would grant")
	}
	owner.policy(t, "wide", vaultRule("team/*", "read"))
	author.policy(t, "app-hides", vaultRule("team/data/+/key", "deny"))
	author.want(t, "DELETE sys/policies/acl/app-hides", "", 403, "hides those of other policies")
}

// hvac's create_role requires allowed_redirect_uris for every role.
func (d *vaultDev) testBrowserSettings(t *testing.T) {
	issuer := d.enableJWT(t, "hvac", []any{
		"name", "ci", "allowed_redirect_uris",
		[]string{"https://localhost/callback"},
		"oidc_scopes", "email", "max_age", "1m", "verbose_oidc_logging", true,
	})
	d.want(t, "GET auth/hvac/role/ci", "", 200, `"allowed_redirect_uris":["https://localhost/callback"]`)
	d.issued(t, "auth/hvac/login", jsonOf("jwt", issuer.Sign(testoidc.Claims{}))).reads(t, "shop/db", 200)
}
