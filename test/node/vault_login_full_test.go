//go:build full

package node

import (
	"io"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// SUPERCLUSTER_VAULT_LOGINS sets the number of logins. The test waits for a sweep, which runs once a minute.
func TestVaultLogins_LeaveNoRecords(t *testing.T) {
	t.Parallel()
	const clients = 32
	count, _ := strconv.Atoi(os.Getenv("SUPERCLUSTER_VAULT_LOGINS"))
	d := startVaultDev(t)
	d.client.Transport.(*http.Transport).MaxIdleConnsPerHost = clients
	d.set(t, "sys/auth/approle", `{"type":"approle"}`)
	login := d.appRole(t, "auth/approle/role/a", `{"token_ttl":20}`, "")
	var group sync.WaitGroup
	var done atomic.Int64
	began := time.Now()
	for range clients {
		group.Go(func() {
			for !t.Failed() && done.Add(1) <= int64(max(count, 2000)) {
				d.as("").want(t, "PUT auth/approle/login", login, 200, "")
			}
		})
	}
	group.Wait()
	t.Logf("%d logins took %v", done.Load()-clients, time.Since(began))
	d.want(t, "DELETE auth/approle/role/a", "", 204, "") // and with it the secret ID
	stored := func() (n float64) {
		resp := importOK(d.client.Get("http://" + d.addresses["http"] + "/metrics"))
		defer resp.Body.Close()
		for _, m := range storedTokens.FindAllSubmatch(importOK(io.ReadAll(resp.Body)), -1) {
			n += importOK(strconv.ParseFloat(string(m[1]), 64))
		}
		return n
	}
	if stored() == 0 {
		t.Fatal("the metric counts no token")
	}
	if !wait.Until(5*time.Minute, 2*time.Second, func() bool { return stored() == 0 }) {
		t.Errorf("%v records remain", stored())
	}
}
