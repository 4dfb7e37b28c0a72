package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testvault"
)

func (d *vaultDev) testGoClient(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := api.NewClient(&api.Config{Address: d.url, HttpClient: d.client})
	check(err)
	c.SetToken(d.token)
	kv, ctx := c.KVv2("secret"), t.Context()
	if _, err := kv.Get(ctx, "go/a"); !errors.Is(err, api.ErrSecretNotFound) {
		t.Errorf("a missing secret: %v", err)
	}
	_, err = kv.Put(ctx, "go/a", map[string]any{"n": uint64(1<<64 - 1), "s": "CANARY"}, api.WithCheckAndSet(0))
	check(err)
	check(kv.PutMetadata(ctx, "go/a", api.KVMetadataPutInput{MaxVersions: 5, DeleteVersionAfter: time.Hour}))
	check(kv.PatchMetadata(ctx, "go/a", api.KVMetadataPatchInput{CustomMetadata: map[string]any{"team": "shop"}}))
	for _, method := range []string{api.KVMergeMethodPatch, api.KVMergeMethodReadWrite} {
		_, err = kv.Patch(ctx, "go/a", map[string]any{method: true}, api.WithMergeMethod(method))
		check(err)
	}
	s, err := kv.Get(ctx, "go/a")
	check(err)
	if s.Data["n"] != json.Number("18446744073709551615") || len(s.Data) != 4 || s.VersionMetadata.Version != 3 || s.CustomMetadata["team"] != "shop" {
		t.Errorf("got %+v, %+v", s, s.VersionMetadata)
	}
	check(errors.Join(kv.Delete(ctx, "go/a"), kv.DeleteVersions(ctx, "go/a", []int{1, 2}), kv.Undelete(ctx, "go/a", []int{1}), kv.Destroy(ctx, "go/a", []int{2})))
	if s, err = kv.GetVersion(ctx, "go/a", 3); err != nil || s.Data != nil || s.VersionMetadata.DeletionTime.IsZero() {
		t.Errorf("a deleted version: %+v, %v", s, err)
	}
	_, err = kv.Rollback(ctx, "go/a", 1)
	check(err)
	versions, err := kv.GetVersionsAsList(ctx, "go/a")
	check(err)
	m, err := kv.GetMetadata(ctx, "go/a")
	check(err)
	if len(versions) != 4 || !versions[1].Destroyed || m.CurrentVersion != 4 || m.DeleteVersionAfter != time.Hour || m.MaxVersions != 5 {
		t.Errorf("got %+v and %+v", versions, m)
	}
	check(kv.DeleteMetadata(ctx, "go/a"))
	if _, err := kv.GetMetadata(ctx, "go/a"); !errors.Is(err, api.ErrSecretNotFound) {
		t.Errorf("a removed secret: %v", err)
	}
	if health, err := c.Sys().HealthWithContext(ctx); err != nil || health.Sealed || !health.Initialized {
		t.Errorf("health: %+v, %v", health, err)
	}
	if mounts, err := c.Sys().ListMountsWithContext(ctx); err != nil || len(mounts) != 1 || mounts["secret/"].Options["version"] != "2" {
		t.Errorf("mounts: %+v, %v", mounts, err)
	}
}

func (d *vaultDev) testVaultCLI(t *testing.T) {
	program, home := testvault.Program(t), t.TempDir()
	for _, tt := range []struct {
		command string
		code    int
		want    string
	}{
		{"status", 0, "Sealed false"},
		{"kv get secret/cli/a", 2, "permission denied"},
		{"login dev", 0, "Success! You are now authenticated"},
		{"token lookup", 0, "display_name dev"},
		{"token capabilities secret/data/cli/a", 0, "create, delete, patch, read, update"},
		{"secrets list", 0, "secret/ kv"},
		{"kv enable-versioning secret", 0, "Success!"},
		{"kv put -cas=0 secret/cli/a user=app password=CANARY", 0, "version 1"},
		{"kv put -cas=0 secret/cli/a user=app", 2, "did not match the current version"},
		{"kv patch secret/cli/a user=web", 0, "version 2"},
		{"kv get secret/cli/a", 0, "password CANARY user web"},
		{"kv list secret/", 0, "cli/"},
		{"kv delete secret/cli/a", 0, "Success!"},
		{"kv get secret/cli/a", 0, "deletion_time 2"},
		{"kv delete -versions=1 secret/cli/a", 0, "Success!"},
		{"kv undelete -versions=1,2 secret/cli/a", 0, "Success!"},
		{"kv rollback -version=1 secret/cli/a", 0, "version 3"},
		{"kv destroy -versions=1 secret/cli/a", 0, "Success!"},
		{"kv get -version=1 secret/cli/a", 0, "destroyed true"},
		{"kv get -field=user /secret/cli/a", 0, "app"},
		{"kv metadata put -max-versions=4 secret/cli/a", 0, "Success!"},
		{"kv metadata get secret/cli/a", 0, "max_versions 4"},
		{"kv metadata delete secret/cli/a", 0, "Success!"},
		{"kv get secret/cli/a", 2, "No value found"},
		{"kv get other/a", 2, `no secrets engine is enabled at "other/"`},
		{"secrets enable pki", 2, "not supported"},
	} {
		cmd := exec.CommandContext(t.Context(), program, strings.Fields(tt.command)...)
		cmd.Env = []string{"HOME=" + home, "VAULT_ADDR=" + d.url}
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != tt.code || !strings.Contains(strings.Join(strings.Fields(string(out)), " "), tt.want) {
			t.Errorf("vault %s: %v, want exit code %d and %q:\n%s", tt.command, err, tt.code, tt.want, out)
		}
	}
}

func (d *vaultDev) testHVAC(t *testing.T) {
	const python = "../../.tools/python/bin/python"
	need.Program(t, "tools/install.sh --all", python)
	cmd := exec.CommandContext(t.Context(), python, "testdata/vault_hvac.py")
	cmd.Env = []string{"HOME=" + t.TempDir(), "VAULT_ADDR=" + d.url, "VAULT_TOKEN=" + d.token}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func (d *vaultDev) testExpiry(t *testing.T) {
	c := importOK(api.NewClient(&api.Config{Address: d.url, HttpClient: d.client}))
	c.SetToken(d.token)
	for name, renew := range map[string]func(name string){
		"patch": func(name string) { d.want(t, "PATCH secret/data/"+name, `{"data":{"b":2}}`, 200, "") },
		"undelete": func(name string) {
			d.want(t, "DELETE secret/data/"+name, "", 204, "")
			d.want(t, "PUT secret/undelete/"+name, `{"versions":[1]}`, 204, "")
		},
		"rollback": func(name string) { d.cli(t, "", "secret rollback "+name+" 1") },
	} {
		name = "expiry/" + name
		d.want(t, "PUT secret/metadata/"+name, `{"delete_version_after":"1h"}`, 204, "")
		d.want(t, "PUT secret/data/"+name, `{"data":{"a":1}}`, 200, "")
		for _, ttl := range []time.Duration{720 * time.Hour, 2 * time.Hour, 0} {
			d.want(t, "PUT secret/metadata/"+name, fmt.Sprintf(`{"delete_version_after":%q}`, ttl), 204, "")
			renew(name)
			at := importOK(c.KVv2("secret").Get(t.Context(), name)).VersionMetadata.DeletionTime
			if at.IsZero() != (ttl == 0) || ttl != 0 && time.Until(at).Round(time.Hour) != ttl {
				t.Errorf("%s with %v: the deletion time is %v", name, ttl, at)
			}
		}
	}
}

// readerOf creates a token that can read the secrets of a tenant.
func (d *vaultDev) readerOf(t *testing.T, tenant, name, flags string) vaultEndpoint {
	d.cli(t, fmt.Sprintf("kind: role\nname: %[1]s\nrules: [{verbs: [get, list, reveal], kinds: [secret]}]\n---\n"+
		"kind: binding\nname: %[1]s\nroles: [%[1]s]\nsubjects: [{token: %[1]s}]\n", name), "apply -f - -t "+tenant)
	return d.as(d.cli(t, "", "token create -t "+tenant+" "+name+" "+flags))
}

func (d *vaultDev) testQuota(t *testing.T) {
	d.cli(t, "", "tenant create limited")
	for i := range 100 {
		d.want(t, fmt.Sprintf("PUT secret/data/apps/%d/%d", i/10, i), `{"data":{}}`, 200, "", "X-Vault-Namespace: limited/default")
	}
	reader := d.readerOf(t, "limited", "app", "")
	d.cli(t, "", "tenant quota limited --max-requests 1")
	reader.want(t, "LIST secret/metadata/apps", "", 200, `"8/","9/"]`)
	importOK(0, procs.WaitUntil(within(t, time.Minute), "the quota to apply", func(context.Context) bool {
		code, _ := reader.send(t, "LIST secret/metadata/apps", "")
		return code == 429
	}))
}

// testAgent starts Vault Agent with a token that does not expire, and then replaces the token.
func (d *vaultDev) testAgent(t *testing.T) {
	// The open-source version that the other tests use has neither templates nor token_file.
	program, dir := need.Program(t, "tools/install.sh --all", "../../.tools/bin/vault-agent"), t.TempDir()
	write := func(name, text string) { importOK(0, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)) }
	first, second := d.readerOf(t, "default", "agent1", ""), d.readerOf(t, "default", "agent2", "--ttl 90d")
	write("token", first.token)
	write("agent.hcl", `auto_auth { method "token_file" { config = { token_file_path = "token" } } }
template_config { static_secret_render_interval = "1s" }
template {
  contents = "{{ with secret \"secret/data/agent\" }}{{ .Data.data.a }}{{ end }}"
  destination = "rendered"
}`)
	var log lockedBuffer
	cmd := exec.CommandContext(t.Context(), program, "agent", "-config=agent.hcl")
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, []string{"HOME=" + dir, "VAULT_ADDR=" + d.url}, &log, &log
	importOK(0, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	renders := func(value string) {
		t.Helper()
		d.cli(t, "", "secret put agent a="+value)
		if err := procs.WaitUntil(within(t, time.Minute), "the value "+value, func(context.Context) bool {
			text, _ := os.ReadFile(filepath.Join(dir, "rendered"))
			return string(text) == value
		}); err != nil {
			t.Fatalf("%v\n%s", err, log.String())
		}
	}
	for _, value := range []string{"1", "2", "3"} {
		renders(value)
	}
	if logins := strings.Count(log.String(), "authentication successful"); logins != 1 {
		t.Errorf("the agent logged in %d times", logins)
	}
	write("token", second.token)
	first.want(t, "PUT auth/token/revoke-self", "", 204, "")
	renders("4")
}
