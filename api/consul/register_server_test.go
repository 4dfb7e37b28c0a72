//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"testing"

	"supercluster/test/testutil/wait"
)

func TestRegister_DeregisteringAServerRemovesAllItsServices(t *testing.T) {
	c := newClient(t)
	for batch := range 6 { // more than fit into one transaction
		wantAllOK(t, putAtOnce(50, func(i int) (*client, string, string) {
			return c, "/v1/agent/service/register", fmt.Sprintf(`{"ID": "w%d-%d", "Name": "web"}`, batch, i)
		}))
	}
	c.put(catalogDeregister, fmt.Sprintf(`{"Node": %q}`, serverName))
	if left := len(c.storedInstances("web")); left > 0 {
		t.Errorf("%d instances remain", left)
	}
}

func TestRegister_HashQueryHoldsOneWatch(t *testing.T) {
	c, metric := catalogMetrics(t)
	c.put("/v1/agent/service/register", `{"Name": "web", "Check": {"TTL": "1h"}}`)
	result := c.start("/v1/agent/service/web?hash=" + c.get("/v1/agent/service/web").header.Get("X-Consul-ContentHash"))
	wait.For(c.t, patience, "the query blocks", func() bool { return metric("blocked") > 0 })
	for i := range 10 {
		c.put(fmt.Sprint("/v1/agent/check/pass/service:web?note=", i), nil)
	}
	wait.For(c.t, patience, "earlier watches are released", func() bool { return metric("blocked") == 1 })
	c.put("/v1/agent/service/register", `{"Name": "web", "Tags": ["new"]}`)
	result().want(http.StatusOK, "new")
}
