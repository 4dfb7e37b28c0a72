//go:build full

package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// testBlockedMount checks that no secret of a mount is ever in secret/.
func (m *vaultMove) testBlockedMount(t *testing.T) {
	s := m.source
	for _, path := range []string{"hr", "pay", "own"} {
		s.set(t, "sys/mounts/"+path, `{"type":"kv"}`)
		s.set(t, path+"/a", `{"v":"CANARY"}`)
	}
	s.set(t, "hr/b", `{"v":"CANARY"}`)
	proxy := httputil.NewSingleHostReverseProxy(importOK(url.Parse(s.url)))
	proxy.Transport = s.client.Transport
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/hr/b" {
			if code, _ := m.send(t, "GET secret/data/hr/a", "", m.in); code != http.StatusNotFound {
				t.Errorf("during the import, secret/hr/a has the status %d", code)
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	defer front.Close()
	m.cli(t, s.token, fmt.Sprintf("import vault hr -n %s --concurrency 1 --vault-token-file - --vault-addr %s", m.namespace, front.URL))
	m.want(t, "GET hr/a", "", 200, "CANARY", m.in)

	m.want(t, "POST sys/mounts/pay/transit", `{"type":"transit"}`, 204, "", m.in)
	m.cli(t, "", "secret put own/a v=native -n "+m.namespace)
	m.want(t, "POST sys/mounts/own", `{"type":"kv"}`, 204, "", m.in)
	s.set(t, "sys/auth/apps", `{"type":"approle"}`)
	s.policy(t, "shop", vaultRule("secret/*", "read"))
	m.appRole(t, "shop", "token_policies", "shop")
	m.imports(t, "--overwrite", 2, map[string]string{"pay/a": "failed...cannot enable the mount", "auth/apps/role/shop": "copied"})
	m.want(t, "GET secret/data/pay/a", "", 404, "", m.in)
	m.want(t, "GET secret/data/own/a", "", 200, "native", m.in)
	m.want(t, "GET own/a", "", 200, "CANARY", m.in)
}

func (m *vaultMove) testUpgradedMount(t *testing.T) {
	s := m.source
	s.set(t, "sys/mounts/up", `{"type":"kv"}`)
	s.set(t, "up/admin/root", `{"v":"CANARY"}`)
	s.policy(t, "all", vaultRule("up/*", "read"))
	s.policy(t, "no-admin", vaultRule("up/admin/*", "deny"))
	m.imports(t, "", 0, nil)
	held := m.issued(t, "auth/token/create", `{"policies":["all","no-admin"]}`, m.in)

	s.send(t, "POST sys/mounts/up/tune", `{"options":{"version":"2"}}`)
	wait.For(t, time.Minute, "the upgrade of the mount", func() bool {
		code, _ := s.send(t, "GET up/data/admin/root", "")
		return code == http.StatusOK
	})
	s.policy(t, "no-admin", vaultRule("up/data/admin/*", "deny"))
	m.imports(t, "--overwrite", 5, map[string]string{"sys/policies/acl/no-admin": "failed...could gain"})
	held.want(t, "GET up/admin/root", "", 403, "")
}

// testLiveTokens changes what the tokens of a role reach, while a group restricts them in Vault.
func (m *vaultMove) testLiveTokens(t *testing.T) {
	s := m.source
	s.ok(t, "PUT secret/data/prod/db", `{"data":{"v":"CANARY"}}`)
	s.set(t, "sys/auth/apps", `{"type":"approle"}`)
	s.policy(t, "shop", vaultRule("secret/data/dev/*", "read"))
	s.policy(t, "no-prod", vaultRule("secret/data/prod/*", "deny"))
	login := m.appRole(t, "shop", "token_policies", "shop")
	entity := s.issued(t, "auth/apps/login", login).ok(t, "GET auth/token/lookup-self", "").text("entity_id")
	s.ok(t, "PUT identity/group", jsonOf("name", "guests", "policies", "no-prod", "member_entity_ids", entity))
	m.imports(t, "", 0, nil)
	held := m.issued(t, "auth/apps/login", login, m.in)

	s.policy(t, "shop", vaultRule("secret/*", "read"))
	m.imports(t, "--overwrite", 2, map[string]string{"sys/policies/acl/shop": "failed...the tokens of auth/apps/role/shop would gain"})
	held.reads(t, "prod/db", 403)

	s.policy(t, "shop", vaultRule("secret/data/dev/*", "read"))
	s.policy(t, "no-prod", vaultRule("secret/data/dev/new", "deny"))
	for _, name := range []string{"dev/new", "dev/open"} {
		s.ok(t, "PUT secret/data/"+name, `{"data":{"v":"CANARY"}}`)
	}
	m.imports(t, "--overwrite", 5, map[string]string{"secret/dev/new": "failed...would gain", "secret/dev/open": "copied"})
	held.reads(t, "dev/new", 404)
	m.want(t, "PUT sys/leases/revoke-prefix/auth/apps/login", "", 204, "", m.in)
	m.imports(t, "", 5, map[string]string{"secret/dev/new": "copied"})
}

func (m *vaultMove) testMovedMethod(t *testing.T) {
	s := m.source
	s.set(t, "sys/auth/apps", `{"type":"approle"}`)
	s.set(t, "auth/apps/role/ci", `{"role_id":"CANARY-ci"}`)
	m.imports(t, "", 0, nil)
	m.want(t, "PUT auth/apps/role/ci/custom-secret-id", `{"secret_id":"CANARY-id"}`, 200, "", m.in)
	login := `{"role_id":"CANARY-ci","secret_id":"CANARY-id"}`
	held := m.issued(t, "auth/apps/login", login, m.in)
	m.want(t, "PUT sys/auth/other", `{"type":"approle","move_from":"apps"}`, 400, "move_from", m.in)

	s.ok(t, "PUT sys/remount", `{"from":"auth/apps","to":"auth/ci"}`)
	wait.For(t, time.Minute, "the move", func() bool {
		code, _ := s.send(t, "GET auth/ci/role/ci", "")
		return code == http.StatusOK
	})
	s.set(t, "sys/auth/apps", `{"type":"approle"}`)
	s.set(t, "auth/apps/role/ci", `{"role_id":"CANARY-new"}`)
	want := map[string]string{"auth/ci/role/ci": "unchanged", "auth/apps/role/ci": "copied"}
	m.imports(t, "--dry-run", 0, want)
	held.ok(t, "GET auth/token/lookup-self", "")
	m.imports(t, "", 0, want)
	m.issued(t, "auth/ci/login", login, m.in)
	held.want(t, "GET auth/token/lookup-self", "", 403, "")
	m.imports(t, "--verify", 0, nil)
}

func TestVaultMounts_BuiltInCanBeReplacedWhileEmpty(t *testing.T) {
	t.Parallel()
	d := startVaultDev(t)
	d.steps(t, []vaultStep{
		{"POST sys/mounts/secret", `{"type":"kv"}`, 400, "already in use"},
		{"DELETE sys/mounts/secret", "", 204, ""},
		{"DELETE sys/mounts/secret", "", 204, ""},
		{"GET sys/mounts/secret", "", 400, "No secret engine mount"},
		{"PUT secret/data/a", kvValue("x"), 400, "no secrets engine"},
		{"POST sys/mounts/secret", `{"type":"kv"}`, 204, ""},
		{"PUT secret/a", `{"v":"kept"}`, 204, ""},
		{"DELETE sys/mounts/secret?others=destroy", "", 400, "while it has secrets"},
		{"GET secret/a", "", 200, "kept"},
		{"DELETE secret/a", "", 204, ""},
		{"DELETE sys/mounts/secret", "", 204, ""},
	})
	d.cli(t, "", "secret put native v=later")
	d.withPaths(t, "manager", everythingOn("sys/mounts/")...).want(t, "POST sys/mounts/secret", `{"type":"kv-v2"}`, 403, "")
	d.steps(t, []vaultStep{{"POST sys/mounts/secret", `{"type":"kv-v2"}`, 204, ""}, {"GET secret/data/native", "", 200, "later"}})
}
