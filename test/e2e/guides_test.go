//go:build full

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// guides lists the pages in docs/guides whose `sh guide` blocks are run, with the arguments of the
// server that each requires and the output that it promises.
var guides = []struct {
	page, server string
	wants        []string
}{
	{"../getting-started/access-control", "dev", []string{
		"admin in tenant shop (binding admins)", "another tenant: exit code 3", `allowed: binding "ci" of tenant "shop", role "web-config"`,
		"check: exit code 3", "outside the role: exit code 3", `{"name":"shop/token:ci"`, "revoked: exit code 3",
	}},
	{"../getting-started/secrets", "dev", []string{
		"current: second-password", "deleted: exit code 4", "outside the role: exit code 3", "the application got first-password",
		"previous: first-password", "through Vault's API: app", "written by vault: from-vault",
	}},
	{"../getting-started/service-mesh", "dev --regions 2", []string{
		"db in dc1, called by spiffe://", "/ns/default/service/web\n", "plaintext: refused", "denied: 403", "check: exit code 3", "db in dc2, called by spiffe://",
	}},
	{"agent", "dev", []string{"hello 1000000 debug", "max_items = 1000000\ntimeout = 30s\nbackend = 127.0.0.1:9001\n", "\nreloaded\n", "\napp\n"}},
	{"api-keys-and-jwt", "dev", []string{"no credentials: 401", "API key: 200", "token: 200", "wrong token: 401"}},
	{"canary-release", "dev", []string{
		"with the header: hello from web-next\n", "after the promotion: hello from web-next\n", "after the rollback: hello from web\n",
	}},
	{"config-schemas", "dev", []string{"shop/old  at '/limit': minimum: got 0, want 1", "rejected with exit code 2"}},
	{"configuration-store", "dev", []string{"\n{\"limit\": 10}", "then ran", "else ran"}},
	{"feature-flags", "dev", []string{"TARGETING_MATCH  staff", `"value":true,"variant":"on"`, "payments fail"}},
	{"firewall", "dev", []string{"detect: 200", "block: 403", "exception: 200"}},
	{"https-gateway", "dev", []string{"\nhello from web\n", " https://shop.example:10443/\n"}},
	{"keys", "dev", []string{"\npending\n", "deleted 1 key", "then ran", "aGVsbG8="}},
	{"locks", "dev", []string{"running with token", "busy: exit code 5", "fenced off: exit code 5", "the limit is 2 holders", "key: workers/a"}},
	{"rate-limiting", "dev", []string{"\n200 200 200 429", "x-ratelimit-limit: 3", "retry-after: "}},
	{"regional-failover", "dev --regions 3", []string{"\nhello from dc2\n"}},
	{"roles", "dev", []string{`allowed: binding "developers-edit"`, `denied: missing permission: put route "web"`, "registered cart/", "token:prometheus"}},
	{"service-discovery", "dev", []string{"\n127.0.0.1\n", " 9002 7f000001.addr.sc.internal.", "404 File not found"}},
	{"webhooks", "dev", []string{"supercluster.config.put shop/limit", "the receiver responded with 204"}},
}

// withoutEnvoy puts a program that fails in Envoy's place.
const withoutEnvoy = `ln -s /bin/false "$HOME/envoy"; PATH=$HOME:$PATH` + "\n"

// The commands of each task guide work as written, in an empty directory.
func TestGuides(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes about a minute: run it without -short")
	}
	abs := prepared(t, "curl", "dig", "openssl", "python3")
	path := filepath.Join(abs, "bin") + ":" + filepath.Join(abs, ".tools", "bin") + ":" + os.Getenv("PATH")
	for _, g := range guides {
		t.Run(filepath.Base(g.page), func(t *testing.T) {
			// The trace of commands would be interleaved with their output and repeat the expected texts.
			script := "set +x\ntrap 'echo \"failed: $BASH_COMMAND\"' ERR\n" + commands(t, "docs/guides/"+g.page+".md", "guide")
			if strings.HasSuffix(g.page, "/service-mesh") { // it promises to need no Envoy
				script = withoutEnvoy + script
			}
			typed(t, checkout(t, abs), []string{"PATH=" + path, "HOME=" + t.TempDir()}, fmt.Sprintf(harness, g.server, script), g.wants...)
		})
	}
}
