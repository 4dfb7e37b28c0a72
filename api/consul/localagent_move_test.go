package consul_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"supercluster/internal/testutil/wait"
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
