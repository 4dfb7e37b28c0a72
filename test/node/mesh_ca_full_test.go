//go:build full

package node

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"testing"
	"time"
)

func TestMeshCA_TrafficOutlastsTheServers(t *testing.T) {
	t.Parallel()
	dc1 := startCASites(t, 1, "12s")[0]
	dc1.run("apply -f " + dc1.tempFile("services.yaml", caServices))
	left := dc1.startCASidecar("left", "left")
	connect := func() string {
		return fetchThrough(dc1.ctx, &http.Transport{DisableKeepAlives: true}, "http://"+left.tunnel, "")
	}
	stop := loadRoutes(dc1, caRoute{left.tunnel, "left", true})
	authority := dc1.Running().MeshCA.Trust().Authority
	awaitRenewals(1, left)
	dc1.restart(func() {
		served := 0
		dc1.until("true", func() string { served++; return fmt.Sprint(connect() != "200 left") })
		failed := time.Now()
		if _, expires := left.callAs(tls.Certificate{}); served < 2 || expires.IsZero() || failed.Before(expires) {
			t.Errorf("connection %d failed at %s, and the certificate expires at %s", served, failed, expires)
		}
	})
	dc1.until("200 left", connect)
	stop() // the established connection has worked throughout
	dc1.run("mesh ca status", authority+"  active")
}
