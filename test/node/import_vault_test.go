package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/vault/api"

	"supercluster/migrate/vault"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testvault"
)

// vaultImport imports from a real Vault. Every value in it contains CANARY or is a number.
type vaultImport struct {
	secretCLI
	vault *testvault.Server
}

// useVault replaces the Vault settings of the environment.
func useVault(t *testing.T, address, token string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "VAULT_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("VAULT_ADDR", address)
	t.Setenv("VAULT_TOKEN", token)
}

func (v vaultImport) write(t *testing.T, path, body string) {
	t.Helper()
	if _, err := v.vault.Client.Logical().WriteBytesWithContext(t.Context(), path, []byte(body)); err != nil {
		t.Fatal(err)
	}
}

// put writes one version of secret/KEY for each suffix, with the field a=CANARY+suffix.
func (v vaultImport) put(t *testing.T, key string, suffixes ...string) {
	t.Helper()
	for _, suffix := range suffixes {
		v.write(t, "secret/data/"+key, `{"data":{"a":"CANARY`+suffix+`"}}`)
	}
}

// imports runs an import, and checks its exit code and items. want maps a source to the start of
// "RESULT VERSIONS REASON"; if it is not nil, it must list all items.
func (s secretCLI) imports(t *testing.T, line string, wantCode int, want map[string]string) vault.Report {
	t.Helper()
	out, text, code := s.run(t, "", append([]string{"import", "vault", "-o", "json"}, strings.Fields(line)...)...)
	var report vault.Report
	if err := json.Unmarshal([]byte(out), &report); err != nil || code != wantCode || strings.Contains(out+text, "CANARY") {
		t.Fatalf("%s: exit %d, want %d (error %v)\n%s%s", line, code, wantCode, err, out, text)
	}
	if want != nil && len(report.Items) != len(want) {
		t.Errorf("%s: want %d items: %s", line, len(want), out)
	}
	for _, item := range report.Items {
		got := fmt.Sprintf("%s %d %s", item.Result, item.Versions, item.Reason)
		if start, ok := want[item.Source]; want != nil && (!ok || !strings.HasPrefix(got, start)) {
			t.Errorf("%s: %s is %q, want %q", line, item.Source, got, start)
		}
	}
	return report
}

func (v vaultImport) testAllMounts(t *testing.T) {
	want := map[string]string{
		"old/app/types": "copied 1", "secret/empty": "copied 1", "secret/deleted": "skipped 0 its current version is deleted",
		"secret/destroyed": "skipped 0 its current version is destroyed", "secret/bare": "skipped 0 it has only metadata",
	}
	names := []string{"db", "db/main", "with space/ x ", "größe/秘密", "100%", "a%2Fb", "a#b", "a?b=c&d", "a+b", "data/metadata"}
	for _, name := range names {
		v.put(t, name, name)
		want["secret/"+name] = "copied 1"
	}
	v.write(t, "sys/mounts/old", `{"type":"kv"}`)
	v.write(t, "sys/mounts/transit", `{"type":"transit"}`)
	v.write(t, "old/app/types", `{"big":123456789012345678901234567890,"on":true,"none":null,"list":[1,{"a":"b"}],"text":"12","data":"CANARY\n"}`)
	v.write(t, "secret/data/empty", `{"data":{}}`)
	v.write(t, "secret/metadata/bare", `{"max_versions":2}`)
	v.write(t, "secret/metadata/db", `{"max_versions":3,"cas_required":true}`)
	v.put(t, "deleted", "1")
	v.write(t, "secret/delete/deleted", `{"versions":[1]}`)
	v.put(t, "destroyed", "1", "2")
	v.write(t, "secret/destroy/destroyed", `{"versions":[2]}`)

	v.imports(t, "--dry-run", 0, want)
	if out := v.must(t, "", "secret", "list", "--deleted", "-o", "json"); out != "[]\n" {
		t.Fatalf("a dry run wrote %s", out)
	}
	for _, item := range v.imports(t, "", 0, want).Items {
		if item.Verified != (item.Result == vault.Copied) {
			t.Errorf("verified is wrong in %+v", item)
		}
	}
	for _, name := range names {
		v.wantField(t, name, "a", "CANARY"+name)
	}
	v.wantField(t, "old/app/types", "big", "123456789012345678901234567890")
	v.wantField(t, "old/app/types", "data", "CANARY\n")
	v.wantJSON(t, "old/app/types --reveal", `"json_fields":["big","list","none","on"]`)
	v.wantJSON(t, "db", `"max_versions":3`, `"require_version":true`)

	before := v.must(t, "", "secret", "list")
	table := v.must(t, "", "import", "vault")
	if !strings.Contains(table, "0 copied, 12 unchanged, 3 skipped, 0 failed") || !strings.Contains(table, "left in Vault: transit/ (transit)") ||
		!strings.Contains(table, "the Vault API serves old/ as KV version 1") {
		t.Errorf("the second import printed\n%s", table)
	}
	if after := v.must(t, "", "secret", "list"); after != before {
		t.Errorf("the second import changed\n%s\nto\n%s", before, after)
	}
	v.imports(t, "secret/db /secret/db/ old/", 0, map[string]string{"secret/db": "unchanged", "secret/db/main": "unchanged", "old/app/types": "unchanged"})
	v.imports(t, "secret/db/", 0, map[string]string{"secret/db/main": "unchanged"})
	v.imports(t, "secret/none transit typo", 4, map[string]string{
		"secret/none": "failed 0 not found", "transit": "failed 0 transit/ is a transit mount", "typo": "failed 0 the mount does not exist",
	})
}

func (s secretCLI) wantJSON(t *testing.T, line string, parts ...string) {
	t.Helper()
	out := s.must(t, "", append([]string{"secret", "get", "-o", "json"}, strings.Fields(line)...)...)
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(out), ""), part) {
			t.Errorf("secret get %s lacks %s:\n%s", line, part, out)
		}
	}
}

func (v vaultImport) testChanges(t *testing.T) {
	v.write(t, "sys/mounts/flat", `{"type":"kv"}`)
	v.write(t, "flat/a", `{"a":"1"}`)
	for _, name := range []string{"newer", "recreated", "settings", "revoked", "edited", "both", "removed"} {
		v.put(t, "c/"+name, "1")
	}
	v.imports(t, "secret/c flat", 0, nil)
	v.write(t, "flat/a", `{"a":1}`)
	v.put(t, "c/newer", "2")
	v.put(t, "c/both", "2")
	if _, err := v.vault.Client.Logical().DeleteWithContext(t.Context(), "secret/metadata/c/recreated"); err != nil {
		t.Fatal(err)
	}
	v.put(t, "c/recreated", "again")
	v.write(t, "secret/metadata/c/settings", `{"max_versions":500}`)
	v.write(t, "secret/delete/c/revoked", `{"versions":[1]}`)
	v.must(t, "", "secret", "put", "c/edited", "a=local")
	v.must(t, "", "secret", "put", "c/both", "a=local")
	v.must(t, "", "secret", "delete", "c/removed")
	v.imports(t, "secret/c flat", 5, map[string]string{
		"flat/a": "copied 1", "secret/c/newer": "copied 1", "secret/c/recreated": "copied 1",
		"secret/c/settings": "copied 0 max_versions is 100 instead of 500; takes max_versions",
		"secret/c/revoked":  "skipped 0 its current version is deleted in Vault; the secret here is still readable",
		"secret/c/edited":   "skipped 0 it has changed here", "secret/c/both": "failed 0 version 2 of the secret here",
		"secret/c/removed": "skipped 0 the imported version is deleted here",
	})
	v.wantField(t, "c/newer", "a", "CANARY2")
	v.wantField(t, "c/recreated", "a", "CANARYagain")
	v.wantField(t, "c/both", "a", "local")
	if r := v.imports(t, "secret/c --overwrite", 0, nil); r.Copied != 3 {
		t.Errorf("--overwrite: %+v", r)
	}
	v.wantField(t, "c/both", "a", "CANARY2")
	if r := v.imports(t, "secret/c flat --overwrite", 0, nil); r.Copied != 0 {
		t.Errorf("--overwrite again: %+v", r)
	}
}

func (v vaultImport) testLocalChanges(t *testing.T) {
	v.write(t, "sys/mounts/plain", `{"type":"kv"}`)
	v.write(t, "plain/a", `{"a":"1"}`)
	v.imports(t, "plain", 0, nil)
	v.must(t, "", "secret", "put", "plain/a", "a=local")
	v.imports(t, "plain", 0, map[string]string{"plain/a": "skipped 0 it has changed here since the import, but not in Vault"})
	v.write(t, "plain/a", `{"a":"2"}`)
	v.imports(t, "plain", 5, map[string]string{"plain/a": "failed 0 it has changed both here and in Vault"})
	v.wantField(t, "plain/a", "a", "local")
}

func (v vaultImport) testRemoved(t *testing.T) {
	v.write(t, "sys/mounts/retired", `{"type":"kv"}`)
	v.write(t, "retired/a", `{"a":"1"}`)
	for _, name := range []string{"r/gone", "r/both", "r/destroyed", "r2"} {
		v.put(t, name, "1")
	}
	v.imports(t, "secret/r secret/r2 retired", 0, nil)
	for _, path := range []string{"retired/a", "secret/metadata/r/gone", "secret/metadata/r/both", "secret/metadata/r2"} {
		if _, err := v.vault.Client.Logical().DeleteWithContext(t.Context(), path); err != nil {
			t.Fatal(err)
		}
	}
	v.must(t, "", "secret", "put", "r/local", "a=1")
	v.must(t, "", "secret", "delete", "r/both")
	v.must(t, "", "secret", "destroy", "--yes", "r/destroyed")
	v.says(t, "import vault secret/r --dry-run", 0, "new here")
	const gone = "skipped 0 Vault no longer has it"
	v.imports(t, "secret/r retired", 0, map[string]string{"retired/a": gone, "secret/r/gone": gone, "secret/r/destroyed": "copied 1"})
	v.imports(t, "secret/r2", 4, map[string]string{"secret/r2": "failed 0 not found in Vault; the imported secret here is still readable"})
	v.wantField(t, "r/gone", "a", "CANARY1")
}

func (v vaultImport) testAllVersions(t *testing.T) {
	v.put(t, "v/gaps", "1", "2", "3", "4")
	v.write(t, "secret/delete/v/gaps", `{"versions":[2]}`)
	v.write(t, "secret/destroy/v/gaps", `{"versions":[3]}`)
	v.put(t, "v/revoked", "1", "2")
	v.write(t, "secret/delete/v/revoked", `{"versions":[2]}`)
	v.put(t, "v/late", "1", "2")
	v.imports(t, "secret/v/late", 0, nil)
	v.imports(t, "secret/v --all-versions", 0, map[string]string{
		"secret/v/gaps": "copied 2 deleted or destroyed versions that were left out: 2", "secret/v/revoked": "copied 1", "secret/v/late": "unchanged 0 versions before 2",
	})
	v.wantField(t, "v/gaps", "a", "CANARY1", "--version", "1")
	v.wantField(t, "v/gaps", "a", "CANARY4")
	v.wantExit(t, 4, "secret", "get", "v/revoked", "--field", "a")
	v.imports(t, "secret/v --all-versions", 0, map[string]string{"secret/v/gaps": "unchanged", "secret/v/revoked": "skipped", "secret/v/late": "unchanged"})
	v.put(t, "v/gaps", "5", "6")
	v.write(t, "secret/undelete/v/revoked", `{"versions":[2]}`)
	v.imports(t, "secret/v --all-versions", 0, map[string]string{"secret/v/gaps": "copied 2", "secret/v/revoked": "copied 1", "secret/v/late": "unchanged"})
	v.wantField(t, "v/revoked", "a", "CANARY2")
}

func (v vaultImport) testOverwrite(t *testing.T) {
	for _, limit := range []string{"1", "3"} {
		name := "w/" + limit
		v.write(t, "secret/metadata/"+name, `{"max_versions":`+limit+`}`)
		v.put(t, name, "1", "2", "3")
		v.must(t, "", "secret", "put", name, "a=local")
		v.imports(t, "--overwrite --all-versions secret/"+name, 0, map[string]string{"secret/" + name: "copied 1 replaces version 1"})
		v.imports(t, "--overwrite --all-versions secret/"+name, 0, map[string]string{"secret/" + name: "unchanged"})
		v.wantField(t, name, "a", "CANARY3")
		v.must(t, "", "secret", "rollback", name)
		v.wantField(t, name, "a", "local")
	}
	v.write(t, "flat/single", `{"a":"CANARY"}`)
	v.must(t, "", "secret", "put", "flat/single", "a=local", "--max-versions", "1")
	v.imports(t, "--overwrite flat/single", 5, map[string]string{"flat/single": "failed 0 overwriting would destroy version 1"})
}

func (v vaultImport) testUnfinishedDelete(t *testing.T) {
	v.put(t, "u", "1", "2")
	v.write(t, "secret/delete/u", `{"versions":[2]}`)
	v.must(t, `{"kind":"role","name":"keeper","rules":[{"verbs":["get","put"],"kinds":["secret"]}]}`, "apply", "-f", "-")
	v.must(t, `{"kind":"binding","tenant":"default","name":"keeper","roles":["keeper"],"subjects":[{"token":"keeper"}]}`, "apply", "-f", "-")
	t.Run("denied", func(t *testing.T) {
		t.Setenv("SUPERCLUSTER_TOKEN", strings.TrimSpace(v.must(t, "", "token", "create", "keeper")))
		v.imports(t, "secret/u --all-versions", 3, map[string]string{"secret/u": "failed 0"})
		v.wantExit(t, 4, "secret", "get", "u")
	})
	v.imports(t, "secret/u --all-versions", 0, map[string]string{"secret/u": "copied 1"})
	for _, line := range []string{"secret/u --all-versions", "secret/u"} {
		v.must(t, "", "secret", "undelete", "u") // as if the import had stopped before its last step
		v.imports(t, line, 0, map[string]string{"secret/u": "copied 0"})
		v.wantExit(t, 4, "secret", "get", "u", "--field", "a")
	}
	v.must(t, "", "secret", "rollback", "u", "--version", "1")
	v.imports(t, "secret/u --all-versions", 0, map[string]string{"secret/u": "skipped"})
	v.wantField(t, "u", "a", "CANARY1")
}

func (v vaultImport) testCollisions(t *testing.T) {
	v.write(t, "sys/mounts/team", `{"type":"kv"}`)
	v.write(t, "team/x", `{"a":"CANARY1"}`)
	v.write(t, "team/large", `{"a":"CANARY`+strings.Repeat("x", 1<<20)+`"}`)
	v.put(t, "team/x", "2")
	v.imports(t, "team/x secret/team --prefix both", 5,
		map[string]string{"team/x": "failed 0 secret/team/x would get", "secret/team/x": "failed 0 team/x would get"})
	v.imports(t, "secret/team", 0, map[string]string{"secret/team/x": "copied 1"})
	v.imports(t, "team/x", 0, map[string]string{"team/x": "copied 1"})
	v.wantField(t, "_vault-mounts/team/x", "a", "CANARY1")
	v.wantField(t, "team/x", "a", "CANARY2")
	v.imports(t, "team --root-mount team --prefix moved/", 2, map[string]string{"team/x": "copied 1", "team/large": "failed 0 value: a field of a secret must not exceed"})
	v.wantField(t, "moved/x", "a", "CANARY1")
}

func (v vaultImport) testLimitedTokens(t *testing.T) {
	for _, name := range []string{"open", "denied", "hidden/x", "dataonly"} {
		v.put(t, "l/"+name, "1")
	}
	policy := `path "secret/*" { capabilities = ["read", "list"] }`
	for _, path := range []string{"data/l/denied", "metadata/l/hidden/*", "metadata/l/dataonly"} {
		policy += fmt.Sprintf("\npath \"secret/%s\" { capabilities = [\"deny\"] }", path)
	}
	if err := v.vault.Client.Sys().PutPolicyWithContext(t.Context(), "limited", policy); err != nil {
		t.Fatal(err)
	}
	token, err := v.vault.Client.Auth().Token().CreateWithContext(t.Context(), &api.TokenCreateRequest{Policies: []string{"limited"}})
	if err != nil {
		t.Fatal(err)
	}
	useVault(t, v.vault.URL, "")
	v.wantExit(t, 3, "import", "vault")
	testio.WriteFile(t, filepath.Join(os.Getenv("HOME"), ".vault-token"), "\ufeff"+token.Auth.ClientToken+"\r\n")
	if r := v.imports(t, "--dry-run --prefix limited", 3, nil); r.Copied < 2 || r.Failed != 2 || len(r.Warnings) != 1 {
		t.Errorf("without sys/mounts: %+v", r)
	}
	v.must(t, `{"kind":"role","name":"importer","rules":[{"verbs":["get","put"],"kinds":["secret"]}]}`, "apply", "-f", "-")
	v.must(t, `{"kind":"binding","tenant":"default","name":"importer","roles":["importer"],"subjects":[{"token":"importer"}]}`, "apply", "-f", "-")
	t.Setenv("SUPERCLUSTER_TOKEN", strings.TrimSpace(v.must(t, "", "token", "create", "importer")))
	// This token cannot read which roles were imported earlier.
	v.imports(t, "secret/l/open", 3, map[string]string{"secret/l/open": "failed 0 cannot verify"})
	v.imports(t, "secret/l --force", 3, map[string]string{
		"secret/l/open": "copied 1 not read back", "secret/l/dataonly": "copied 1 its settings were not copied",
		"secret/l/denied": "failed 0 Vault returned 403", "secret/l/hidden/": "failed 0 cannot list the folder",
	})
	v.imports(t, "secret/l/open secret/l/dataonly", 0, map[string]string{"secret/l/open": "unchanged", "secret/l/dataonly": "unchanged"})
	t.Setenv("VAULT_TOKEN", "invalid")
	v.wantExit(t, 3, "import", "vault")
}

func (v vaultImport) testOutage(t *testing.T) {
	const total = 20
	for i := range total {
		v.put(t, fmt.Sprintf("o/%02d", i), "1")
	}
	target, err := url.Parse(v.vault.URL)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }, Transport: transport}
	var reads, failFrom, failTo atomic.Int64
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/data/") {
			reads.Add(1)
		}
		if n := reads.Load(); n >= failFrom.Load() && n <= failTo.Load() {
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	defer front.Close()
	line := "secret/o/ --concurrency 1 --vault-addr " + front.URL
	t.Setenv("VAULT_MAX_RETRIES", "2")
	failFrom.Store(6)
	failTo.Store(1000)
	r := v.imports(t, line, 6, nil)
	if r.Copied != 5 || r.Failed != total-5 || !strings.Contains(r.Items[5].Reason, "cannot reach Vault") || !strings.Contains(r.Items[total-1].Reason, "not attempted") {
		t.Errorf("during the outage: %+v", r)
	}
	reads.Store(0)
	failTo.Store(7) // two attempts fail
	if r := v.imports(t, line, 0, nil); r.Unchanged != 5 || r.Copied != total-5 {
		t.Errorf("after the outage: %+v", r)
	}
	if err := v.vault.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	t.Setenv("VAULT_MAX_RETRIES", "0")
	v.wantExit(t, 6, "import", "vault")
}
