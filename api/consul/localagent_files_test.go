//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"codeberg.org/miekg/dns"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testdns"
	"supercluster/test/testutil/wait"
)

const passingWeb = "/v1/health/service/web?passing"

// rejects requires that the agent does not start because of its configuration.
func (a *localAgent) rejects(text string) {
	a.server.t.Helper()
	if err := a.run(); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), text) {
		a.server.t.Fatalf("got %v, want %q", err, text)
	}
}

func TestAgentFiles_EveryCheckReachesTheCatalog(t *testing.T) {
	t.Parallel()
	define := func(ofNode, ofService int) string {
		text := "service {\nname = \"web\"\n" + strings.Repeat("check { ttl = \"1h\" }\n", ofService) + "}\n"
		for i := range ofNode {
			text += fmt.Sprintf("check { name = \"c%d\", ttl = \"1h\" }\n", i)
		}
		return text
	}
	a := newLocalAgent(t, newClient(t))
	a.file("a.hcl", define(16, 0)).rejects("the node has 16 checks, the limit is 15")
	a.file("a.hcl", define(0, 17)).rejects(`service "web" has 17 checks, the limit is 16`)
	a.file("a.hcl", define(15, 16)).started()
	wait.For(t, patience, "the catalog has all checks", func() bool {
		return strings.Count(a.server.get("/v1/health/node/host-1").body, `"CheckID"`) == 32
	})
	a.file("a.hcl", define(20, 0)).do(http.MethodPut, "/v1/agent/reload", nil).want(http.StatusInternalServerError, "20 checks")
	a.omits("/v1/agent/checks", "c19")
}

func TestAgentFiles_CheckWithADeniedTokenCanFail(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	a := newLocalAgent(t, server).file("a.hcl", `service { name = "web" }`)
	a.file("b.hcl", fmt.Sprintf(`check { name = "disk", ttl = "1h", token = %q }`, server.as("reader").token)).started()
	server.shows(hostServices, "web")
	server.omits(passingWeb, "web")
}

func TestAgentFiles_ReturningHostChecksAgain(t *testing.T) {
	t.Parallel()
	const definition = `service { name = "web", checks = [{ args = ["/bin/sh", "-c", %q], interval = "1h", timeout = "1h" }, { ttl = "1h" }] }`
	for name, tt := range map[string]struct {
		leave bool
		ttl   time.Duration
		want  string
	}{"leave": {true, time.Minute, "critical"}, "absence": {false, time.Second, "critical"}, "restart": {false, time.Minute, "passing"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newLocalAgent(t, newClient(t)).file("a.hcl", fmt.Sprintf(definition, "true"))
			a.settings.LocalScriptChecks, a.settings.LeaveOnTerminate, a.settings.NodeTTL = new(true), &tt.leave, tt.ttl
			a.started().put("/v1/agent/check/pass/service:web:2", nil)
			a.server.shows(passingWeb, "web")
			a.must(a.stop())
			if stopped := time.Now(); name == "absence" {
				wait.For(a.t, patience, "the node's TTL has passed", func() bool { return time.Since(stopped) > tt.ttl })
			}
			var checks map[string]struct{ Status string }
			a.file("a.hcl", fmt.Sprintf(definition, "sleep 600")).started().get("/v1/agent/checks").into(&checks)
			if checks["service:web:1"].Status != tt.want || checks["service:web:2"].Status != "passing" {
				t.Errorf("the checks are %v", checks)
			}
		})
	}
}

func TestAgentFiles_TakeoverKeepsTheStatusForOneTTL(t *testing.T) {
	t.Parallel()
	imported := func(nodeCheck string) *localAgent {
		server := newClient(t)
		for _, name := range []string{"web", "api", "brief"} {
			server.put(catalogRegister, fmt.Sprintf(`{"Node": "host-1", "Address": "127.0.0.7", "Service": {"Service": %q},
				"Checks": [%s {"CheckID": "service:%[1]s", "ServiceID": %[1]q, "Status": "passing"}]}`, name, nodeCheck))
		}
		a := newLocalAgent(t, server).file("a.hcl", `services = [{ name = "web", port = 81, check { ttl = "1h" } }, { name = "brief", check { ttl = "1s" } }]`)
		a.started().server.shows(hostServices, `"Port":81`)
		return a
	}
	a := imported("")
	a.server.get(passingWeb).want(http.StatusOK, "web")
	a.put("/v1/agent/service/register", `{"Name": "api", "Check": {"TTL": "1h"}}`)
	a.server.shows("/v1/health/service/api?passing", "api")
	a.server.shows("/v1/health/checks/brief", "critical")
	a.must(a.stop())
	a.started().server.shows(passingWeb, "web")

	imported(`{"CheckID": "serfHealth", "Status": "critical"},`).server.omits(passingWeb, "web")
}

func TestAgentFiles_CheckOfAServiceFromTheAPI(t *testing.T) {
	t.Parallel()
	const checks = "/v1/health/checks/api"
	const definition = `check { name = "c", service_id = %q, args = ["/bin/echo", "script-ran"], interval = "1s" }`
	const unknown = `a.hcl:1: no file defines a service with the ID "apj"`
	a := newLocalAgent(t, newClient(t))
	a.settings.LocalScriptChecks = new(true)
	a.started().put("/v1/agent/service/register", `{"Name": "api"}`)
	a.file("a.hcl", fmt.Sprintf(definition, "apj")).do(http.MethodPut, "/v1/agent/reload", nil).want(http.StatusInternalServerError, unknown)
	a.must(a.stop())
	a.rejects(unknown)
	a.file("a.hcl", fmt.Sprintf(definition, "api")).started().server.shows(checks, "script-ran")
	a.put("/v1/agent/service/deregister/api", nil) // as when the host shuts down
	a.must(a.stop())
	a.started()
	for range 2 {
		a.put("/v1/agent/service/register?replace-existing-checks", `{"Name": "api"}`)
		a.server.shows(checks, "script-ran")
	}
	a.must(a.stop())
	a.started().server.shows(checks, "script-ran")
	a.file("a.hcl", "").put("/v1/agent/reload", nil)
	a.put("/v1/agent/service/register", `{"Name": "api"}`)
	a.server.loses(checks, "CheckID")
}

func TestAgentFiles_CheckIsNumberedAfterChecks(t *testing.T) {
	t.Parallel()
	a := newLocalAgent(t, newClient(t)).file("a.hcl", `service { name = "web", check { ttl = "1h" }, checks = [{ alias_service = "db" }] }`)
	a.started().put("/v1/agent/check/pass/service:web:2", nil)
}

func TestAgentFiles_NewerSettings(t *testing.T) {
	t.Parallel()
	newLocalAgent(t, newClient(t)).file("a.hcl", "disable_kv_key_validation = true\nraft_prevote_disabled = true").started()
}

func TestAgentFiles_ProxyHasConsulsTypes(t *testing.T) {
	t.Parallel()
	const definition = `service { name = "web", port = 80, connect { sidecar_service { check { ttl = "1h" }, proxy { %s } } } }`
	a := newLocalAgent(t, newClient(t))
	a.file("a.hcl", fmt.Sprintf(definition, `transparent_proxy { outbound_listener_port = "x" }`)).rejects("a.hcl:1: outbound_listener_port must be")
	a.file("a.hcl", fmt.Sprintf(definition, `expose { checks = "true", paths { path = "/m", local_path_port = 1, listener_port = 2 } }`))
	a.started().server.shows(hostServices, `"Expose":{"Checks":true,"Paths":[{"ListenerPort":2,"LocalPathPort":1,"Path":"/m"}]}`)
}

func TestAgentFiles_AddressTemplates(t *testing.T) {
	t.Parallel()
	const loopback = `{{ GetAllInterfaces | include "flags" "loopback" | include "type" "IPv4" | limit 1 | math "address" "+8" | attr "address" }}`
	for _, key := range []string{"advertise_addr", "bind_addr"} {
		a := newLocalAgent(t, newClient(t)).file("a.hcl", key+` = "{{ GetInterfaceIP \"missing0\" }}"`)
		a.started().must(a.stop()) // --advertise overrides it
		a.settings.Advertise = ""
		a.rejects("a.hcl:1: " + key)
		a.file("a.hcl", fmt.Sprintf("%s = %q\nadvertise_addr_wan = %q", key, loopback, strings.Replace(loopback, "+8", "+9", 1))).started()
		a.server.get(hostServices).want(http.StatusOK, `"Address":"127.0.0.9"`).want(http.StatusOK, `"wan":"127.0.0.10"`)
	}
}

func TestAgentFiles_RecursorWithAHostName(t *testing.T) {
	t.Parallel()
	a := newLocalAgent(t, newClient(t)).withDNS()
	recursor := testdns.Serve(t, "TXT", func() []string { return []string{"found"} })
	use := func(address string) *localAgent {
		return a.file("a.hcl", fmt.Sprintf("recursors = [%q]", strings.Replace(address, "127.0.0.1", "localhost", 1)))
	}
	use(a.settings.DNS).rejects("the address of this agent")
	use("localhost:port").rejects("host name of another DNS server")
	use(recursor).started()
	wait.For(t, patience, "the recursor answers", func() bool { return len(a.resolve("udp", "a.test.", dns.TypeTXT).Answer) == 1 })
}

func TestLocalAgent_KeysFromTheCacheMustBeAskedFor(t *testing.T) {
	t.Parallel()
	a := newLocalAgent(t, newClient(t))
	a.settings.NodeTTL = 3 * time.Second
	a.started().put("/v1/kv/lock", "holder")
	paths := []string{"/v1/kv/lock?raw", "/v1/kv/?keys", passingWeb, "/v1/catalog/nodes?pretty", "/v1/query?pretty"}
	for _, path := range paths {
		a.get(path)
	}
	fails := func(path string) {
		t.Helper()
		a.do(http.MethodGet, path, nil).want(http.StatusInternalServerError, "No known Consul servers")
	}
	a.disconnect()
	for _, path := range paths {
		if fails(path + "&leader"); strings.HasPrefix(path, "/v1/kv/") {
			fails(path)
		} else {
			a.get(path)
		}
		for _, mode := range []string{"&stale", "&max_stale=1h", "&cached"} {
			a.get(path + mode)
		}
	}
	fails(fmt.Sprint(paths[0], "&index=", a.server.keyIndex("lock")))

	a.must(a.stop())
	a.cut.Store(false)
	a.file("a.hcl", `discovery_max_stale = "0s"`).started().get(passingWeb)
	a.get(paths[0])
	a.disconnect()
	a.get(passingWeb + "&stale")
	fails(passingWeb)
	fails(paths[0])
}

func TestAgentFiles_FailedCheckStaysCriticalAfterARestart(t *testing.T) {
	t.Parallel()
	const definition = `check { name = "c", ttl = %q, status = "passing" }`
	a := newLocalAgent(t, newClient(t)).file("a.hcl", fmt.Sprintf(definition, "1s")).started()
	a.server.shows("/v1/health/node/host-1", "critical")
	a.must(a.stop())
	stopped := time.Now()
	wait.For(a.t, patience, "the result has expired", func() bool { return time.Since(stopped) > time.Second })
	a.file("a.hcl", fmt.Sprintf(definition, "1h")).started().get("/v1/agent/checks").want(http.StatusOK, "critical")
}
