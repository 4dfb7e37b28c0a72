//go:build full

package node

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testoidc"
	"supercluster/test/testutil/wait"
)

func fileWith(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	importOK(0, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (d *vaultDev) testLoginCLI(t *testing.T) {
	vault := recentVault(t, d.vaultEndpoint)
	d.ok(t, "PUT secret/data/cli/db", `{"data":{"password":"example"}}`)
	vault(0, "Uploaded policy: cli", "policy write cli", fileWith(t, vaultRule("secret/data/cli/*", "read")))
	vault(2, "line 1", "policy write bad", fileWith(t, `path "a" { allowed_parameters = { a = [] } }`))
	vault(0, `path "secret/data/cli/*"`, "policy read cli")
	vault(0, "cli default", "policy list")
	vault(0, "Enabled approle auth method at: cli/", "auth enable -path=cli approle")
	vault(0, "Tuned the auth method", "auth tune -default-lease-ttl=20m cli")
	vault(0, "cli/ approle auth_approle_", "auth list")
	vault(0, "Success!", "write auth/cli/role/web role_id=web token_policies=cli")
	secretID := vault(0, "", "write -f -field=secret_id auth/cli/role/web/secret-id")
	token := vault(0, "sct_", "write -field=token auth/cli/login role_id=web secret_id="+secretID)
	app := recentVault(t, d.as(token))
	app(0, "example", "kv get -field=password secret/cli/db")
	app(0, "token_duration 20m", "token renew")
	app(0, "policies [cli default]", "token lookup")
	vault(0, `token_policies ["cli" "default"]`, "token create -policy=cli -ttl=1h")
	vault(0, "Revoked token", "token revoke "+token)
	app(2, "invalid token", "token lookup")
	vault(0, "Disabled the auth method", "auth disable cli")
	vault(0, "Deleted policy", "policy delete cli")
}

// agentRenders starts Vault Agent with a method of auto_auth, and waits until it has rendered the secret shop/db.
func (d *vaultDev) agentRenders(t *testing.T, method string) (sink func() string, log *lockedBuffer) {
	program, dir := need.Program(t, "tools/install.sh --all", "../../.tools/bin/vault-agent"), t.TempDir()
	config := fileWith(t, fmt.Sprintf(`auto_auth {
  method %s
  sink "file" { config = { path = "token" } }
}
template {
  contents = "{{ with secret \"secret/data/shop/db\" }}{{ .Data.data.password }}{{ end }}"
  destination = "rendered"
}`, method))
	log = &lockedBuffer{}
	cmd := exec.CommandContext(t.Context(), program, "agent", "-config="+config)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, []string{"HOME=" + dir, "VAULT_ADDR=" + d.url}, log, log
	importOK(0, cmd.Start())
	t.Cleanup(func() {
		if _ = cmd.Wait(); t.Failed() { // the end of the test kills it
			t.Log(log.String())
		}
	})
	read := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(dir, name))
		return string(text)
	}
	wait.For(t, time.Minute, "the template", func() bool { return read("rendered") == "example" && read("token") != "" })
	return func() string { return read("token") }, log
}

func (d *vaultDev) putShop(t *testing.T) {
	d.ok(t, "PUT secret/data/shop/db", `{"data":{"password":"example"}}`)
	d.policy(t, "shop", vaultRule("secret/data/shop/*", "read"))
}

func (d *vaultDev) testAgentLogins(t *testing.T) {
	d.putShop(t)
	d.set(t, "sys/auth/approle", `{"type":"approle"}`)
	d.set(t, "auth/approle/role/web", `{"role_id":"web","token_policies":"shop","token_ttl":"2s","token_max_ttl":"3s"}`)
	secretID := d.ok(t, "PUT auth/approle/role/web/secret-id", "").text("secret_id")
	token, log := d.agentRenders(t, fmt.Sprintf(`"approle" { config = { role_id_file_path = %q, secret_id_file_path = %q } }`, fileWith(t, "web"), fileWith(t, secretID)))
	first := token()

	k := startFakeCluster(t)
	k.enable(t, d.vaultEndpoint, "kubernetes")
	d.agentRenders(t, fmt.Sprintf(`"kubernetes" { config = { role = "web", token_path = %q } }`, fileWith(t, k.sign("shop-eu:web", "vault"))))

	wait.For(t, time.Minute, "a renewal and a new login", func() bool { return token() != first && strings.Contains(log.String(), "renewed auth token") })
}

func (d *vaultDev) testImportLogins(t *testing.T, source vaultEndpoint) {
	const in = "X-Vault-Namespace: moved"
	d.cli(t, "", "namespace create moved")
	source.ok(t, "PUT secret/data/ann/db", `{"data":{"password":"example"}}`)
	issuer := source.enableJWT(t, "gitlab", []any{"bound_claims", map[string]any{"ref": []string{"main"}}, "token_ttl", "5m", "clock_skew_leeway", -1})
	source.policy(t, "shop", vaultRule("secret/data/{{identity.entity.aliases."+source.ok(t, "GET sys/auth/gitlab", "").text("accessor")+".name}}/*", "read"))
	source.policy(t, "wide", vaultRule("secret/*", "read"))
	source.policy(t, "but", "\n"+`path "secret/data/ann/db" { denied_parameters = { version = [] } }`)
	source.set(t, "sys/auth/apps", `{"type":"approle","description":"our apps","config":{"max_lease_ttl":"2h"}}`)
	source.set(t, "auth/apps/role/web", `{"role_id":"web","policies":"wide","secret_id_ttl":"1h"}`)
	source.set(t, "auth/apps/role/limited", `{"token_policies":"wide,but"}`)
	source.set(t, "sys/auth/people", `{"type":"userpass"}`)
	startFakeCluster(t).enable(t, source, "eu1")
	imports := func(flags string, code int, want map[string]string) {
		t.Helper()
		var out, errs lockedBuffer
		args := fmt.Sprintf("import vault -n moved -o json --vault-token-file - --server %s --vault-addr %s --logins-to %s %s", d.addresses["grpc"], source.url, d.url, flags)
		got := testcli.Run(t.Context(), strings.Fields(args), strings.NewReader(source.token), &out, &errs)
		var report struct {
			Items []struct{ Source, Result, Reason string }
		}
		if err := json.Unmarshal([]byte(out.String()), &report); err != nil || got != code {
			t.Fatalf("%s: exit code %d: %s%s", flags, got, out.String(), errs.String())
		}
		found := map[string]string{}
		for _, item := range report.Items {
			found[item.Source] = item.Result + " " + item.Reason
		}
		for path, start := range want {
			if !strings.HasPrefix(found[path], start) {
				t.Errorf("%s: %s is %q, want %q", flags, path, found[path], start)
			}
		}
	}
	want := map[string]string{
		"sys/policies/acl/but": "failed failed to parse policy: line 2", "auth/apps/role/limited": `failed its policy "but" was not copied`,
		"sys/auth/people": "skipped", "auth/eu1/config": "copied Vault does not reveal the JWT", "auth/apps/role/web": "copied Vault does not reveal secret IDs",
	}
	copied := []string{"sys/policies/acl/default", "sys/policies/acl/shop", "sys/auth/apps", "auth/gitlab/config", "auth/gitlab/role/ci", "auth/eu1/role/web"}
	for _, path := range copied {
		want[path] = "copied"
	}
	imports("--dry-run", 2, want)
	d.want(t, "LIST sys/policies/acl", "", 200, `["default","root"]`, in)
	imports("", 2, want)
	d.want(t, "GET auth/apps/role/limited", "", 404, "", in)
	job := d.issued(t, "auth/gitlab/login", jsonOf("jwt", issuer.Sign(testoidc.Claims{"ref": "main"})), in)
	job.want(t, "GET secret/data/ann/db", "", 200, "example")
	d.want(t, "PUT auth/gitlab/login", jsonOf("jwt", issuer.Sign(testoidc.Claims{"ref": "other"})), 400, "does not match", in)
	secretID := d.ok(t, "PUT auth/apps/role/web/secret-id", "", in).text("secret_id")
	if app := d.issued(t, "auth/apps/login", jsonOf("role_id", "web", "secret_id", secretID), in); app.TTL != 7200 || job.TTL != 300 {
		t.Errorf("the tokens live for %d s and %d s", app.TTL, job.TTL)
	}

	source.policy(t, "but", vaultRule("secret/data/ann/db", "deny"))
	want = map[string]string{"sys/policies/acl/but": "copied", "auth/apps/role/limited": "copied"}
	for _, path := range append(copied, "auth/eu1/config", "auth/apps/role/web") {
		want[path] = "unchanged"
	}
	imports("", 0, want)
	d.set(t, "auth/gitlab/role/ci", `{"token_ttl":"1m"}`, in)
	imports("", 5, map[string]string{"auth/gitlab/role/ci": "failed it differs"})
	imports("--overwrite", 0, map[string]string{"auth/gitlab/role/ci": "copied"})

	deleted := []string{"auth/apps/role/web", "sys/policies/acl/but", "sys/auth/gitlab"}
	want = map[string]string{"auth/apps/role/limited": "failed it allows more here than in Vault; gains read on secret/data/ann/db"}
	for _, path := range deleted {
		d.want(t, "DELETE "+path, "", 204, "", in)
		want[path] = "skipped it was deleted in SuperCluster"
	}
	imports("", 5, want)
	d.want(t, "GET auth/apps/role/web", "", 404, "", in)
	source.set(t, "auth/apps/role/new", `{"token_policies":"wide,but"}`)
	imports("", 5, map[string]string{"auth/apps/role/new": `failed its policy "but" was not copied`})
	for _, path := range append(deleted, "auth/apps/role/limited") {
		want[path] = "copied"
	}
	imports("--overwrite", 0, want)
}

func TestThirdParty_VaultLogins(t *testing.T) {
	installed := os.Getenv("SUPERCLUSTER_THIRD_PARTY")
	if installed == "" {
		t.Skip("SKIP: requires OpenTofu and kube-apiserver; run tools/third-party.sh")
	}
	d := startVaultDev(t)
	t.Run("OpenTofu", func(t *testing.T) { d.testOpenTofu(t, filepath.Join(installed, "opentofu-vault")) })
	t.Run("Pod", d.testAgentInPod)
}

// testOpenTofu applies testdata/vault_logins.tf with the token of a tenant's administrator.
func (d *vaultDev) testOpenTofu(t *testing.T, prefix string) {
	admin, dir, issuer := d.adminOf(t, "tofu"), t.TempDir(), datedIssuer{testoidc.New("https://ci.example")}
	importOK(0, os.WriteFile(filepath.Join(dir, "main.tf"), importOK(os.ReadFile("testdata/vault_logins.tf")), 0o600))
	tofu := func(args string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), filepath.Join(prefix, "bin/tofu"), append(strings.Fields(args), "-no-color")...)
		cmd.Dir, cmd.Env = dir, []string{
			"HOME=" + dir, "VAULT_ADDR=" + d.url, "VAULT_TOKEN=" + admin.token, "TF_VAR_key=" + strings.TrimSpace(issuer.PEM()), "TF_VAR_audience=" + testoidc.Audience,
		}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("tofu %s: %v\n%s", args, err, out)
		}
		return string(out)
	}
	tofu("init -plugin-dir " + filepath.Join(prefix, "plugins"))
	tofu("apply -auto-approve")
	tofu("plan -detailed-exitcode") // it fails if anything reads back differently
	const in = "X-Vault-Namespace: tofu/default"
	d.as("").issued(t, "auth/ci/login", jsonOf("role", "deploy", "jwt", issuer.Sign(testoidc.Claims{"ref": "main"})), in).want(t, "GET kv/data/db", "", 200, "example")
	d.as("").issued(t, "auth/approle/login", tofu("output -raw login"), in).want(t, "GET kv/data/db", "", 200, "example")
	tofu("destroy -auto-approve")
	if methods := admin.ok(t, "GET sys/auth", "").Data; len(methods) != 1 {
		t.Errorf("the methods are %v", methods)
	}
}

// testAgentInPod gives Vault Agent the token of a service account of a real API server, which reviews it.
func (d *vaultDev) testAgentInPod(t *testing.T) {
	k := startKubernetes(t, newTerminal(t, d.addresses["grpc"]))
	call := func(path, body string) string { return importOK(k.call(t.Context(), path, body)) }
	call("/api/v1/namespaces", `{"metadata": {"name": "shop"}}`)
	tokens := map[string]string{}
	for _, name := range []string{"web", "other"} {
		call("/api/v1/namespaces/shop/serviceaccounts", jsonOf("metadata", map[string]string{"name": name}))
		var request struct{ Status struct{ Token string } }
		importOK(0, json.Unmarshal([]byte(call("/api/v1/namespaces/shop/serviceaccounts/"+name+"/token", `{"spec":{}}`)), &request))
		tokens[name] = request.Status.Token
	}
	d.putShop(t)
	d.set(t, "sys/auth/kubernetes", `{"type":"kubernetes"}`)
	config := []any{"kubernetes_host", k.url, "kubernetes_ca_cert", string(importOK(os.ReadFile(k.caFile)))}
	d.set(t, "auth/kubernetes/config", jsonOf(config...))
	d.set(t, "auth/kubernetes/role/web", `{"bound_service_account_names":"web","bound_service_account_namespaces":"shop","policies":"shop"}`)
	const login = "PUT auth/kubernetes/login"
	d.want(t, login, jsonOf("role", "web", "jwt", tokens["web"]), 403, "system:auth-delegator")
	d.set(t, "auth/kubernetes/config", jsonOf(append(config, "token_reviewer_jwt", k.adminToken)...))
	d.agentRenders(t, fmt.Sprintf(`"kubernetes" { config = { role = "web", token_path = %q } }`, fileWith(t, tokens["web"])))
	d.want(t, login, jsonOf("role", "web", "jwt", tokens["other"]), 403, "name not authorized")
	d.want(t, login, jsonOf("role", "web", "jwt", testoidc.New(k.url).Sign(nil)), 403, "does not accept")
}
