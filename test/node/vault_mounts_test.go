package node

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testvault"
)

func TestVaultEngines(t *testing.T) {
	t.Parallel()
	d := startVaultDev(t)
	d.runAll(t, map[string]func(*testing.T){
		"Mounts": d.testMounts, "BadMounts": d.testBadMounts, "Paths": d.testPathPermissions, "Rotation": d.testConcurrentRotation,
		"Transit": d.testTransit, "Ciphertext": d.testAlteredCiphertext, "Keys": d.testTransitKeys, "TransitAccess": d.testTransitAccess,
		"Restore": d.testRestoreKey,
	})
}

// vaultReply is the envelope of a response.
type vaultReply struct {
	Data     map[string]any
	LeaseID  string `json:"lease_id"`
	Duration int    `json:"lease_duration"`
}

func (r vaultReply) text(key string) string { return fmt.Sprint(r.Data[key]) }

// ok sends a request that must return 200.
func (e vaultEndpoint) ok(t *testing.T, request, body string, headers ...string) (reply vaultReply) {
	t.Helper()
	code, text := e.send(t, request, body, headers...)
	if err := json.Unmarshal([]byte(text), &reply); err != nil || code != 200 {
		t.Fatalf("%s: got %d %s", request, code, text)
	}
	return reply
}

// withPaths creates a token that has only capabilities on paths, such as "read:kv/data/*".
func (d *vaultDev) withPaths(t *testing.T, name string, paths ...string) vaultEndpoint {
	d.cli(t, fmt.Sprintf("kind: role\nname: %[1]s\nrules: [{verbs: [use], kinds: [vault-path], names: %[2]s}]\n---\n"+
		"kind: binding\nname: %[1]s\nroles: [%[1]s]\nsubjects: [{token: %[1]s}]\n", name, importOK(json.Marshal(paths))), "apply -f -")
	return d.as(d.cli(t, "", "token create "+name))
}

func (d *vaultDev) testMounts(t *testing.T) {
	d.cli(t, "", "namespace create mounts")
	const in = "X-Vault-Namespace: mounts"
	for _, step := range []struct {
		request, body string
		status        int
		want          string
	}{
		{"POST sys/mounts/team/kv", `{"type":"kv-v2","description":"ours"}`, 204, ""},
		{"POST sys/mounts/old/", `{"type":"kv","config":{"default_lease_ttl":"1h"}}`, 204, ""},
		{"GET sys/mounts", "", 200, `"description":"ours"`},
		{"GET sys/internal/ui/mounts/team/kv/a/b", "", 200, `"options":{"version":"2"},"path":"team/kv/"`},
		{"PUT team/kv/data/a/b", `{"data":{"v":"CANARY"}}`, 200, `"version":1`},
		{"GET secret/data/team/kv/a/b", "", 404, ""},
		{"PUT secret/data/top", `{"data":{"v":"CANARY"}}`, 200, ""},
		{"LIST team/kv/metadata", "", 200, `["a/"]`},
		{"GET team/kv/a/b", "", 404, "Use team/kv/data/NAME"},
		{"GET team/kvx/data/a", "", 400, "no secrets engine"},
		{"PUT old/data/x", `{"n":1.10,"data":"CANARY"}`, 204, ""},
		{"GET old/data/x", "", 200, `"lease_duration":3600,"data":{"data":"CANARY","n":1.10}`},
		{"PUT old/y", `{"ttl":"90s"}`, 204, ""},
		{"GET old/y", "", 200, `"lease_duration":90,`},
		{"GET team/kv/data/a/b/", "", 404, ""}, // hashicorp/vault#17339
		{"PUT old/y", `{}`, 400, "missing data fields"},
		{"PATCH old/y", `{"a":1}`, 405, ""},
		{"GET old?list=true", "", 200, `["data/","y"]`},
		{"DELETE old/y", "", 204, ""},
		{"GET old/y", "", 404, `{"errors":[]}`},
		{"POST sys/mounts/old/tune", `{"options":{"version":"2"},"max_lease_ttl":"2h"}`, 204, ""},
		{"GET sys/mounts/old/tune", "", 200, `"default_lease_ttl":3600,`},
		{"GET old/data/data/x", "", 200, `{"data":"CANARY","n":1.10}`},
		{"POST sys/mounts/secret/tune", `{"options":{"version":"1"}}`, 204, ""},
		{"GET secret/top", "", 200, `"data":{"v":"CANARY"}`},
		{"DELETE secret/top", "", 204, ""},
		{"POST sys/mounts/secret/tune", `{"options":{"version":"2"}}`, 204, ""},
		{"PUT secret/data/team/other", `{"data":{}}`, 200, ""},
		{"DELETE sys/mounts/team/kv", "", 204, ""},
		{"DELETE sys/mounts/team/kv", "", 204, ""},
		{"GET sys/mounts/team/kv", "", 400, "No secret engine mount at team/kv/"},
		{"LIST secret/metadata/team", "", 200, `["other"]`},
		{"POST sys/mounts/team", `{"type":"kv","options":{"folder":"team/"}}`, 204, ""},
		{"LIST team", "", 200, `["other"]`},
		{"POST sys/mounts/all", `{"type":"kv","options":{"folder":"/"}}`, 204, ""},
		{"DELETE sys/mounts/all", "", 204, ""},
		{"LIST team", "", 200, `["other"]`},
		{"POST sys/mounts/keys", `{"type":"transit"}`, 204, ""},
		{"POST keys/keys/a", "", 200, ""},
		{"DELETE sys/mounts/team?others=destroy", "", 204, ""},
		{"DELETE sys/mounts/old", "", 204, ""},
		{"DELETE sys/mounts/keys", "", 204, ""},
	} {
		d.want(t, step.request, step.body, step.status, step.want, in)
	}
	d.cli(t, "", "namespace delete mounts --yes") // which requires that no record is left
}

// testOtherSecrets checks that managing a mount neither destroys nor opens secrets that were not written through it.
func (d *vaultDev) testOtherSecrets(t *testing.T) {
	const data, others, denied = `{"data":{"v":"CANARY"}}`, "not written through this mount", "permission denied"
	manager := d.withPaths(t, "manager", "update:sys/mounts/*", "delete:sys/mounts/*", "create:shared/*", "update:shared/*", "patch:shared/*")
	manager.want(t, "POST sys/mounts/shared", `{"type":"kv-v2"}`, 204, "")
	manager.want(t, "PUT shared/data/own", data, 200, "")
	manager.want(t, "PATCH shared/data/own", data, 200, "")
	d.cli(t, "", "secret put shared/native v=1")
	manager.want(t, "PUT shared/data/native", data, 200, "")
	manager.want(t, "DELETE sys/mounts/shared", "", 400, others)
	d.want(t, "DELETE sys/mounts/shared", "", 400, others)
	d.want(t, "DELETE sys/mounts/shared?others=yes", "", 400, "keep or destroy")
	manager.want(t, "DELETE sys/mounts/shared?others=destroy", "", 403, denied)
	manager.want(t, "DELETE sys/mounts/shared?others=keep", "", 403, denied)
	d.want(t, "LIST shared/metadata", "", 200, `["native","own"]`)
	for _, path := range []string{"shared", "secret"} {
		manager.want(t, "POST sys/mounts/"+path+"/tune", `{"options":{"version":"1"}}`, 403, denied)
	}
	recentVault(t, d.vaultEndpoint)(0, "Success!", "delete sys/mounts/shared others=keep")
	d.want(t, "LIST secret/metadata/shared", "", 200, `["native"]`)

	d.want(t, "POST sys/mounts/outer", `{"type":"kv","options":{"folder":"shared/a/"}}`, 204, "")
	d.want(t, "PUT outer/b/x", `{"v":1}`, 204, "")
	manager.want(t, "POST sys/mounts/shared/a/b", `{"type":"kv"}`, 204, "")
	d.want(t, "GET shared/a/b/x", "", 404, "")
	d.want(t, "POST sys/mounts/around", `{"type":"kv","options":{"folder":"shared/"}}`, 400, "overlaps")
	d.want(t, "POST sys/mounts/open", `{"type":"database","options":{"folder":"/"}}`, 400, "does not apply")

	d.want(t, "POST sys/mounts/sql", `{"type":"database"}`, 204, "")
	for _, name := range []string{"config/a", "static-creds/a"} {
		d.cli(t, "", "secret put sql/"+name+" v=1")
		d.want(t, "DELETE sql/"+strings.Replace(name, "creds", "roles", 1), "", 204, "")
		d.cli(t, "", "secret get sql/"+name+" --field v")
	}
}

func (d *vaultDev) testBadMounts(t *testing.T) {
	d.want(t, "POST sys/mounts/bad/a", `{"type":"transit"}`, 204, "")
	for _, tt := range []struct{ path, body, want string }{
		{"bad/a", `{"type":"kv"}`, "path is already in use at bad/a/"},
		{"bad", `{"type":"kv"}`, "path is already in use at bad/a/"},
		{"bad/a/b", `{"type":"kv"}`, "path is already in use at bad/a/"},
		{"secret/x", `{"type":"kv"}`, "path is already in use at secret/"},
		{"sys/x", `{"type":"kv"}`, "reserved"},
		{"bad/../x", `{"type":"kv"}`, "segment"},
		{"bad/*", `{"type":"kv"}`, "wildcards"},
		{strings.Repeat("p", 300), `{"type":"kv"}`, "path"},
		{"bad/b", `{"type":"pki"}`, "not supported"},
		{"bad/b", `{"type":"kv","options":{"version":"3"}}`, "must be 1 or 2"},
		{"bad/b", `{"type":"kv","options":{"leased_passthrough":"true"}}`, "can only have"},
		{"bad/b", `{"type":"kv","seal_wrap":true}`, "seal_wrap"},
		{"bad/b", `{"type":"kv","config":{"default_lease_ttl":"2h","max_lease_ttl":"1h"}}`, "must not exceed"},
		{"bad/a/tune", `{"audit_non_hmac_request_keys":["a"]}`, "not supported"},
		{"bad/a/tune", `{"options":{"version":"2"}}`, "only to the type kv"},
		{"bad/none/tune", `{}`, "No secret engine mount"},
	} {
		d.want(t, "POST sys/mounts/"+tt.path, tt.body, 400, tt.want)
	}
	d.want(t, "POST sys/mounts/bad/ab", `{"type":"kv"}`, 204, "")
	d.want(t, "POST sys/mounts/x", `{"type":"kv"}`, 404, "nope", "X-Vault-Namespace: nope")
}

// testPathPermissions checks that a capability allows what it does in Vault, and nothing else.
func (d *vaultDev) testPathPermissions(t *testing.T) {
	const denied, data = "permission denied", `{"data":{"v":"CANARY"}}`
	app := d.withPaths(t, "app", "read:prod/data/app/*", "create:prod/data/app/*", "list:prod/metadata/app/", "update:prod/delete/app/*", "update:one/*")
	wide := d.withPaths(t, "wide", "read:secret/*", "list:secret/*", "create:secret/*", "update:secret/*", "delete:secret/*", "update:sys/mounts/*")
	app.want(t, "GET prod/data/app/db", "", 400, "no secrets engine")
	app.want(t, "GET nothing/data/app/db", "", 403, denied)
	app.want(t, "POST sys/mounts/prod", `{"type":"kv-v2"}`, 403, denied)
	app.want(t, "POST sys/mounts/secret/tune", `{"options":{"version":"1"}}`, 403, denied)
	app.want(t, "POST sys/mounts/secret/tune", `{"options":{"version":"2"}}`, 204, "")
	wide.want(t, "POST sys/mounts/prod", `{"type":"kv-v2"}`, 204, "")
	wide.want(t, "POST sys/mounts/one", `{"type":"kv"}`, 204, "")
	wide.want(t, "POST sys/mounts/alias", `{"type":"kv","options":{"folder":"prod/app/"}}`, 403, denied)

	app.want(t, "GET sys/internal/ui/mounts/prod", "", 200, `"path":"prod/"`)
	app.want(t, "PUT prod/data/app/db", data, 200, "")
	app.want(t, "GET prod/data/app/db", "", 200, "CANARY", "X-Request-Id: path-1")
	if e := d.audited(t, "path-1")[0]; e["verb"] != "reveal" || fmt.Sprint(e["names"]) != "[prod/app/db]" || !strings.Contains(fmt.Sprint(e["actor"]), "app") {
		t.Errorf("the audit entry is %v", e)
	}
	app.want(t, "LIST prod/metadata/app", "", 200, `["db"]`)
	app.want(t, "PUT prod/delete/app/db", `{"versions":[1]}`, 204, "")
	for _, request := range []string{
		"PUT prod/data/app/db", "PATCH prod/data/app/db", "GET prod/data/other", "GET prod/metadata/app/db", "PUT prod/destroy/app/db", "DELETE prod/data/app/db",
		"LIST prod/metadata", "GET prod/subkeys/app/db", "GET secret/data/prod/app/db", "PUT one/new", "GET sys/mounts/prod", "DELETE sys/mounts/prod",
	} {
		app.want(t, request, data, 403, denied)
	}
	app.want(t, "GET prod/data/app/db", "", 403, denied, "X-Vault-Namespace: other/default")
	d.want(t, "PUT one/new", `{"v":1}`, 204, "")
	app.want(t, "PUT one/new", `{"v":2}`, 204, "")
	var out lockedBuffer
	if client(t, &out, d.addresses["grpc"], "", "secret", "get", "one/new", "--token", app.token) == 0 {
		t.Errorf("a permission on a path works in the native API: %s", out.String())
	}

	// A policy for secret/ does not reach the folders of other mounts.
	wide.want(t, "PUT secret/data/production", data, 200, "")
	wide.want(t, "GET secret/data/one/new", "", 404, `{"errors":[]}`)
	wide.want(t, "LIST secret/metadata/prod/app", "", 404, `{"errors":[]}`)
	wide.want(t, "PUT secret/data/one/new", data, 200, `"version":1`)
	wide.want(t, "DELETE secret/metadata/one/new", "", 204, "")
	d.want(t, "GET one/new", "", 200, `{"v":2}`)
	if got := wide.want(t, "LIST secret/metadata", "", 200, `"production"`); strings.Contains(got, "prod/") || strings.Contains(got, "one/") {
		t.Errorf("the list has other mounts: %s", got)
	}

	d.cli(t, "", "tenant create rival")
	rival := d.readerOf(t, "rival", "rival", "")
	if got := rival.want(t, "GET sys/mounts", "", 200, "secret/", "X-Vault-Namespace: default/default"); strings.Contains(got, "prod/") {
		t.Errorf("another tenant sees the mounts: %s", got)
	}
	rival.want(t, "GET prod/config", "", 403, denied, "X-Vault-Namespace: default/default")
	rival.want(t, "GET sys/internal/ui/mounts/prod", "", 400, "no secrets engine", "X-Vault-Namespace: default/default")
}

// recentVault returns a function that runs the Vault 1.21 command, and checks its exit code and output.
func recentVault(t *testing.T, e vaultEndpoint) func(code int, want string, args ...string) string {
	program, home := need.Program(t, "tools/install.sh --all", "../../.tools/bin/vault-agent"), t.TempDir()
	return func(code int, want string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, append(strings.Fields(args[0]), args[1:]...)...)
		cmd.Env = []string{"HOME=" + home, "VAULT_ADDR=" + e.url, "VAULT_TOKEN=" + e.token}
		out, err := cmd.CombinedOutput()
		if text := strings.Join(strings.Fields(string(out)), " "); cmd.ProcessState.ExitCode() != code || !strings.Contains(text, want) || strings.Contains(text, "unrecognized") {
			t.Errorf("vault %s: %v, want exit code %d and %q:\n%s", args[0], err, code, want, out)
		}
		return string(out)
	}
}

func (d *vaultDev) testEnginesCLI(t *testing.T) {
	vault := recentVault(t, d.vaultEndpoint)
	vault(0, "Success!", "secrets enable -path=cli/kv -description=mine kv")
	vault(2, "path is already in use", "secrets enable -path=cli kv-v2")
	vault(0, "Success!", "kv put cli/kv/a v=CANARY")
	vault(0, "Success!", "secrets tune -version=2 -default-lease-ttl=1h cli/kv")
	vault(0, "CANARY", "kv get -mount=cli/kv -field=v a")
	vault(0, "map[version:2] mine", "secrets list -detailed")
	vault(0, "Success!", "secrets disable cli/kv")
	vault(0, "Success!", "secrets enable -path=cli transit")
	ciphertext := vault(0, "vault:v1:", "write -field=ciphertext cli/encrypt/key plaintext="+canary64)
	vault(0, canary64, "write -field=plaintext cli/decrypt/key ciphertext="+ciphertext)
}

// testImportKeepsPaths imports from a real Vault with the applications' paths in mind.
func (d *vaultDev) testImportKeepsPaths(t *testing.T) {
	server := testvault.Start(t)
	source := vaultImport{vault: server}
	source.write(t, "sys/mounts/legacy", `{"type":"kv"}`)
	source.write(t, "legacy/smtp", `{"v":"CANARY"}`)
	d.cli(t, "", "namespace create imported")
	const in = "X-Vault-Namespace: imported"
	imports := func(flags string) string {
		return d.cli(t, testvault.Token, "import vault -n imported --vault-token-file - --vault-addr "+server.URL+flags)
	}
	imports(" --dry-run")
	d.want(t, "GET legacy/smtp", "", 400, "no secrets engine", in)
	for range 2 {
		if out := imports(""); !strings.Contains(out, "serves legacy/ as KV version 1") {
			t.Errorf("the import printed %s", out)
		}
	}
	if out := imports(" --prefix eu -o json"); !strings.Contains(out, "only below secret/eu/legacy/: path is already in use") {
		t.Errorf("the import printed %s", out)
	}
	d.want(t, "GET legacy/smtp", "", 200, `"data":{"v":"CANARY"}`, in)
	d.want(t, "GET secret/data/legacy/smtp", "", 404, "", in)

	d.want(t, "DELETE sys/mounts/legacy", "", 400, "not written through this mount", in)

	d.cli(t, "", "namespace create rooted")
	imports(" legacy --root-mount legacy -n rooted")
	d.want(t, "GET legacy/smtp", "", 200, "CANARY", "X-Vault-Namespace: rooted")
	d.want(t, "GET secret/data/smtp", "", 200, "CANARY", "X-Vault-Namespace: rooted")
}
