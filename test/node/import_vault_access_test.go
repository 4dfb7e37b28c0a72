//go:build full

package node

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"supercluster/migrate/vault"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testoidc"
	"supercluster/test/testutil/testvault"
	"supercluster/test/testutil/wait"
)

// vaultMove imports from its own Vault 1.21 into its own namespace.
type vaultMove struct {
	*vaultDev
	source vaultEndpoint
	// front is the address of the source for imports, which fails the test on a write.
	front, namespace, in string
}

func TestImportVault_Access(t *testing.T) {
	t.Parallel()
	d := startVaultDev(t)
	for name, test := range map[string]func(*vaultMove, *testing.T){
		"groups": (*vaultMove).testGroups, "changes": (*vaultMove).testChanges,
		"settings": (*vaultMove).testSettings, "transit": (*vaultMove).testTransit,
		"mfa": (*vaultMove).testMFA, "removed": (*vaultMove).testRemoved,
		"blocked": (*vaultMove).testBlockedMount, "upgraded": (*vaultMove).testUpgradedMount,
		"tokens": (*vaultMove).testLiveTokens, "moved": (*vaultMove).testMovedMethod,
		"plain": (*vaultMove).testPlainImport, "nested": (*vaultMove).testInsideBuiltIn,
	} {
		t.Run(name, func(t *testing.T) {
			var config []string
			if name == "settings" {
				config = []string{"-config=" + fileWith(t, `default_lease_ttl = "1h"`+"\n"+`max_lease_ttl = "24h"`)}
			}
			source := newVaultEndpoint(t, testvault.StartRecent(t, config...).URL, testvault.Token)
			proxy := httputil.NewSingleHostReverseProxy(importOK(url.Parse(source.url)))
			proxy.Transport = source.client.Transport
			front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodGet || strings.Contains(r.URL.Path, "/backup/") {
					t.Errorf("the import has sent %s %s", r.Method, r.URL.Path)
				}
				proxy.ServeHTTP(w, r)
			}))
			defer front.Close()
			d.cli(t, "", "namespace create "+name)
			test(&vaultMove{d, source, front.URL, name, "X-Vault-Namespace: " + name}, t)
		})
	}
}

// imports runs an import. want maps a source to the parts of "RESULT REASON", separated by "...".
func (m *vaultMove) imports(t *testing.T, flags string, code int, want map[string]string) map[string]vault.Item {
	t.Helper()
	var out, errs lockedBuffer
	args := fmt.Sprintf("import vault -n %s -o json --timeout 1m --vault-token-file - --server %s --vault-addr %s --logins-to %s %s",
		m.namespace, m.addresses["grpc"], m.front, m.url, flags)
	got := testcli.Run(t.Context(), strings.Fields(args), strings.NewReader(m.source.token), &out, &errs)
	var report vault.Report
	if err := json.Unmarshal([]byte(out.String()), &report); err != nil || got != code || strings.Contains(out.String(), "CANARY") {
		t.Fatalf("%s: exit code %d, want %d: %s%s", flags, got, code, out.String(), errs.String())
	}
	items := map[string]vault.Item{}
	for _, item := range report.Items {
		items[item.Source] = item
	}
	for source, parts := range want {
		text := items[source].Result + " " + items[source].Reason
		for part := range strings.SplitSeq(parts, "...") {
			if !strings.Contains(text, part) {
				t.Errorf("%s: %s is %q, want %q", flags, source, text, part)
			}
		}
	}
	return items
}

func (m *vaultMove) appRole(t *testing.T, name string, parameters ...any) string {
	m.source.set(t, "auth/apps/role/"+name, jsonOf(append([]any{
		"role_id", "CANARY-" + name, "bind_secret_id", false,
		"secret_id_bound_cidrs", "127.0.0.0/8",
	}, parameters...)...))
	return jsonOf("role_id", "CANARY-"+name)
}

func (m *vaultMove) testGroups(t *testing.T) {
	s := m.source
	s.ok(t, "PUT secret/data/prod/db", `{"data":{"v":"CANARY"}}`)
	s.policy(t, "shop", vaultRule("secret/*", "read"))
	s.policy(t, "no-prod", vaultRule("secret/data/prod/*", "deny"))
	own := "secret/data/{{identity.entity.aliases.ACCESSOR.name}}" // the name of an AppRole alias is the role ID
	s.policy(t, "admin", vaultRule("sys/policies/acl/*", "update"))
	s.set(t, "sys/auth/apps", `{"type":"approle"}`)
	s.policy(t, "writer", vaultRule(strings.Replace(own, "ACCESSOR", s.ok(t, "GET sys/auth/apps", "").text("accessor"), 1), "read", "update"))
	join := func(role, group, policy string) string {
		login := m.appRole(t, role, "token_policies", "shop")
		entity := s.issued(t, "auth/apps/login", login).ok(t, "GET auth/token/lookup-self", "").text("entity_id")
		s.ok(t, "PUT identity/group", jsonOf("name", group, "policies", policy, "member_entity_ids", entity))
		return login
	}
	outsider, insider := join("outsider", "contractors", "no-prod"), join("insider", "staff", "writer")
	s.issued(t, "auth/apps/login", outsider).reads(t, "prod/db", 403)

	issuer := testoidc.New("https://ci.example")
	s.set(t, "sys/auth/sso", `{"type":"oidc"}`)
	s.set(t, "auth/sso/config", jsonOf("jwt_validation_pubkeys", issuer.PEM()))
	jwtRole := []any{"role_type", "jwt", "user_claim", "sub", "bound_audiences", testoidc.Audience, "token_policies", "shop"}
	s.set(t, "auth/sso/role/ci", jsonOf(jwtRole...))
	s.set(t, "auth/sso/role/grouped", jsonOf(append(jwtRole, "groups_claim", "groups")...))
	s.set(t, "auth/sso/role/people", jsonOf("user_claim", "sub", "allowed_redirect_uris", "https://a.example"))
	guests := s.ok(t, "PUT identity/group", `{"name":"guests","type":"external","policies":"no-prod"}`).text("id")
	s.ok(t, "PUT identity/group-alias", jsonOf("name", "guests", "canonical_id", guests,
		"mount_accessor", s.ok(t, "GET sys/auth/sso", "").text("accessor")))

	want := map[string]string{
		"auth/apps/role/outsider": `failed...gains read on secret/data/prod/db (policy "no-prod" of group "contractors" denies`,
		"auth/apps/role/insider":  `copied...loses update on secret/data/ROLE_ID...group "staff"`,
		"auth/sso/role/grouped":   `failed...group "guests"`,
		"auth/sso/role/ci":        "copied", "auth/sso/role/people": "skipped", "sys/policies/acl/admin": "unrestricted_vault_grants",
	}
	m.imports(t, "--dry-run", 5, want)
	items := m.imports(t, "", 5, want)
	if a := items["auth/apps/role/outsider"].Access; !a.Disabled || a.Gains[0].Path != "secret/data/prod/db" ||
		items["sys/policies/acl/default"].Reason != "" {
		t.Errorf("got %+v and %+v", a, items["sys/policies/acl/default"])
	}
	m.want(t, "GET auth/apps/role/outsider", "", 404, "", m.in)
	m.issued(t, "auth/apps/login", insider, m.in).reads(t, "prod/db", 200)
	m.issued(t, "auth/sso/login", jsonOf("role", "ci", "jwt", datedIssuer{issuer}.Sign(nil)), m.in).reads(t, "prod/db", 200)

	// The role is disabled once its group denies something, and enabled again afterwards.
	s.want(t, "DELETE auth/apps/role/outsider", "", 204, "")
	s.want(t, "DELETE auth/sso/role/grouped", "", 204, "")
	m.cli(t, "", "namespace set groups --unrestricted-vault-grants")
	items = m.imports(t, "--verify", 0, map[string]string{"auth/apps/role/insider": "unchanged"})
	if reason := items["sys/policies/acl/admin"].Reason; reason != "" {
		t.Errorf("with the setting, the policy has the note %q", reason)
	}
	s.set(t, "identity/group/name/staff", `{"policies":"no-prod"}`)
	m.imports(t, "--verify", 5, map[string]string{"auth/apps/role/insider": "different...gains read"})
	m.issued(t, "auth/apps/login", insider, m.in)
	for range 2 {
		m.imports(t, "--overwrite", 5, map[string]string{"auth/apps/role/insider": "failed...nobody can log in"})
		m.want(t, "PUT auth/apps/login", insider, 400, "CIDR", m.in)
	}
	s.set(t, "sys/mounts/other", `{"type":"kv"}`)
	m.imports(t, "other", 5, map[string]string{"auth/apps/role/insider": "failed...gains read on secret/data/prod/db"})
	s.set(t, "identity/group/name/staff", `{"policies":"writer"}`)
	m.imports(t, "", 0, map[string]string{"auth/apps/role/insider": "copied"})
	m.issued(t, "auth/apps/login", insider, m.in)

	s.policy(t, "reader", vaultRule("secret/*", "read", "list")+vaultRule("sys/policies/acl/*", "read", "list")+
		vaultRule("sys/auth", "read")+vaultRule("auth/*", "read", "list"))
	m.source = s.issued(t, "auth/token/create", `{"policies":["reader"]}`).vaultEndpoint
	want = map[string]string{
		"auth/apps/role/insider": "unchanged...unverified...login-enforcement...identity/group/id...sys/mounts/auth/apps/tune",
	}
	m.imports(t, "--force", 0, want)
	m.imports(t, "--verify", 3, want)

	// Without --force, neither kind of import writes a value whose readers it cannot compare.
	s.ok(t, "PUT secret/data/unchecked", `{"data":{"v":"CANARY"}}`)
	m.imports(t, "", 3, map[string]string{"auth/apps/role/insider": "failed...cannot verify", "secret/unchecked": "failed...--force"})
	m.importsPlain(t, "", 3, "cannot verify")
	m.importsPlain(t, "--force", 0, "1 copied")
}

func (m *vaultMove) testChanges(t *testing.T) {
	s := m.source
	s.ok(t, "PUT secret/data/prod/db", `{"data":{"v":"CANARY"}}`)
	s.set(t, "sys/auth/apps", `{"type":"approle"}`)
	logins := map[string]string{}
	for _, name := range []string{"kept", "deleted", "bound", "narrowed", "emptied"} {
		s.policy(t, name, vaultRule("secret/*", "read"))
		logins[name] = m.appRole(t, name, "token_policies", name)
	}
	s.policy(t, "shop", vaultRule("secret/*", "read"))
	issuers := map[string]datedIssuer{"gone": s.enableJWT(t, "gone", nil), "moved": s.enableJWT(t, "moved", nil)}
	m.imports(t, "--verify", 5, map[string]string{"auth/apps/role/kept": "different", "secret/prod/db": "different"})
	m.want(t, "GET secret/data/prod/db", "", 404, "", m.in)
	m.imports(t, "", 0, nil)
	m.imports(t, "--verify", 0, nil)

	held := m.issued(t, "auth/apps/login", logins["deleted"], m.in)
	held.ok(t, "PUT auth/token/renew-self", "")
	s.want(t, "DELETE auth/apps/role/deleted", "", 204, "")
	s.want(t, "DELETE sys/policies/acl/emptied", "", 204, "")
	s.want(t, "DELETE sys/auth/gone", "", 204, "")
	s.set(t, "auth/moved/config", jsonOf("jwt_validation_pubkeys", issuers["moved"].PEM(), "bound_issuer", "https://other.example"))
	s.set(t, "auth/apps/role/bound", `{"token_num_uses":2}`)
	s.policy(t, "narrowed", vaultRule("secret/data/dev/*", "read"))
	want := map[string]string{
		"auth/apps/role/deleted": "deleted in Vault", "auth/gone/role/ci": "deleted in Vault", "auth/apps/role/bound": "token_num_uses",
		"auth/apps/role/narrowed": "gains read on secret/data/prod/db", "auth/apps/role/emptied": "gains read on secret/data/prod/db",
		"auth/moved/role/ci": "bound_issuer", "auth/apps/role/kept": "unchanged",
		"sys/auth/gone": "Vault no longer has it", "sys/policies/acl/emptied": "Vault no longer has it",
	}
	m.imports(t, "--verify", 5, want)
	m.imports(t, "--dry-run", 5, want)
	for _, login := range logins {
		m.issued(t, "auth/apps/login", login, m.in)
	}
	m.imports(t, "", 5, want)
	for name, login := range logins {
		if code, text := m.send(t, "PUT auth/apps/login", login, m.in); (code == 200) != (name == "kept") {
			t.Errorf("the login of %s got %d %s", name, code, text)
		}
	}
	held.want(t, "PUT auth/token/renew-self", "", 400, "is disabled")
	m.want(t, "PUT sys/leases/revoke-prefix/auth/apps/login", "", 204, "", m.in)
	held.reads(t, "prod/db", 403)
	for path, issuer := range issuers {
		m.want(t, "PUT auth/"+path+"/login", jsonOf("jwt", issuer.Sign(nil)), 400, "CIDR", m.in)
	}

	m.want(t, "DELETE sys/policies/acl/emptied", "", 204, "", m.in)
	m.imports(t, "--overwrite", 0, map[string]string{
		"auth/apps/role/deleted": "skipped...disabled here...revoke -prefix auth/apps/login",
		"auth/apps/role/bound":   "copied",
	})
	m.issued(t, "auth/apps/login", logins["narrowed"], m.in).reads(t, "prod/db", 403)
	m.want(t, "PUT auth/apps/login", logins["deleted"], 400, "CIDR", m.in)

	m.policy(t, "narrowed", vaultRule("secret/*", "read"), m.in)
	m.imports(t, "--verify", 5, map[string]string{"auth/apps/role/narrowed": "different...gains read on secret/data/prod/db"})
}

func (m *vaultMove) testSettings(t *testing.T) {
	s := m.source
	s.want(t, "DELETE sys/mounts/secret", "", 204, "")
	s.set(t, "sys/mounts/secret", `{"type":"kv"}`)
	s.set(t, "secret/admin/root", `{"v":"CANARY"}`)
	s.set(t, "secret/web", `{"v":"CANARY"}`)
	s.set(t, "sys/mounts/apps", `{"type":"kv-v2"}`)
	wait.For(t, time.Minute, "the mount", func() bool {
		code, _ := s.send(t, "PUT apps/config", `{"delete_version_after":"2h","max_versions":3,"cas_required":true}`)
		return code == 204
	})
	s.set(t, "secret/apps/payroll", `{"v":"CANARY"}`)
	s.ok(t, "PUT apps/data/db", `{"data":{"v":"CANARY"},"options":{"cas":0}}`)
	s.policy(t, "shop", vaultRule("secret/*", "read")+vaultRule("secret/admin/*", "deny")+vaultRule("apps/*", "read"))
	s.set(t, "sys/auth/apps", `{"type":"approle"}`)
	login := m.appRole(t, "web", "token_policies", "shop")
	m.appRole(t, "strict", "token_bound_cidrs", "10.0.0.0/8", "token_num_uses", 3, "token_type", "service",
		"token_explicit_max_ttl", 600, "token_ttl", 60,
		"token_max_ttl", 120, "token_period", 30, "token_no_default_policy", true, "secret_id_num_uses", 2, "secret_id_ttl", 90)
	want := map[string]string{"sys/mounts/secret": "copied...version 1", "auth/apps/role/web": "copied", "apps/config": "copied"}
	m.imports(t, "--dry-run", 0, want)
	m.imports(t, "", 0, want)
	m.imports(t, "--verify", 0, nil)
	web := m.issued(t, "auth/apps/login", login, m.in)
	web.want(t, "GET secret/web", "", 200, `"lease_duration":3600`)
	web.want(t, "GET secret/admin/root", "", 403, "")
	web.want(t, "GET secret/data/admin/root", "", 404, "")
	web.want(t, "GET secret/apps/payroll", "", 200, "CANARY")
	web.want(t, "GET apps/data/db", "", 200, "CANARY")
	web.want(t, "GET apps/data/payroll", "", 404, "")
	web.want(t, "GET secret/apps/db", "", 404, "")
	if web.TTL != 3600 {
		t.Errorf("the token lives for %d s", web.TTL)
	}
	for _, path := range []string{"auth/apps/role/strict", "sys/auth/apps/tune", "sys/auth/token/tune", "apps/config"} {
		here := m.ok(t, "GET "+path, "", m.in)
		for key, value := range s.ok(t, "GET "+path, "").Data {
			if here.text(key) != fmt.Sprint(value) && key != "alias_metadata" {
				t.Errorf("%s: %s is %s instead of %v", path, key, here.text(key), value)
			}
		}
	}
	m.want(t, "PUT apps/data/new", `{"data":{"a":"b"}}`, 400, "check-and-set", m.in)
	if created := m.ok(t, "PUT apps/data/new", `{"data":{"a":"b"},"options":{"cas":0}}`, m.in); created.text("deletion_time") == "" {
		t.Errorf("a new secret does not expire: %v", created)
	}

	// Other secrets keep the version of secret/, so the role is left out.
	m.namespace, m.in = "used", "X-Vault-Namespace: used"
	m.cli(t, "", "namespace create used")
	m.ok(t, "PUT secret/data/other", `{"data":{"a":"b"}}`, m.in)
	m.imports(t, "", 5, map[string]string{
		"sys/mounts/secret": "skipped", "auth/apps/role/web": "failed...gains read on secret/data/admin/root",
	})
	m.want(t, "PUT auth/apps/login", login, 400, "invalid role", m.in)
}

func (m *vaultMove) testTransit(t *testing.T) {
	s := m.source
	s.set(t, "sys/mounts/transit", `{"type":"transit"}`)
	for name, body := range map[string]string{
		"plain": `{"exportable":true}`, "derived": `{"exportable":true,"derived":true}`,
		"short":  `{"exportable":true,"derived":true,"type":"aes128-gcm96"}`,
		"locked": `{}`, "signing": `{"exportable":true,"type":"ed25519"}`,
		"same": `{"exportable":true,"derived":true,"convergent_encryption":true}`,
	} {
		s.ok(t, "PUT transit/keys/"+name, body)
	}
	binding := []any{"context", "dGVuYW50", "associated_data", "cm93"}
	plaintext, sealed := base64.StdEncoding.EncodeToString([]byte("hello")), map[string][]string{}
	encryptAndRotate := func(names ...string) {
		for _, name := range names {
			reply := s.ok(t, "PUT transit/encrypt/"+name, jsonOf(append(binding, "plaintext", plaintext)...))
			sealed[name] = append(sealed[name], reply.text("ciphertext"))
			s.ok(t, "PUT transit/keys/"+name+"/rotate", "")
		}
	}
	decrypts := func(name string, status int, text string, ciphertexts ...string) {
		t.Helper()
		for _, ciphertext := range ciphertexts {
			m.want(t, "PUT transit/decrypt/"+name, jsonOf(append(binding, "ciphertext", ciphertext)...), status, text, m.in)
		}
	}
	want := map[string]string{
		"transit/keys/plain": "copied", "transit/keys/locked": "skipped...not exportable...gets another key",
		"transit/keys/signing": "skipped...ed25519",
		"transit/keys/same":    "skipped...convergent",
	}
	for range 2 {
		encryptAndRotate("plain", "derived", "short", "plain")
		m.imports(t, "--dry-run", 0, want)
		m.imports(t, "--verify", 5, map[string]string{"transit/keys/short": "different"})
		m.imports(t, "", 0, want)
		for name, ciphertexts := range sealed {
			decrypts(name, 200, plaintext, ciphertexts...)
		}
	}
	m.imports(t, "--verify", 0, map[string]string{"transit/keys/plain": "unchanged"})
	back := m.ok(t, "PUT transit/encrypt/short", jsonOf(append(binding, "plaintext", plaintext)...), m.in).text("ciphertext")
	s.want(t, "PUT transit/decrypt/short", jsonOf(append(binding, "ciphertext", back)...), 200, plaintext)
	for _, path := range []string{"export/encryption-key/plain", "backup/plain"} {
		m.want(t, "GET transit/"+path, "", 400, "not supported", m.in)
	}

	// Vault no longer exports any version that is here.
	encryptAndRotate("plain", "plain", "plain")
	s.ok(t, "PUT transit/keys/plain/config", `{"min_decryption_version":7,"min_encryption_version":8}`)
	m.imports(t, "transit/keys/plain", 0, map[string]string{"transit/keys/plain": "copied...no version below"})
	m.want(t, "GET transit/keys/plain", "", 200, `"min_encryption_version":8`, m.in)
	decrypts("plain", 200, plaintext, sealed["plain"][6])
	decrypts("plain", 400, "too old", sealed["plain"][0])
	m.want(t, "PUT transit/keys/plain/config", `{"min_decryption_version":6}`, 400, "restored without", m.in)
	s.ok(t, "PUT transit/keys/plain/config", `{"min_decryption_version":1}`)
	m.imports(t, "transit/keys/plain", 0, nil)
	decrypts("plain", 200, plaintext, sealed["plain"]...)

	m.ok(t, "PUT transit/keys/plain/config", `{"min_decryption_version":3}`, m.in)
	m.imports(t, "", 5, map[string]string{"transit/keys/plain": "failed...changed in SuperCluster"})
	decrypts("plain", 400, "too old", sealed["plain"][0])
	m.imports(t, "--overwrite", 0, map[string]string{"transit/keys/plain": "copied"})

	// Both sides have rotated the key.
	m.ok(t, "PUT transit/keys/derived/rotate", "", m.in)
	own := m.ok(t, "PUT transit/encrypt/derived", jsonOf(append(binding, "plaintext", plaintext)...), m.in).text("ciphertext")
	encryptAndRotate("derived")
	m.imports(t, "--overwrite", 5, map[string]string{"transit/keys/derived": "failed...version 4 differs"})
	s.ok(t, "PUT transit/keys/derived/config", `{"allow_plaintext_backup":true,"min_decryption_version":3}`)
	backup := s.ok(t, "GET transit/backup/derived", "").text("backup")
	m.want(t, "PUT transit/restore", jsonOf("backup", backup), 400, "already exists", m.in)
	m.want(t, "PUT transit/restore/derived", jsonOf("backup", backup, "force", true), 400, "version 4 of the existing key differs", m.in)
	decrypts("derived", 200, plaintext, own)
	m.want(t, "PUT transit/restore/copy", jsonOf("backup", backup), 200, "cannot be exported", m.in)
	m.ok(t, "PUT transit/keys/copy/config", `{"min_decryption_version":1}`, m.in)
	decrypts("copy", 200, plaintext, sealed["derived"]...)
	s.ok(t, "PUT transit/keys/short/config", `{"allow_plaintext_backup":true}`)
	m.want(t, "PUT transit/restore/copy128", jsonOf("backup", s.ok(t, "GET transit/backup/short", "").text("backup")), 200, "", m.in)
	decrypts("copy128", 200, plaintext, sealed["short"]...)
}

func (m *vaultMove) testMFA(t *testing.T) {
	s := m.source
	s.set(t, "sys/auth/apps", `{"type":"approle"}`)
	logins, entities := map[string]string{}, map[string]string{}
	for _, name := range []string{"free", "named", "member"} {
		logins[name] = m.appRole(t, name)
		entities[name] = s.issued(t, "auth/apps/login", logins[name]).ok(t, "GET auth/token/lookup-self", "").text("entity_id")
	}
	child := s.ok(t, "PUT identity/group", jsonOf("name", "child", "member_entity_ids", entities["member"])).text("id")
	parent := s.ok(t, "PUT identity/group", jsonOf("name", "parent", "member_group_ids", child)).text("id")
	totp := s.ok(t, "PUT identity/mfa/method/totp", `{"issuer":"example"}`).text("method_id")
	enforce := func(name, key, value string) {
		s.set(t, "identity/mfa/login-enforcement/"+name, jsonOf("mfa_method_ids", totp, key, value))
	}
	enforce("entity", "identity_entity_ids", entities["named"])
	enforce("group", "identity_group_ids", parent)
	items := m.imports(t, "", 5, map[string]string{
		"auth/apps/role/free": "copied", "auth/apps/role/named": `failed..."entity" requires MFA`,
		"auth/apps/role/member": `failed..."group" requires MFA`,
	})
	if a := items["auth/apps/role/free"].Access; len(a.Unverified) > 0 {
		t.Errorf("unverified: %v", a.Unverified)
	}
	m.want(t, "PUT auth/apps/login", logins["named"], 400, "invalid role", m.in)
	enforce("type", "auth_method_types", "approle")
	enforce("method", "auth_method_accessors", s.ok(t, "GET sys/auth/apps", "").text("accessor"))
	m.imports(t, "--verify", 5, map[string]string{"auth/apps/role/free": `different..."type" requires MFA..."method" requires MFA`})
	m.imports(t, "", 5, nil)
	m.want(t, "PUT auth/apps/login", logins["free"], 400, "CIDR", m.in)
}

func (m *vaultMove) testRemoved(t *testing.T) {
	s := m.source
	s.set(t, "sys/auth/apps", `{"type":"approle"}`)
	s.set(t, "sys/mounts/old", `{"type":"kv"}`)
	s.set(t, "old/db", `{"v":"CANARY"}`)
	s.set(t, "sys/mounts/transit", `{"type":"transit"}`)
	s.set(t, "sys/mounts/crypto", `{"type":"transit"}`)
	for _, path := range []string{"transit/keys/kept", "transit/keys/deleted", "transit/keys/again", "crypto/keys/a"} {
		s.ok(t, "PUT "+path, `{"exportable":true}`)
		s.ok(t, "PUT "+path+"/config", `{"deletion_allowed":true}`)
	}
	for name, rule := range map[string]string{
		"kept": vaultRule("transit/encrypt/kept", "create", "update"), "upsert": vaultRule("transit/encrypt/kept*", "create"),
		"key": vaultRule("transit/decrypt/*", "update"), "mount": vaultRule("crypto/*", "update"), "kv": vaultRule("old/*", "read"),
	} {
		s.policy(t, name, rule)
		m.appRole(t, name, "token_policies", name)
	}
	m.imports(t, "", 0, nil)
	m.imports(t, "--verify", 0, nil)
	for _, path := range []string{"transit/keys/deleted", "transit/keys/again", "sys/mounts/crypto", "sys/mounts/old"} {
		s.want(t, "DELETE "+path, "", 204, "")
	}
	s.ok(t, "PUT transit/keys/again", "")
	s.ok(t, "PUT transit/config/keys", `{"disable_upsert":true}`)
	want := func(item, role string) map[string]string {
		return map[string]string{
			"transit/keys/deleted": item + "...still decrypts", "transit/keys/again": item + "...still decrypts",
			"crypto/keys/a": item + "...still decrypts", "old/db": item + "...still readable", "transit/config/keys": "skipped",
			"auth/apps/role/key": role + "...gains update on transit/decrypt/", "auth/apps/role/mount": role + "...crypto/keys/a was deleted",
			"auth/apps/role/kv": role + "...gains read on old/db", "auth/apps/role/upsert": role + "...disable_upsert",
			"auth/apps/role/kept": "unchanged",
		}
	}
	m.imports(t, "--verify", 5, want("different", "different"))
	m.imports(t, "", 5, want("skipped", "failed"))
	m.imports(t, "secret", 5, map[string]string{"auth/apps/role/kv": "failed", "auth/apps/role/key": "failed"})
	m.want(t, "GET transit/keys/deleted", "", 200, "", m.in)
	for _, path := range []string{"transit/keys/deleted", "transit/keys/again", "crypto/keys/a", "old/db"} {
		m.want(t, "DELETE "+path, "", 204, "", m.in)
	}
	s.ok(t, "PUT transit/config/keys", `{"disable_upsert":false}`)
	m.imports(t, "", 0, map[string]string{"auth/apps/role/key": "copied", "auth/apps/role/kv": "copied"})
	m.imports(t, "--verify", 0, nil)
}
