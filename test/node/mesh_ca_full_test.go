//go:build full

package node

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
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

// TestMeshCA_RotationUnderLoad rotates 100 leaves, or SUPERCLUSTER_LEAF_ROTATIONS, and the roots of two
// regions while requests cross between them.
func TestMeshCA_RotationUnderLoad(t *testing.T) {
	t.Parallel()
	sites := startCASites(t, 2, "20s") // a leaf is replaced after 300 ms, so only a stall of 19 s lets it expire
	dc1, dc2 := sites[0], sites[1]
	rotations, err := strconv.Atoi(cmp.Or(os.Getenv("SUPERCLUSTER_LEAF_ROTATIONS"), "100"))
	dc1.must(err)
	dc1.run("!mesh ca rotate --intermediate "+dc1.tempFile("empty.pem", ""), "contains no PEM block")
	dc1.run("mesh ca status", "no active workload CA")
	dc1.run("apply -f " + dc1.tempFile("services.yaml", caServices))
	for _, s := range sites {
		s.Running().MeshCA.RenewAfter(300 * time.Millisecond)
		for _, service := range []string{"left", "right"} {
			s.until("tcp", func() string { out, _ := s.try("get service " + service + " -o json"); return strings.ToLower(out) })
		}
	}
	left, web, right, api := dc1.startCASidecar("left", "right"), dc1.startCASidecar("web", "left"), dc2.startCASidecar("right", "left"), dc2.startCASidecar("api", "right")
	all := []*caSidecar{left, web, right, api}
	stop := loadRoutes(dc1, caRoute{left.tunnel, "right", false}, caRoute{right.tunnel, "left", false}, caRoute{web.tunnel, "left", false},
		caRoute{api.tunnel, "right", true}, caRoute{web.listen, "api", true}, caRoute{api.listen, "web", false})

	first := dc1.Running().MeshCA.Trust().Authority
	dc1.run("mesh ca rotate", first+"  retired")
	for _, text := range []string{"connected proxies: 2", "has this region's roots"} { // a survey can time out
		dc1.until(text, func() string { out, _ := dc1.try("mesh ca status"); return out })
	}
	awaitRenewals(2, all...)
	for range 2 {
		dc1.run("mesh ca rotate --distrust --request-id once")
	}
	dc1.run("!mesh ca rotate --cancel", "no rotation")

	root := dc1.userCA(nil, "root")
	ca1, ca2 := dc1.userCA(&root, "mesh"), dc1.userCA(&root, "mesh")
	dc2.installCA(ca2, "--no-wait") // both regions rotate at once
	key := dc1.installCA(ca1, "")
	dc2.installCA(ca2, "")
	done := awaitRenewals(2, all...)
	done = awaitRenewals((rotations-done+len(all)-1)/len(all), all...)
	requests, handshakes := stop(), 0
	for _, c := range all {
		handshakes += c.counter(`^listener\..*\.ssl\.handshake$`)
		if rejected := c.counter(`^sds\..*\.update_rejected$`); rejected > 0 {
			t.Errorf("%s rejected %d secrets", c.service, rejected)
		}
	}
	t.Logf("%d leaf rotations, %d requests, %d TLS handshakes", done, requests, handshakes)
	if done < rotations || int64(handshakes) < requests/10 {
		t.Error("too few rotations or handshakes")
	}
	if log, _ := dc1.try("audit list -o json"); !strings.Contains(log, "installed the intermediate workload CA") || strings.Contains(log, strings.Split(key, "\n")[1]) {
		t.Errorf("the audit log must have the rotation and not the key:\n%s", log)
	}
	checkWhoCanIssue(left, dc2, root, ca1, ca2)
}
