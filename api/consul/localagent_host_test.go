//go:build integration

package consul_test

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"codeberg.org/miekg/dns"

	"supercluster/api/server"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// handled waits until the handlers of watches have written a text to a file, and returns its lines.
func handled(t *testing.T, path, text string) (lines []string) {
	t.Helper()
	wait.For(t, patience, "a handler has received "+text, func() bool {
		content, _ := os.ReadFile(path) // it may not exist yet
		lines = strings.Split(strings.TrimSpace(string(content)), "\n")
		return strings.Contains(string(content), text) && strings.HasSuffix(string(content), "\n")
	})
	return lines
}

func TestLocalAgent_RunsWatches(t *testing.T) {
	t.Parallel()
	dir, posts := t.TempDir(), make(chan string, 100)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the test fails without it
		posts <- fmt.Sprint(r.Method, " ", r.Header.Get("X-Team"), " ", r.Header.Get("X-Consul-Index") != "", " ", string(body))
	}))
	defer receiver.Close()
	script := func(name, parameters string) string {
		return fmt.Sprintf(`{ %s, handler = "test ${CONSUL_INDEX:-0} != 0 && /bin/cat >> %s" },`, parameters, filepath.Join(dir, name))
	}
	kept := script("key", `type = "key", key = "app/a"`) + script("event", `type = "event", name = "deploy"`) +
		script("tree", `type = "keyprefix", prefix = "app/"`) + script("nodes", `type = "nodes"`) + script("services", `type = "services"`) +
		script("checks", `type = "checks", state = "warning"`) + fmt.Sprintf(
		`{ type = "service", service = "web", tag = "v1", passingonly = true, handler_type = "http", http_handler_config { path = %q, header { x-team = ["a"] } } },`,
		receiver.URL)
	a := newLocalAgent(t, newClient(t)).file("a.hcl", "watches = ["+kept+script("removed", `type = "key", key = "app/a"`)+"]").started()
	for name, text := range map[string]string{"key": "null", "tree": "null", "removed": "null", "event": "[]", "nodes": "host-1"} {
		handled(t, filepath.Join(dir, name), text)
	}
	if got := <-posts; got != "POST a true []\n" {
		t.Errorf("the HTTP handler first got %q", got)
	}

	a.file("a.hcl", "watches = ["+kept+script("added", `type = "key", key = "app/a"`)+"]").put("/v1/agent/reload", nil)
	handled(t, filepath.Join(dir, "added"), "null")
	a.put("/v1/kv/app/b", "other")
	a.put("/v1/kv/app/a", "1")
	if lines := handled(t, filepath.Join(dir, "key"), `"Value":"MQ=="`); len(lines) != 2 || lines[1][0] != '{' {
		t.Errorf("the handler of the key got %q", lines)
	}
	handled(t, filepath.Join(dir, "tree"), "app/b")
	handled(t, filepath.Join(dir, "added"), "app/a")

	a.put("/v1/event/fire/deploy", "one")
	handled(t, filepath.Join(dir, "event"), "b25l")
	a.put("/v1/event/fire/deploy", "two")
	if lines := handled(t, filepath.Join(dir, "event"), "dHdv"); len(lines) != 3 || strings.Contains(lines[2], "b25l") {
		t.Errorf("the handler of events got %q", lines)
	}

	a.put("/v1/agent/service/register", `{"ID": "untagged", "Name": "web"}`)
	a.put("/v1/agent/service/register", `{"ID": "slow", "Name": "web", "Tags": ["v1"], "Check": {"TTL": "1h", "Status": "warning"}}`)
	a.put("/v1/agent/service/register", `{"ID": "good", "Name": "web", "Tags": ["v1"]}`)
	for got := ""; !strings.Contains(got, `"good"`); {
		if got = <-posts; strings.Contains(got, "untagged") || strings.Contains(got, "slow") {
			t.Fatalf("the HTTP handler got %s", got)
		}
	}
	handled(t, filepath.Join(dir, "checks"), "service:slow")
	handled(t, filepath.Join(dir, "services"), `"web":["v1"]`)
	if lines := handled(t, filepath.Join(dir, "removed"), "null"); len(lines) != 1 {
		t.Errorf("a watch that the reload removed got %q", lines)
	}

	for watch, problem := range map[string]string{
		`type = "keys", args = ["x"]`:             "the type of a watch must be",
		`type = "key", args = ["x"]`:              "requires key",
		`type = "nodes", key = "a", args = ["x"]`: `unknown key "key"`,
		`type = "nodes"`:                          "requires either args or handler",
		`type = "nodes", handler_type = "http", http_handler_config { path = "ftp://secret" }`: "must be an http or https URL",
	} {
		a.file("a.hcl", "\nwatches = [{"+watch+"}]").do(http.MethodPut, "/v1/agent/reload", nil).
			want(http.StatusInternalServerError, problem).want(http.StatusInternalServerError, "a.hcl:2")
	}
}

func TestLocalAgent_OnlyPassing(t *testing.T) {
	t.Parallel()
	a := newLocalAgent(t, newClient(t)).withDNS().started()
	a.put("/v1/agent/service/register", `{"ID": "a", "Name": "web", "Address": "192.0.2.1", "Check": {"TTL": "1h", "Status": "passing"}}`)
	a.put("/v1/agent/service/register", `{"ID": "b", "Name": "web", "Address": "192.0.2.2", "Check": {"TTL": "1h", "Status": "warning"}}`)
	for _, want := range []int{2, 1, 2} {
		a.file("a.hcl", fmt.Sprintf("dns_config { only_passing = %t }", want == 1)).put("/v1/agent/reload", nil)
		if got := a.resolve("udp", "web.service.consul.", dns.TypeA).Answer; len(got) != want || !strings.Contains(fmt.Sprint(got), "192.0.2.1") {
			t.Errorf("got %v, want %d records", got, want)
		}
	}
}

func TestLocalAgent_ListensOnClientAddresses(t *testing.T) {
	t.Parallel()
	ports, err := procs.FreePorts(1)
	a, dir := newLocalAgent(t, newClient(t)), t.TempDir()
	a.server.must(err)
	log, err := os.Create(filepath.Join(dir, "log"))
	a.server.must(err)
	t.Cleanup(func() { _ = log.Close() })
	a.settings.HTTP, a.options.Log = "", slog.New(slog.NewTextHandler(log, nil))
	a.file("a.hcl", fmt.Sprintf("client_addr = \"127.0.0.1 127.0.0.2\"\nports { http = %d }", ports[0])).started()
	for _, host := range []string{"127.0.0.1", "127.0.0.2"} {
		a.client.url = fmt.Sprintf("http://%s:%d", host, ports[0])
		a.get("/v1/agent/self").want(http.StatusOK, "host-1")
	}
	a.server.must(a.stop())
	if text := string(readFile(t, dir, "log")); strings.Contains(text, "not limited to loopback") {
		t.Errorf("the log is %s", text)
	}
}

// registerAgentNode registers a node with a service, and with a serfHealth check that has some fields.
func registerAgentNode(c *client, name, serf string) {
	c.put("/v1/catalog/register", fmt.Sprintf(
		`{"Node": %q, "Address": "192.0.2.1", "Service": {"Service": "on-%[1]s"}, "Check": {"CheckID": "serfHealth", "Name": "Serf", %s}}`, name, serf))
}

func TestForceLeave_RemovesOnlyFailedAgents(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	a := newLocalAgent(t, c).started()
	registerAgentNode(c, "failed", `"Status": "critical", "Definition": {"TTL": "1h"}`)
	c.put("/v1/catalog/register", `{"Node": "external", "Address": "192.0.2.2"}`)
	a.with(c.as("reader")).do(http.MethodPut, "/v1/agent/force-leave/failed", nil).want(http.StatusForbidden, "Permission denied")
	for _, name := range []string{"failed?prune", "host-1", serverName} {
		a.put("/v1/agent/force-leave/"+name, nil)
	}
	for _, name := range []string{"failed", "external"} {
		a.do(http.MethodPut, "/v1/agent/force-leave/"+name, nil).want(http.StatusInternalServerError, "No node found")
	}
	c.omits("/v1/catalog/services", "on-failed")
	c.get("/v1/catalog/nodes").want(http.StatusOK, "host-1").want(http.StatusOK, "external")
}

func TestDeadNodes_AreRemoved(t *testing.T) {
	t.Parallel()
	c := ownServer(t, func(cfg *server.Config) { cfg.Limits.DeadNodeTimeout = 200 * time.Millisecond }).newClient(t)
	registerAgentNode(c, "alive", `"Status": "passing", "Definition": {"TTL": "1h"}`)
	registerAgentNode(c, "imported", `"Status": "critical"`)
	registerAgentNode(c, "dead", `"Status": "passing", "Definition": {"TTL": "1s"}`)
	wait.For(t, patience, "the dead node is removed", func() bool { return !strings.Contains(c.get("/v1/catalog/nodes").body, "dead") })
	c.omits("/v1/catalog/services", "on-dead")
	c.get("/v1/catalog/services").want(http.StatusOK, "on-alive").want(http.StatusOK, "on-imported")
}
