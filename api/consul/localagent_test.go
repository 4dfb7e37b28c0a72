//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"codeberg.org/miekg/dns"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

const hostServices = "/v1/catalog/node/host-1"

func TestLocalAgent_ServesItsNode(t *testing.T) {
	t.Parallel()
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer backend.Close()
	server := newClient(t)
	a := newLocalAgent(t, server).file("node.json", `{"node_meta": {"rack": "r1"}, "enable_local_script_checks": true}`).file("web.hcl", fmt.Sprintf(`service {
  name = "web"
  port = 80
  check { http = %q, interval = "1s" }
  check { args = ["/bin/sh", "-c", "echo script-ran"], interval = "1s" }
}`, backend.URL)).started()
	server.shows("/v1/health/service/web?passing&node-meta=rack:r1", "script-ran")
	a.get("/v1/agent/health/service/name/web")
	a.get("/v1/agent/self").want(http.StatusOK, `"NodeName":"host-1"`).want(http.StatusOK, `"Datacenter":"dc1"`)
	a.get("/v1/agent/members").want(http.StatusOK, `"Name":"host-1"`).want(http.StatusOK, `"Name":"n1"`)

	server.put("/v1/catalog/register", `{"Node": "a-first", "Address": "127.0.0.8", "Service": {"Service": "web"}}`)
	a.get("/v1/catalog/service/web?near=_agent").want(http.StatusOK, `[{"ID":"`+string(readFile(t, a.settings.DataDir, "node-id")))
	var session struct{ ID string }
	a.put("/v1/session/create", nil).into(&session)
	a.get("/v1/session/info/"+session.ID).want(http.StatusOK, `"Node":"host-1"`)
	server.put("/v1/event/fire/here?node=host-1", nil)
	server.put("/v1/event/fire/elsewhere?node=n1", nil)
	a.shows("/v1/event/list", `"here"`)
	a.omits("/v1/event/list", "elsewhere")

	a.do(http.MethodPut, "/v1/agent/check/register", `{"Name": "x", "Args": ["/bin/true"], "Interval": "1s"}`).want(http.StatusBadRequest, "Scripts are disabled")
	a.do(http.MethodGet, "/v1/agent/services?ns=other", nil).want(http.StatusBadRequest, "--namespace")
	a.do(http.MethodPut, "/v1/agent/join/x", nil).want(http.StatusNotImplemented, "")
	for _, header := range []http.Header{{"Origin": {"http://page.example"}}, {"Host": {"rebound.example"}}} {
		foreign := *a.client
		foreign.header = header
		foreign.do(http.MethodGet, "/v1/kv/?keys", nil).want(http.StatusForbidden, "")
	}

	a.put("/v1/agent/leave", nil)
	a.must(a.stop())
	server.omits("/v1/catalog/nodes", "host-1")
}

func readFile(t *testing.T, dir, name string) []byte {
	t.Helper()
	return testio.ReadFile(t, filepath.Join(dir, name))
}

func TestLocalAgent_Reload(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	a := newLocalAgent(t, server).file("a.hcl", `service { name = "old" }`).started()
	a.put("/v1/agent/service/register", `{"Name": "from_api", "Check": {"TTL": "1h", "Status": "passing"}}`)
	a.do(http.MethodPut, "/v1/agent/service/register", `{"Name": "from.api"}`).want(http.StatusConflict, "")
	a.omits("/v1/agent/services", "from.api")

	a.file("a.hcl", "service { name = \"new\" }\nservice {\n  port = 1\n}")
	a.do(http.MethodPut, "/v1/agent/reload", nil).want(http.StatusInternalServerError, "a.hcl:2: Missing service name")
	server.get(hostServices).want(http.StatusOK, `"old"`)
	a.omits("/v1/agent/services", "new")

	a.file("a.hcl", "service { name = \"new\" }\nnode_meta { rack = \"r2\" }").put("/v1/agent/reload", nil)
	server.shows(hostServices, `"rack":"r2"`)
	server.shows(hostServices, `"new"`)
	server.omits(hostServices, `"old"`)
	server.get("/v1/health/service/from_api?passing").want(http.StatusOK, "from_api")
}

func TestLocalAgent_AntiEntropy(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	a := newLocalAgent(t, server)
	a.options.ComparePeriod = 20 * time.Millisecond
	a.started().put("/v1/agent/service/register", `{"Name": "Web", "Address": "127.0.0.9", "Port": 80, "Tags": ["b", "a"], "Meta": {"k": "v"},
		"Check": {"TTL": "1h", "Notes": "n"}, "Connect": {"SidecarService": {"Check": {"AliasService": "Web"}}}}`)
	a.put("/v1/agent/service/register", `{"Name": "db", "Tags": ["replica"], "EnableTagOverride": true}`)
	a.put("/v1/agent/check/pass/service:Web?note=fine", nil)
	a.put("/v1/agent/service/maintenance/db?enable=true&reason=backup", nil)
	server.shows("/v1/health/service/Web-sidecar-proxy?passing", "sidecar")
	a.compared()
	before := a.writes.Load()
	if a.compared(); a.writes.Load() != before {
		t.Errorf("%d writes although nothing has changed", a.writes.Load()-before)
	}

	const node = `{"Node": "host-1", "SkipNodeUpdate": true, `
	server.put("/v1/catalog/register", node+`"Service": {"Service": "db", "Tags": ["primary"], "EnableTagOverride": true}}`)
	server.put("/v1/catalog/register", node+`"Service": {"Service": "Web", "Tags": ["changed"]}}`)
	server.put("/v1/catalog/register", node+`"Service": {"Service": "stray"}, "Check": {"Name": "stray-check"}}`)
	a.compared()
	a.get("/v1/agent/services").want(http.StatusOK, `["primary"]`)
	server.get(hostServices).want(http.StatusOK, `["primary"]`).want(http.StatusOK, `["b","a"]`)
	server.omits(hostServices, "stray")
	server.omits("/v1/health/node/host-1", "stray")

	server.get("/v1/health/checks/db").want(http.StatusOK, "backup")
	a.put("/v1/agent/service/maintenance/db?enable=false", nil)
	server.omits("/v1/health/checks/db", "backup")

	a.put("/v1/agent/service/maintenance/db?enable=true&reason=restore", nil)
	server.shows("/v1/health/checks/db", "restore")
	a.put("/v1/agent/service/register?replace-existing-checks", `{"Name": "db"}`)
	server.omits("/v1/health/checks/db", "restore")

	a.put("/v1/agent/service/maintenance/db?enable=true&reason=upgrade", nil)
	server.shows("/v1/health/checks/db", "upgrade")
	a.put("/v1/agent/check/deregister/_service_maintenance:db", nil)
	server.omits("/v1/health/checks/db", "upgrade")
}

func TestLocalAgent_Outage(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	a := newLocalAgent(t, server).withDNS()
	a.settings.NodeTTL = 3 * time.Second
	a.started().put("/v1/agent/service/register", `{"Name": "web", "Port": 80}`)
	a.put("/v1/agent/service/register", `{"Name": "gone"}`)
	a.put("/v1/kv/key", "value")
	reader := a.with(server.as("reader"))
	index := a.get("/v1/kv/key?raw").index()
	a.get("/v1/health/service/web")
	wait.For(a.t, patience, "DNS has the service", func() bool { return len(a.resolve("udp", "web.service.consul.", dns.TypeA).Answer) == 1 })

	a.disconnect()
	if h := a.get("/v1/kv/key?raw&stale").want(http.StatusOK, "value").header; h.Get("X-Cache") != "HIT" || h.Get("Age") == "" || h.Get("X-Consul-KnownLeader") != "false" {
		t.Errorf("the headers are %v", h)
	}
	a.get("/v1/health/service/web").want(http.StatusOK, "127.0.0.7")
	for _, target := range []string{"/v1/kv/key?raw&consistent", "/v1/kv/key?raw&max_stale=1ns", "/v1/kv/other?stale", fmt.Sprint("/v1/kv/key?raw&stale&wait=1ms&index=", index+1)} {
		a.do(http.MethodGet, target, nil).want(http.StatusInternalServerError, "No known Consul servers")
	}
	reader.do(http.MethodGet, "/v1/kv/key?raw&stale", nil).want(http.StatusInternalServerError, "")
	reader.do(http.MethodPut, "/v1/agent/service/deregister/web", nil).want(http.StatusForbidden, "")
	if reply := a.resolve("udp", "WEB.service.consul.", dns.TypeA); len(reply.Answer) != 1 || reply.Answer[0].Header().Name != "WEB.service.consul." {
		t.Errorf("from the cache: %v", reply)
	}
	if reply := a.resolve("udp", "other.service.consul.", dns.TypeA); reply.Rcode != dns.RcodeServerFailure {
		t.Errorf("not in the cache: %v", reply)
	}
	started := time.Now()
	if a.get(fmt.Sprint("/v1/kv/key?raw&stale&wait=100ms&index=", index)).index() != index || time.Since(started) < 100*time.Millisecond {
		t.Errorf("a blocking query returned after %v", time.Since(started))
	}
	watch := a.start(fmt.Sprint("/v1/kv/key?raw&stale&index=", index))
	a.put("/v1/agent/service/register", `{"Name": "late"}`)
	a.put("/v1/agent/service/deregister/gone", nil)
	server.put("/v1/kv/key", "newer")
	server.put("/v1/catalog/deregister", `{"Node": "host-1"}`) // as if the servers had lost their data

	a.cut.Store(false)
	watch().want(http.StatusOK, "newer")
	server.shows("/v1/health/service/late?passing", "serfHealth")
	server.shows("/v1/health/service/web?passing", "serfHealth")
	server.omits(hostServices, "gone")
}

func TestLocalAgent_Tokens(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	a := newLocalAgent(t, server).started()
	writer, reader, nobody := a.with(server.as("editor")), a.with(server.as("reader")), a.with(server.as())
	writer.put("/v1/agent/service/register", `{"Name": "web", "Check": {"TTL": "1h"}}`)
	if !strings.Contains(string(readFile(t, a.settings.DataDir, "registrations.json")), writer.token) {
		t.Error("the registration is not saved with its token")
	}
	for _, target := range []string{"service/deregister/web", "check/pass/service:web", "maintenance?enable=true", "reload", "leave"} {
		reader.do(http.MethodPut, "/v1/agent/"+target, nil).want(http.StatusForbidden, "Permission denied")
	}
	reader.do(http.MethodPut, "/v1/agent/service/register", `{"Name": "other"}`).want(http.StatusForbidden, "Permission denied")
	reader.do(http.MethodPut, "/v1/kv/key", "value").want(http.StatusForbidden, "")
	reader.get("/v1/agent/checks").want(http.StatusOK, "service:web")
	nobody.omits("/v1/agent/services", "web")

	a.file("token.json", fmt.Sprintf(`{"acl": {"tokens": {"default": %q}}}`, reader.token)).put("/v1/agent/reload", nil)
	a.do(http.MethodPut, "/v1/kv/key", "value").want(http.StatusForbidden, "")
	a.put("/v1/kv/key?token="+writer.token, "value")
}

// Consul's users have reported services that stay healthy, or cannot be removed, after their token is deleted.
func TestLocalAgent_RevokedToken(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	a := newLocalAgent(t, server).started()
	writer := server.as("editor")
	a.with(writer).put("/v1/agent/service/register", `{"Name": "web", "Check": {"TTL": "1h", "Status": "passing"}}`)
	var self struct{ Description string }
	writer.get("/v1/acl/token/self").into(&self)
	_, name, _ := strings.Cut(self.Description, "token:")
	_, err := pb.NewRBACServiceClient(server.conn).RevokeToken(t.Context(), &pb.RevokeTokenRequest{Tenant: server.tenant, Name: name})
	a.must(err)
	a.put("/v1/agent/check/fail/service:web", nil)
	server.shows("/v1/health/checks/web", `"critical"`)
	a.put("/v1/agent/check/pass/service:web", nil)
	server.get("/v1/health/checks/web").want(http.StatusOK, `"critical"`)
	a.put("/v1/agent/service/deregister/web", nil)
	server.shows(hostServices, `"Services":{}`)
}

// Consul's users have reported that a reload or a TTL update resets overridden tags, and that a reload makes checks critical.
func TestLocalAgent_ReloadKeepsTagsAndStatus(t *testing.T) {
	t.Parallel()
	const definition = `service { name = "db", tags = [%q], enable_tag_override = true, check { ttl = %q } }`
	server := newClient(t)
	a := newLocalAgent(t, server).file("db.hcl", fmt.Sprintf(definition, "replica", "1h"))
	a.options.ComparePeriod = 20 * time.Millisecond
	a.started().server.shows(hostServices, "replica")
	server.put("/v1/catalog/register", `{"Node": "host-1", "SkipNodeUpdate": true, "Service": {"Service": "db", "Tags": ["primary"], "EnableTagOverride": true}}`)
	a.put("/v1/agent/check/pass/service:db", nil)
	a.shows("/v1/agent/services", "primary")
	a.file("db.hcl", fmt.Sprintf(definition, "replica", "2h")).put("/v1/agent/reload", nil)
	a.compared()
	server.get("/v1/health/service/db?passing").want(http.StatusOK, "primary")
	a.file("db.hcl", fmt.Sprintf(definition, "retired", "2h")).put("/v1/agent/reload", nil)
	server.shows("/v1/health/service/db?passing", "retired")
}

func TestLocalAgent_TwoWithOneName(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	first := newLocalAgent(t, server).file("a.hcl", `service { name = "first" }`)
	first.settings.LeaveOnTerminate = new(false)
	first.started().put("/v1/agent/service/register", `{"Name": "saved"}`)
	before := server.get(hostServices).body
	id := fmt.Sprintf("node_id = %q", readFile(t, first.settings.DataDir, "node-id"))
	for _, tt := range []struct{ node, advertise, file string }{{"HOST-1", "127.0.0.7", ""}, {"host-1", "127.0.0.8", id}, {serverName, "127.0.0.8", ""}} {
		second := newLocalAgent(t, server).file("a.hcl", "service { name = \"second\" }\n"+tt.file)
		second.settings.Node, second.settings.Advertise = tt.node, tt.advertise
		if second.run() == nil { // a slow server lets it start first
			wait.For(second.t, patience, "the agent has stopped", func() bool { _, err := second.send(t.Context(), http.MethodGet, "/", nil); return err != nil })
		}
		if err := second.stop(); !fault.Is(err, fault.Exists) || !strings.Contains(err.Error(), "--node") {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
	server.get(hostServices).want(http.StatusOK, before)
	first.must(first.stop())
	first.started().get("/v1/agent/services").want(http.StatusOK, "saved")
	_, services, _ := strings.Cut(before, `"Services"`) // the node records the new process
	server.get(hostServices).want(http.StatusOK, `"Services"`+services)
}

func TestLocalAgent_DeathEndsServicesAndSessions(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	a := newLocalAgent(t, server).file("a.hcl", `service { name = "web" }`)
	a.settings.LeaveOnTerminate = new(false)
	a.started().put("/v1/session/create", `{"Name": "held"}`)
	watcher := newLocalAgent(t, server).file("a.hcl", `check { name = "follows", alias_node = "host-1", alias_service = "web" }`)
	watcher.settings.Node = "host-2"
	watcher.started().shows("/v1/agent/checks", `"passing"`)
	a.must(a.stop())
	a.settings.NodeTTL = time.Second
	a.started().server.shows("/v1/session/list", "held")
	a.must(a.stop())

	server.shows("/v1/health/service/web?passing", "[]")
	server.shows("/v1/session/list", "[]")
	server.get("/v1/agent/members").want(http.StatusOK, `"Status":4`)
	watcher.shows("/v1/agent/checks", `"critical"`)
	newLocalAgent(t, server).started().server.shows(hostServices, `"Services":{}`) // the name is free again
}

func TestLocalAgent_TruncatesForUDP(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	a := newLocalAgent(t, server).withDNS().started()
	var ops []string
	for i := range 40 {
		ops = append(ops, fmt.Sprintf(`{"Service": {"Verb": "set", "Node": "other", "Service": {"ID": "w%d", "Service": "web", "Address": "127.0.1.%[1]d", "Port": 80}}}`, i+1))
	}
	server.put("/v1/catalog/register", `{"Node": "other", "Address": "127.0.0.8"}`)
	server.put("/v1/txn", "["+strings.Join(ops, ",")+"]")
	wait.For(a.t, patience, "TCP has all records", func() bool { return len(a.resolve("tcp", "web.service.consul.", dns.TypeSRV).Answer) == 40 })
	if reply := a.resolve("udp", "web.service.consul.", dns.TypeSRV); !reply.Truncated || len(reply.Answer) == 0 {
		t.Errorf("over UDP: %v", reply)
	}
}
