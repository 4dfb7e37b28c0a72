//go:build full

package sidecar

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/procs"
)

// consulCall returns the body of a response with status 200, or an empty string.
func consulCall(method, url, body string) string {
	req, _ := http.NewRequest(method, url, strings.NewReader(body)) // the URL is valid
	res, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}).Do(req)
	if err != nil {
		return ""
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		return ""
	}
	return "200 " + string(text)
}

// TestConsulAgent_ServerRestart keeps the server down for longer than the TTL of the node.
func TestConsulAgent_ServerRestart(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: waits for the TTL of a node")
	}
	t.Parallel()
	const ttl = 4 * time.Second
	group := procs.GroupFor(t)
	region, err := startRegion(t.Context(), group)
	if err != nil {
		t.Fatal(err)
	}
	u := newUserOf(t, region.Leader)
	ports, err := procs.FreePorts(1)
	u.Must(err)
	address := "127.0.0.1:" + strconv.Itoa(ports[0])
	call := func(method, path, body, want string) {
		t.Helper()
		u.until(want+" in "+path, func() bool { return strings.Contains(consulCall(method, "http://"+address+path, body), want) })
	}
	u.Write("web.hcl", `service { name = "web", port = 80 }`)
	u.Write("agent.yaml", "consul: {node: host-1, data_dir: data, config_files: web.hcl, dns: 'off'}\n"+
		"templates: [{contents: '{{ range service \"web\" }}{{ .HostPort }}{{ end }}', destination: backends}]")
	args := []string{"agent", "--config", "agent.yaml", "--http", address, "--node-ttl", ttl.String()}
	agent := u.start(args...)
	u.await("backends", "127.0.0.1:80")
	call(http.MethodPut, "/v1/session/create", `{"Name": "held"}`, "200")
	call(http.MethodGet, "/v1/health/service/web?passing", "", "host-1")

	u.Must(region.Servers[0].Kill())
	time.Sleep(ttl + time.Second) // the length of the outage
	call(http.MethodGet, "/v1/health/service/web?passing", "", "host-1")
	call(http.MethodPut, "/v1/agent/service/register", `{"Name": "late", "Port": 81}`, "200")
	call(http.MethodGet, "/metrics", "", `supercluster_agent_requests_total{source="cache"} 1`)
	u.Must(region.Restart(0))
	call(http.MethodGet, "/v1/health/service/late?passing&consistent", "", "host-1")
	call(http.MethodGet, "/v1/session/list?consistent", "", "held")

	u.Write("web.hcl", `service { name = "web", port = 90 }`)
	agent.signal(syscall.SIGHUP)
	u.await("backends", "127.0.0.1:90")
	u.expect(5, "reserved by the running agent", "agent", "--node", "host-1", "--http", "off", "--dns", "off")

	agent.signal(syscall.SIGKILL)
	agent.exits(-1)
	agent = u.start(args...)
	call(http.MethodGet, "/v1/agent/services", "", "late")
	call(http.MethodGet, "/v1/agent/self", "", `"registered":"true"`)
	agent.signal(syscall.SIGTERM)
	agent.exits(0)
	u.await("output", "removed the node from the catalog")
}
