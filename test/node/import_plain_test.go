//go:build full

package node

import (
	"fmt"
	"strings"
	"testing"

	"supercluster/test/testutil/testcli"
)

// importsPlain runs an import without --logins-to, whose output must have a text.
func (m *vaultMove) importsPlain(t *testing.T, flags string, code int, text string) {
	t.Helper()
	var out lockedBuffer
	args := fmt.Sprintf("import vault -n %s --timeout 1m --vault-token-file - --server %s --vault-addr %s %s",
		m.namespace, m.addresses["grpc"], m.front, flags)
	got := testcli.Run(t.Context(), strings.Fields(args), strings.NewReader(m.source.token), &out, &out)
	if got != code || !strings.Contains(out.String(), text) {
		t.Fatalf("%s: exit code %d, want %d and %q: %s", flags, got, code, text, out.String())
	}
}

func (m *vaultMove) testPlainImport(t *testing.T) {
	s := m.source
	put := func(name string) { s.ok(t, "PUT secret/data/"+name, `{"data":{"v":"CANARY"}}`) }
	rules := vaultRule("secret/*", "read") + vaultRule("secret/data/old/*", "deny")
	s.set(t, "sys/auth/apps", `{"type":"approle"}`)
	s.policy(t, "shop", rules)
	s.policy(t, "no-hr", vaultRule("secret/data/hr/*", "deny"))
	login := m.appRole(t, "shop", "token_policies", "shop")
	m.imports(t, "", 0, nil)
	held := m.issued(t, "auth/apps/login", login, m.in)

	s.policy(t, "shop", rules+vaultRule("other/*", "read"))
	put("open")
	m.importsPlain(t, "", 0, "1 copied")
	s.policy(t, "shop", rules)
	put("old/a")
	m.importsPlain(t, "", 0, "1 copied")

	s.policy(t, "shop", rules+vaultRule("secret/data/prod/*", "deny"))
	put("prod/a")
	m.importsPlain(t, "", 5, "add --logins-to")
	s.policy(t, "shop", vaultRule("secret/data/open", "read"))
	m.importsPlain(t, "", 5, "sys/policies/acl/shop")
	held.reads(t, "prod/a", 404)

	s.policy(t, "shop", rules)
	put("hr/a")
	m.appRole(t, "shop", "token_policies", "shop,no-hr")
	m.importsPlain(t, "", 5, "auth/apps/role/shop")
	m.appRole(t, "shop", "token_policies", "shop")
	s.ok(t, "PUT identity/group", jsonOf("name", "guests", "policies", "no-hr"))
	m.importsPlain(t, "", 5, "sys/policies/acl/no-hr")
	held.reads(t, "hr/a", 404)
	held.reads(t, "prod/a", 200)
}

// testInsideBuiltIn imports a mount below secret/, and secret/ while it is disabled here.
func (m *vaultMove) testInsideBuiltIn(t *testing.T) {
	s := m.source
	s.ok(t, "PUT secret/data/z", `{"data":{"v":"CANARY"}}`)
	m.want(t, "DELETE sys/mounts/secret", "", 204, "", m.in)
	m.importsPlain(t, "", 0, "secret/ is disabled here")
	m.imports(t, "", 5, map[string]string{"sys/mounts/": "failed...vault secrets enable -path=secret"})

	s.want(t, "DELETE sys/mounts/secret", "", 204, "")
	s.set(t, "sys/mounts/secret/team", `{"type":"kv"}`)
	s.set(t, "secret/team/db", `{"v":"CANARY"}`)
	m.importsPlain(t, "--dry-run", 0, "would serve secret/team/")
	m.imports(t, "", 0, map[string]string{"secret/team/db": "copied"})
	m.want(t, "GET secret/team/db", "", 200, "CANARY", m.in)
	m.importsPlain(t, "", 0, "1 unchanged")
	m.want(t, "GET secret/data/z", "", 400, "no secrets engine", m.in)
	m.want(t, "POST sys/mounts/secret", `{"type":"kv-v2"}`, 400, "already in use at secret/team/", m.in)

	m.cli(t, "", "secret put _vault-mounts/secret/team/db --description x -n "+m.namespace)
	m.want(t, "GET secret/team/db", "", 200, "CANARY", m.in)

	m.namespace = "nested-enabled"
	m.cli(t, "", "namespace create "+m.namespace)
	m.importsPlain(t, "--dry-run", 0, "only below secret/secret/team/")
	m.importsPlain(t, "", 0, "only below secret/secret/team/")
}

func (c consulImport) testKeysOnly(t *testing.T) {
	c.old = startImportedConsul(t)
	id := c.policy(t, "app", "", `key_prefix "app/" { policy = "read" }`)
	app := c.token(t, "app", `"Policies": [{"Name": "app"}]`)
	c.gains(t, "", 0)
	rules := `key_prefix "app/" { policy = "read" } key_prefix "app/prod/" { policy = "deny" }`
	c.old.put(t, "acl/policy/"+id, fmt.Sprintf(`{"Name": "app", "Rules": %q}`, rules))
	flags := "--only kv --consul-addr " + c.old.url
	c.old.put(t, "kv/app/open", "CANARY")
	c.imports(t, flags, 0)
	c.old.put(t, "kv/app/prod/a", "CANARY")
	c.imports(t, flags, 5, "key app/prod/a: failed: the acl-token")
	app.gets(t, 404, "GET", "kv/app/prod/a")
	c.gains(t, "", 0)
	c.imports(t, flags, 0)
	app.gets(t, 403, "GET", "kv/app/prod/a")
}
