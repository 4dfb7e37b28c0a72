package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"supercluster/migrate/consul"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

const consulRootToken = "CANARY-root"

// consulSide is the Consul API of either product.
type consulSide struct{ url, token, query string }

func (s consulSide) try(ctx context.Context, method, path, body string) (status int, text string, err error) {
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	req, err := http.NewRequestWithContext(ctx, method, s.url+"/v1/"+path+separator+s.query, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	req.Close = true
	req.Header.Set("X-Consul-Token", s.token)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer func() { _ = res.Body.Close() }()
	data, err := io.ReadAll(res.Body)
	return res.StatusCode, string(data), err
}

func (s consulSide) do(t *testing.T, method, path, body string) string {
	t.Helper()
	status, text, err := s.try(t.Context(), method, path, body)
	if err != nil || status != http.StatusOK && (status != http.StatusNotFound || method != http.MethodGet) {
		t.Fatalf("%s %s: %d %s (error %v)", method, path, status, text, err)
	}
	return text
}

func (s consulSide) put(t *testing.T, path, body string) string {
	t.Helper()
	return s.do(t, http.MethodPut, path, body)
}

// want requires texts in a response. One that starts with ! must not be in it.
func (s consulSide) want(t *testing.T, path string, texts ...string) {
	t.Helper()
	got := strings.Join(strings.Fields(s.do(t, http.MethodGet, path, "")), "")
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(got, text) == absent {
			t.Errorf("%s: contains %q is %t: %.2000s", path, text, absent, got)
		}
	}
}

func jsonField(t *testing.T, body, name string) string {
	t.Helper()
	var fields map[string]any
	if err := json.Unmarshal([]byte(body), &fields); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(fields[name])
}

// startImportedConsul runs a real Consul whose ACLs deny by default, and which accepts values of 1 MiB.
func startImportedConsul(t *testing.T, settings ...string) consulSide {
	program := need.Program(t, "tools/third-party.sh consul", "consul", "../../.tools/bin/consul")
	group := procs.GroupFor(t)
	ports, err := procs.FreePorts(3)
	if err != nil {
		t.Fatal(err)
	}
	process, err := group.Start("consul", program, "agent", "-dev", "-bind=127.0.0.1", "-node=old-server", "-hcl", fmt.Sprintf(`
		disable_update_check = true
		ports { http = %d, server = %d, serf_lan = %d, serf_wan = -1, dns = -1, grpc = -1 }
		limits { kv_max_value_size = 1048576 }
		acl { enabled = true, default_policy = "deny", tokens { master = %[4]q, agent = %[4]q } }
		%s`, ports[0], ports[1], ports[2], consulRootToken, strings.Join(settings, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	s := consulSide{url: fmt.Sprint("http://127.0.0.1:", ports[0]), token: consulRootToken}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := procs.WaitUntil(ctx, "consul", func(ctx context.Context) bool {
		_, nodes, _ := s.try(ctx, http.MethodGet, "catalog/service/consul", "")
		status, _, _ := s.try(ctx, http.MethodGet, "acl/tokens", "")
		return status == http.StatusOK && strings.Contains(nodes, "old-server")
	}, process); err != nil {
		t.Fatal(err)
	}
	return s
}

// consulImport imports from a real Consul into one namespace.
type consulImport struct {
	secretCLI
	old, here consulSide
	namespace string
}

// in returns the import into a new namespace.
func (c consulImport) in(t *testing.T, namespace string) consulImport {
	c.must(t, "", "namespace", "create", namespace)
	c.namespace, c.here.query = namespace, "ns="+namespace
	return c
}

// imports runs an import and checks its exit code. items has the start of "KIND NAME: RESULT: REASON" for each item.
func (c consulImport) imports(t *testing.T, flags string, wantCode int, items ...string) consul.Report {
	t.Helper()
	out, text, code := c.run(t, "", append([]string{"import", "consul", "-n", c.namespace, "-o", "json"}, strings.Fields(flags)...)...)
	var report consul.Report
	if err := json.Unmarshal([]byte(out), &report); err != nil || code != wantCode || strings.Contains(out+text, "CANARY") || len(report.Items) != len(items) {
		t.Fatalf("%s: exit %d, want %d and %d items (error %v)\n%.5000s%s", flags, code, wantCode, len(items), err, out, text)
	}
	for i, item := range report.Items {
		if got := fmt.Sprintf("%s %s: %s: %s", item.Kind, item.Name, item.Result, item.Reason); !strings.HasPrefix(got, items[i]) {
			t.Errorf("%s: got %q, want %q", flags, got, items[i])
		}
	}
	return report
}
