//go:build full

package node

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"supercluster/internal/protocol/devmode"
	"supercluster/internal/testutil/need"
	"supercluster/internal/testutil/procs"
	"supercluster/internal/testutil/testcli"
	"supercluster/internal/testutil/testdev"
	"supercluster/internal/testutil/wait"
	"supercluster/region/record"
	"supercluster/registry/rbac"
)

// createAtLevel6 lets release 0.3.0 create the data directory of dev.
func createAtLevel6(t *testing.T, flags ...string) {
	binary := os.Getenv("LEVEL6_SUPERCLUSTER")
	if _, err := os.Stat(binary); err != nil {
		t.Skip("SKIP: LEVEL6_SUPERCLUSTER names no build of release 0.3.0: run `make test-full` in a clone with its whole history")
	}
	old := importOK(procs.GroupFor(t).Start("released", append([]string{binary, "dev"}, flags...)...))
	defer old.Stop()
	wait.For(t, time.Minute, "release 0.3.0", func() bool { return strings.Contains(old.Output(), "\nready in ") })
}

// startAtLevel6 runs dev in this process as a region of release 0.3.0 whose upgrade has not been finished.
func startAtLevel6(t *testing.T) (*vaultDev, *devmode.Node) {
	need.Server(t)
	listeners, addresses, err := testcli.FreeListeners()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	createAtLevel6(t, append(listeners, "--data-dir", dir)...)
	flags := map[string][]string{"data-dir": {dir}, "upgrade-finish": {"manual"}}
	for name, address := range addresses {
		flags[name] = []string{address}
	}
	p := testdev.Start(t, flags).All[0].Running()
	return &vaultDev{addresses: addresses, vaultEndpoint: newVaultEndpoint(t, "http://"+addresses["vault"], "dev")}, p
}

// storedRevisions returns the revision of each record of the kinds that these APIs write. A node writes others on its own.
func storedRevisions(t *testing.T, p *devmode.Node) map[record.Key]uint64 {
	all := map[record.Key]uint64{}
	importOK(p.Region.Linearize(t.Context()))
	importOK(p.Region.Load(t.Context(), func(r record.Record) error {
		if r.Key.Kind != record.KindSetting || strings.HasPrefix(r.Key.Name, rbac.SettingPrefix) {
			r.Key.Name = strings.Clone(r.Key.Name)
			all[r.Key] = r.ModifyRevision
		}
		return nil
	}, record.KindSetting, record.KindToken, record.KindRole, record.KindBinding, record.KindSecret, record.KindSecretValue, record.KindVaultEngine))
	return all
}

func TestCompatibleAPIs_BelowFeatureLevel7(t *testing.T) {
	t.Parallel()
	const unfinished = "requires feature level 7; the region stays at level 6"
	d, p := startAtLevel6(t)
	d.cli(t, "kind: binding\nname: app\nroles: [admin]\nsubjects: [{token: app}]\n", "apply -f -")
	vault := d.as(d.cli(t, "", "token create app"))
	wait.For(t, time.Minute, "the key ring", func() bool {
		code, _ := vault.send(t, "PUT secret/data/a", `{"data":{"k":"first"}}`)
		return code == 200
	})
	before := storedRevisions(t, p)
	for request, body := range map[string]string{
		"PUT sys/auth/approle":         `{"type":"approle"}`,
		"PUT sys/auth/ci":              `{"type":"jwt"}`,
		"PUT sys/auth/kubernetes":      `{"type":"kubernetes"}`,
		"PUT sys/policies/acl/app":     jsonOf("policy", vaultRule("secret/*", "read")),
		"PUT sys/policy/app":           jsonOf("policy", vaultRule("secret/*", "read")),
		"PUT auth/token/create":        `{}`,
		"PUT auth/token/create-orphan": `{"policies":["default"]}`,
		"PUT sys/mounts/kv1":           `{"type":"kv"}`,
		"PUT sys/mounts/kv2":           `{"type":"kv-v2"}`,
		"PUT sys/mounts/transit":       `{"type":"transit"}`,
		"PUT sys/mounts/database":      `{"type":"database"}`,
		"PUT sys/mounts/secret/tune":   `{"description":"changed"}`,
	} {
		vault.want(t, request, body, 400, unfinished)
	}
	for _, request := range []string{"PUT transit/keys/a", "PUT transit/encrypt/a", "PUT transit/datakey/plaintext/a"} {
		vault.want(t, request, `{"plaintext":"YQ=="}`, 400, "no secrets engine is enabled")
	}
	for path, body := range map[string]string{
		"bootstrap":    ``,
		"policy":       `{"Name":"app","Rules":"key_prefix \"\" { policy = \"read\" }"}`,
		"role":         `{"Name":"app"}`,
		"token":        `{"ServiceIdentities":[{"ServiceName":"web"}]}`,
		"auth-method":  `{"Name":"ci","Type":"jwt","Config":{"JWKSURL":"https://127.0.0.1:1/keys"}}`,
		"token?import": `{"AccessorID":"5f0c6c1e-7d0a-4a53-9c1e-0d5f6b1a2c3e","SecretID":"imported-secret"}`,
		"token/00000000-0000-0000-0000-000000000002": `{"ServiceIdentities":[{"ServiceName":"web"}]}`,
	} {
		if code, text := consulPut(t, d, "acl/"+path, body); code != 501 || !strings.Contains(text, unfinished) {
			t.Errorf("acl/%s: got %d %s", path, code, text)
		}
	}
	for key, revision := range storedRevisions(t, p) {
		if before[key] != revision {
			t.Errorf("%v was written", key)
		}
		delete(before, key)
	}
	if len(before) > 0 {
		t.Errorf("these were deleted: %v", before)
	}

	vault.want(t, "GET auth/token/lookup-self", "", 200, "")
	vault.want(t, "GET sys/mounts", "", 200, `"secret/"`)
	vault.want(t, "GET sys/internal/ui/mounts/secret/a", "", 200, `"version":"2"`)
	vault.want(t, "PUT secret/data/a", `{"data":{"k":"second"},"options":{"cas":1}}`, 200, `"version":2`)
	vault.want(t, "PATCH secret/data/a", `{"data":{"l":"third"}}`, 200, `"version":3`, "Content-Type: application/merge-patch+json")
	vault.want(t, "GET secret/data/a", "", 200, `{"k":"second","l":"third"}`)
	vault.want(t, "LIST secret/metadata/", "", 200, `["a"]`)
	vault.want(t, "PUT secret/metadata/a", `{"max_versions":5,"custom_metadata":{"team":"shop"}}`, 204, "")
	vault.want(t, "DELETE secret/data/a", "", 204, "")
	vault.want(t, "PUT secret/undelete/a", `{"versions":[3]}`, 204, "")
	vault.want(t, "PUT secret/destroy/a", `{"versions":[1]}`, 204, "")
	vault.want(t, "DELETE secret/metadata/a", "", 204, "")
	vault.reads(t, "a", 404)

	d.cli(t, "", "upgrade finish")
	for _, write := range [][2]string{{"sys/auth/approle", `{"type":"approle"}`}, {"sys/mounts/transit", `{"type":"transit"}`}} {
		records := len(storedRevisions(t, p))
		if vault.set(t, write[0], write[1]); len(storedRevisions(t, p)) <= records {
			t.Errorf("after the upgrade, %s has added no record", write[0])
		}
	}
}

func consulPut(t *testing.T, d *vaultDev, path, body string) (status int, text string) {
	r := importOK(http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+d.addresses["http"]+"/v1/"+path, strings.NewReader(body)))
	res, err := d.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	return res.StatusCode, string(importOK(io.ReadAll(res.Body)))
}
