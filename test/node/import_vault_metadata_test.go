package node

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/testio"
)

// newerVault responds like a Vault with features that the one in testvault lacks: namespaces, custom
// metadata and delete_version_after.
func newerVault(w http.ResponseWriter, r *http.Request) {
	const (
		old      = `{"created_time":"2020-01-01T00:00:00.5Z","deletion_time":""}`
		expiring = `{"created_time":"2021-01-01T00:00:00Z","deletion_time":"2099-01-01T00:00:00Z"}`
	)
	data := map[string]string{
		"sys/mounts":                `{"secret/":{"type":"kv","accessor":"kv_1","options":{"version":"2"}}}`,
		"secret/config":             `{"max_versions":20,"cas_required":true,"delete_version_after":"48h0m0s"}`,
		"secret/metadata?list=true": `{"keys":["a","b","broken","/"]}`,
		"secret/metadata/a":         `{"custom_metadata":{"owner":"shop"},"delete_version_after":"1h0m0s","versions":{"7":` + old + `}}`,
		"secret/data/a?version=7":   `{"data":{"n":9007199254740993,"f":1.10}}`,
		"secret/metadata/b":         `{"custom_metadata":null,"delete_version_after":"0s","versions":{"1":` + expiring + `}}`,
		"secret/data/b?version=1":   `{"data":{"a":"CANARY"}}`,
		"secret/metadata/broken":    `CANARY`,
	}[strings.TrimPrefix(r.URL.RequestURI(), "/v1/")]
	if data == "" || r.Method != http.MethodGet || r.Header.Get("X-Vault-Namespace") != "team" || r.Header.Get("X-Vault-Token") != "token" {
		http.Error(w, "CANARY", http.StatusForbidden)
		return
	}
	fmt.Fprintf(w, `{"data":%s}`, data)
}

func TestImportVault_MetadataOverTLS(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(newerVault))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{MaxVersion: tls.VersionTLS12} // as in older versions of Vault
	server.StartTLS()
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	testio.WriteFile(t, ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	withSecretCLI(t, func(s secretCLI) {
		useVault(t, server.URL, "token")
		if _, text, code := s.run(t, "", "import", "vault"); code != 6 || !strings.Contains(text, "VAULT_CACERT") {
			t.Errorf("without the CA: exit %d, %q", code, text)
		}
		if _, text, code := s.run(t, "", "import", "vault", "--vault-cacert", ca); code != 3 || strings.Contains(text, "CANARY") {
			t.Errorf("without the namespace: exit %d, %q", code, text)
		}
		s.wantExit(t, 2, "import", "vault", "--vault-addr", strings.TrimPrefix(server.URL, "https://"))
		s.wantExit(t, 2, "import", "vault", "--concurrency", "0")
		s.wantExit(t, 4, "import", "vault", "-n", "none")
		t.Setenv("VAULT_CACERT", ca)
		t.Setenv("VAULT_NAMESPACE", "team")
		for _, result := range []string{"copied 1", "unchanged 0"} {
			s.imports(t, "", 2, map[string]string{"secret/a": result, "secret/b": result, "secret/broken": "failed 0 the response", "secret//": "failed"})
		}
		s.wantJSON(t, "a", `"labels":{"owner":"shop"}`, `"max_versions":20`, `"require_version":true`, `"ttl":"3600s"`)
		s.wantJSON(t, "b", `"ttl":"172800s"`, `"expires":"2099-01-01T00:00:00Z"`)
		s.wantField(t, "a", "n", "9007199254740993")
		s.wantField(t, "a", "f", "1.10")
		if out := s.must(t, "", "secret", "get", "a"); strings.Contains(out, "expires") {
			t.Errorf("a version that does not expire in Vault expires here:\n%s", out)
		}
		out := s.must(t, "", "secret", "put", "b", "c=1", "--merge", "--if-version", "1")
		_, text, _ := strings.Cut(strings.TrimSpace(out), "expires ")
		if at, err := time.Parse(time.RFC3339, text); err != nil || time.Until(at).Round(time.Hour) != 48*time.Hour {
			t.Errorf("a merge must start delete_version_after again: %s", out)
		}
	})
}
