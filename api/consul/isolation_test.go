//go:build integration

package consul_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestIsolation_WritesRevealNothingToAnotherTenant(t *testing.T) {
	c := newClient(t)
	outsider := otherTenant(c)
	requests := []struct{ path, body string }{
		{"/v1/agent/service/deregister/id", ""},
		{"/v1/agent/service/maintenance/id?enable=true", ""},
		{"/v1/agent/check/register", `{"Name": "new", "ServiceID": "id", "TTL": "1h"}`},
		{"/v1/agent/check/deregister/service:id", ""},
		{"/v1/agent/check/pass/service:id", ""},
		{catalogRegister, `{"Node": "host", "Address": "192.0.2.1", "Check": {"Name": "new", "ServiceID": "id"}}`},
		{catalogDeregister, `{"Node": "host", "ServiceID": "id"}`},
		{"/v1/txn", `[{"Service": {"Verb": "cas", "Node": "host", "Service": {"ID": "id", "Service": "guess"}}}]`},
		{"/v1/txn", `[{"Service": {"Verb": "delete", "Node": "host", "Service": {"ID": "id"}}}]`},
		{"/v1/txn", `[{"Check": {"Verb": "cas", "Check": {"Node": "host", "CheckID": "disk"}}}]`},
	}
	var before []*reply
	for _, r := range requests {
		before = append(before, outsider.do(http.MethodPut, r.path, r.body))
	}
	c.put("/v1/agent/service/register", `{"Name": "private", "ID": "id", "Check": {"TTL": "1h"}}`)
	c.put(catalogRegister, `{"Node": "host", "Address": "192.0.2.1", "Service": {"Service": "private", "ID": "id"}, "Check": {"Name": "disk"}}`)
	for i, r := range requests {
		got := outsider.do(http.MethodPut, r.path, r.body)
		if got.status != before[i].status || got.body != before[i].body || !strings.Contains(got.body, "Permission denied") {
			t.Errorf("%s %s\nwithout the service: %d %s\nwith it: %d %s", r.path, r.body, before[i].status, before[i].body, got.status, got.body)
		}
	}
}
