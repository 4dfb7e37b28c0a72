//go:build integration

package consul_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/api/consul/agents"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/consulname"
	"supercluster/test/testutil/wait"
)

// loses waits until the response to a GET no longer contains a text.
func (c *client) loses(path, text string) {
	c.t.Helper()
	wait.For(c.t, patience, path+" has no "+text, func() bool { return !strings.Contains(c.get(path).body, text) })
}

func TestLocalAgent_CopiedDataDirectory(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	first := newLocalAgent(t, server).file("a.hcl", `service { name = "first" }`)
	first.settings.LeaveOnTerminate = new(false)
	first.started().must(first.stop())
	first.started().server.shows(hostServices, "first")
	copyOf := func(dir string) string {
		to := t.TempDir()
		for _, name := range []string{"node-id", "stopped-run"} {
			server.must(os.WriteFile(filepath.Join(to, name), readFile(t, dir, name), 0o600))
		}
		return to
	}
	for _, node := range []string{"host-1", "host-2"} {
		clone := newLocalAgent(t, server)
		clone.settings.Node, clone.settings.DataDir = node, copyOf(first.settings.DataDir)
		if clone.run() == nil { // a slow server lets it start first
			wait.For(clone.t, patience, "the clone has stopped", func() bool { _, err := clone.send(t.Context(), http.MethodGet, "/", nil); return err != nil })
		}
		if err := clone.stop(); !fault.Is(err, fault.Exists) || !strings.Contains(err.Error(), "node-id") {
			t.Errorf("%s: got %v", node, err)
		}
	}
	server.get(hostServices).want(http.StatusOK, "first")
	server.omits("/v1/catalog/nodes", "host-2")
	afterReboot := fmt.Sprintf(`{"Node": {"Node": "host-1", "ID": %q, "Address": "127.0.0.7"}, "TTL": "1m", "Process": {"Run": "r", "Boot": "b"}}`,
		readFile(t, first.settings.DataDir, "node-id"))
	server.do(http.MethodPut, agents.HeartbeatPath, afterReboot).want(http.StatusLocked, "reserved")

	first.must(first.stop())
	first.must(os.Remove(filepath.Join(first.settings.DataDir, "stopped-run"))) // as if it had been killed
	first.started().shows("/v1/agent/self", `"registered":"true"`)
	first.must(first.stop())
	first.settings.DataDir = copyOf(first.settings.DataDir) // a stopped agent can move
	first.started().shows("/v1/agent/self", `"registered":"true"`)
}

func TestLocalAgent_LastChangeOfMaintenanceWins(t *testing.T) {
	t.Parallel()
	const onAgent, inCatalog = "/v1/agent/checks", "/v1/health/node/host-1"
	node := consulname.Node("host-1")
	for _, tt := range []struct{ path, service, id string }{
		{"/v1/agent/service/maintenance/web", "web", consulname.Instance("web", node)}, {"/v1/agent/maintenance", consulname.NodeService, node},
	} {
		t.Run(tt.service, func(t *testing.T) {
			t.Parallel()
			server := newClient(t)
			a := newLocalAgent(t, server).file("a.hcl", `service { name = "web" }`).started()
			native := func(enable bool, reason string) {
				_, err := pb.NewRegistryServiceClient(server.conn).SetMaintenance(t.Context(), &pb.SetMaintenanceRequest{
					Tenant: server.tenant, Namespace: server.namespace, Service: tt.service, Id: tt.id, Enable: enable, Reason: reason,
				})
				server.must(err)
			}
			server.shows(hostServices, "web")
			a.put(tt.path+"?enable=true&reason=first", nil)
			native(false, "")
			a.loses(onAgent, "first")
			server.omits(inCatalog, "first")

			native(true, "second")
			a.shows(onAgent, "second")
			a.put(tt.path+"?enable=true&reason=third", nil)
			server.shows(inCatalog, "third")
			native(true, "fourth")
			a.shows(onAgent, "fourth")

			a.must(a.stop()) // which removes the node
			a.started().server.shows(inCatalog, "fourth")
			a.put(tt.path+"?enable=false", nil)
			server.loses(inCatalog, "fourth")
			a.omits(onAgent, "fourth")
		})
	}
}

func TestLocalAgent_ScriptsAreOffByDefault(t *testing.T) {
	t.Parallel()
	a := newLocalAgent(t, newClient(t)).file("a.hcl", `check { name = "c", args = ["/bin/sh", "-c", "echo script-ran"], interval = "1s" }`)
	if err := a.run(); err == nil || !strings.Contains(err.Error(), "a.hcl:1") || !strings.Contains(err.Error(), "enable_local_script_checks") {
		t.Fatalf("got %v", err)
	}
	a.settings.LocalScriptChecks = new(true)
	a.started().shows("/v1/agent/checks", "script-ran")
}

func TestLocalAgent_ReloadReportsRejectedTokens(t *testing.T) {
	t.Parallel()
	const foreign = `"5f3c1a52-0000-4000-8000-000000000001"`
	server := newClient(t)
	a := newLocalAgent(t, server).started()
	for _, text := range []string{"service { name = \"web\"\ntoken = " + foreign + " }", "acl { tokens {\ndefault = " + foreign + " } }"} {
		a.file("a.hcl", text).do(http.MethodPut, "/v1/agent/reload", nil).want(http.StatusInternalServerError, "a.hcl:2: the servers reject this token")
		a.omits("/v1/agent/services", "web")
	}
	a.file("a.hcl", fmt.Sprintf(`service { name = "web", token = %q }`, server.as("reader").token))
	a.do(http.MethodPut, "/v1/agent/reload", nil).want(http.StatusInternalServerError, `a.hcl:1: service "web"`)
}

func TestLocalAgent_RestartDuringAnOutage(t *testing.T) {
	t.Parallel()
	const pass, register, services = "/v1/agent/check/pass/service:web", "/v1/agent/service/register", "/v1/agent/services"
	server := newClient(t)
	writer, reader := server.as("editor"), server.as("reader")
	a := newLocalAgent(t, server).file("a.hcl", `service { name = "web", check { ttl = "1h" } }`).started()
	a.with(writer).put(pass, nil)
	a.disconnect()
	a.with(reader).put(register, `{"Name": "denied-before"}`)
	a.must(a.stop())

	a.must(a.run())
	a.with(writer).put(pass, nil)
	a.with(reader).do(http.MethodPut, pass, nil).want(http.StatusForbidden, "")
	a.with(writer).put(register, `{"Name": "allowed"}`)
	for range 6 {
		a.with(reader).put(register, `{"Name": "denied-after"}`)
	}
	a.cut.Store(false)
	server.shows(hostServices, "allowed")
	a.loses(services, "denied")
	a.get(services).want(http.StatusOK, "allowed")
}

func TestLocalAgent_WarnsOfTokensAtTheStart(t *testing.T) {
	t.Parallel()
	const foreign = "5f3c1a52-0000-4000-8000-000000000001"
	dir := t.TempDir()
	a := newLocalAgent(t, newClient(t)).withDNS().file("a.hcl", fmt.Sprintf("acl { tokens { dns = %q } }", foreign))
	log, err := os.Create(filepath.Join(dir, "log"))
	a.server.must(err)
	t.Cleanup(func() { _ = log.Close() })
	a.options.Log = slog.New(slog.NewTextHandler(log, nil))
	a.started()
	wait.For(t, patience, "the agent warns about DNS", func() bool { return strings.Contains(string(readFile(t, dir, "log")), "DNS queries will be refused") })
	text := string(readFile(t, dir, "log"))
	if !strings.Contains(text, "a.hcl:1: the servers reject") || strings.Contains(text, foreign) {
		t.Errorf("the log is %s", text)
	}
}
