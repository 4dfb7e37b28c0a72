//go:build full

package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"supercluster/node/devmode"
	"supercluster/test/testutil/wait"
)

func TestRegions_ConsulCatalog(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	d, _ := startRegions(t, 2, nil)
	dc1, dc2, ctx := d.All[0], d.All[1], within(t, 2*time.Minute)
	want := func(r *devmode.Region, path, body, text string) catalogResponse {
		t.Helper()
		res := askCatalog(ctx, r, path, body)
		if res.status != http.StatusOK || !strings.Contains(res.body, text) {
			t.Fatalf("%s: got %d %s, want %q", path, res.status, res.body, text)
		}
		return res
	}
	until := func(r *devmode.Region, path string, holds func(catalogResponse) bool) catalogResponse {
		t.Helper()
		var res catalogResponse
		done := func() bool {
			res = askCatalog(ctx, r, path, "")
			return res.status == http.StatusOK && holds(res)
		}
		if !wait.Until(2*time.Minute, 20*time.Millisecond, done) {
			t.Fatalf("%s: got %d %v %s", path, res.status, res.header, res.body)
		}
		return res
	}
	register := func(r *devmode.Region, address string) {
		want(r, "/v1/catalog/register", `{"Node": "Host_1", "Address": "`+address+`", "Service": {"Service": "Web", "Port": 80}}`, "")
	}
	const remote = "/v1/health/service/web?dc=dc2"

	register(dc2, "10.2.0.1")
	first := until(dc1, remote, func(r catalogResponse) bool {
		return strings.Contains(r.body, `"Node":"Host_1","Address":"10.2.0.1","Datacenter":"dc2"`)
	})
	want(dc1, "/v1/health/service/web", "", "[]")
	want(dc2, "/v1/catalog/datacenters", "", `["dc2","dc1"]`)

	// The same service in this region has its own index.
	register(dc1, "10.1.0.1")
	if now := want(dc1, remote, "", "10.2.0.1"); now.number("X-Consul-Index") != first.number("X-Consul-Index") || now.body != first.body {
		t.Errorf("a local change turned %v into %v", first, now)
	}
	register(dc2, "10.2.0.2")
	want(dc1, fmt.Sprint(remote, "&index=", first.number("X-Consul-Index")), "", "10.2.0.2")
	register(dc2, "10.2.0.3")
	want(dc1, remote+"&consistent", "", "10.2.0.3")

	// The node of a server has no record, but keeps its address.
	want(dc2, "/v1/agent/service/register", `{"Name": "db", "Address": "10.2.9.9", "Port": 80}`, "")
	node := func(r catalogResponse) string {
		_, rest, _ := strings.Cut(r.body, `"Node":`)
		nameAndAddress, _, _ := strings.Cut(rest, `"Datacenter"`)
		return nameAndAddress
	}
	there, here := want(dc2, "/v1/catalog/service/db", "", "10.2.9.9"), want(dc1, "/v1/catalog/service/db?dc=dc2&consistent", "", "10.2.9.9")
	if node(here) != node(there) || !strings.Contains(node(here), `"Address"`) {
		t.Errorf("the node %s is %s in another region", node(there), node(here))
	}

	if err := d.SetCut("dc1", "dc2", true); err != nil {
		t.Fatal(err)
	}
	if res := askCatalog(ctx, dc1, remote+"&consistent", ""); res.status != http.StatusInternalServerError {
		t.Errorf("a consistent read of an unreachable region: %d %s", res.status, res.body)
	}
	cut := until(dc1, remote, func(r catalogResponse) bool { return r.header.Get("X-Consul-KnownLeader") == "false" })
	age, err := time.ParseDuration(cut.header.Get("X-Supercluster-Source-Age"))
	if err != nil || age < 5*time.Second || cut.number("X-Consul-LastContact") != uint64(age.Milliseconds()) || !strings.Contains(cut.body, "10.2.0.3") {
		t.Errorf("while dc2 is unreachable: %v %s", cut.header, cut.body)
	}

	if res := askCatalog(ctx, dc1, remote+"&stale&max_stale=1s", ""); res.status != http.StatusInternalServerError {
		t.Errorf("a replica that is older than max_stale: %d %s", res.status, res.body)
	}

	// A restart forgets deletions, but the index must not go back.
	want(dc1, "/v1/catalog/deregister", `{"Node": "Host_1"}`, "")
	deleted := want(dc1, "/v1/health/service/web", "", "[]").number("X-Consul-Index")
	dc1.Stop()
	if err := dc1.Start(ctx); err != nil {
		t.Fatal(err)
	}
	if now := until(dc1, "/v1/health/service/web", func(catalogResponse) bool { return true }); now.number("X-Consul-Index") < deleted || now.body != "[]" {
		t.Errorf("after a restart: %v %s, want index %d or higher", now.header, now.body, deleted)
	}
	want(dc1, remote, "", "10.2.0.3")
}
