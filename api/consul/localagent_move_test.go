//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

func TestLocalAgent_ServicesFollowANewAddress(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	a := newLocalAgent(t, server).file("a.hcl", `service { name = "web", port = 80 }`)
	a.settings.LeaveOnTerminate = new(false)
	a.started().server.shows(hostServices, "web")
	a.must(a.stop())
	server.put(catalogRegister, `{"Node": "host-1", "SkipNodeUpdate": true, "Check": {"CheckID": "serfHealth", "Status": "critical"}}`)

	a.settings.Advertise = "127.0.0.8"
	a.started()
	wait.For(t, patience, "proxies get the new address", func() bool {
		stored := server.storedInstances("web")
		return len(stored) == 1 && stored[0].GetAddress() == "127.0.0.8"
	})
}

// Clients watch a lock with a consistent blocking query, and give the lock up when that fails.
func TestLocalAgent_LockHolderLearnsOfAnOutage(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	server.put("/v1/kv/lock", "held")
	a := newLocalAgent(t, server)
	a.settings.NodeTTL = time.Second
	watch := a.started().start(fmt.Sprint("/v1/kv/lock?consistent&index=", server.keyIndex("lock")))
	a.disconnect()
	watch().want(http.StatusInternalServerError, "No known Consul servers")
}

func TestLocalAgent_LockHolderLearnsOfAHungLink(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	server.put("/v1/kv/lock", "held")
	a := newLocalAgent(t, server)
	a.settings.NodeTTL = 4 * time.Second
	watch := a.started().start(fmt.Sprint("/v1/kv/lock?consistent&index=", server.keyIndex("lock")))
	a.hung.Store(true)
	began := time.Now()
	watch().want(http.StatusInternalServerError, "No known Consul servers")
	for range 3 { // the retries of `consul lock`
		a.do(http.MethodGet, "/v1/kv/lock?consistent", nil).want(http.StatusInternalServerError, "No known Consul servers")
	}
	if took := time.Since(began); took > a.settings.NodeTTL*4/5 {
		t.Errorf("the holder gave up after %v, when its session may have ended", took)
	}
	a.hung.Store(false)
	a.shows("/v1/kv/lock?raw", "held")
}

func TestLocalAgent_TakeoverSurvivesALostResponse(t *testing.T) {
	t.Parallel()
	server := newClient(t)
	server.put(catalogRegister, `{"Node": "host-1", "Address": "127.0.0.7", "Service": {"Service": "web"},
		"Check": {"CheckID": "service:web", "ServiceID": "web", "Status": "passing"}}`)
	a := newLocalAgent(t, server).file("a.hcl", `service { name = "web", port = 81, check { ttl = "1h" } }`)
	a.loseNext.Store(true)
	a.started().server.shows(hostServices, `"Port":81`)
	server.get(passingWeb).want(http.StatusOK, "web")
}
