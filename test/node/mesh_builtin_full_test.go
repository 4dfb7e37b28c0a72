//go:build full

package node

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// The caller is in dc1. The mesh gateways and the other sidecars are in dc2.
func TestMeshRegions_GatewaysOfBothEngines(t *testing.T) {
	for _, engines := range []string{"builtin-dc1,builtin-dc2", "builtin-dc1,envoy-dc2", "envoy-dc1,builtin-dc2"} {
		t.Run(engines, testMeshGateways)
	}
}

// Each call makes a handshake, while the certificates of both sidecars and then the CA are replaced.
func TestMeshCA_RotatesForBuiltinSidecars(t *testing.T) {
	t.Run("builtin-dc1", func(t *testing.T) {
		site := startCASites(t, 1, "1m")[0]
		dc1 := meshRegion{site.Region, t}
		dc1.Running().MeshCA.RenewAfter(300 * time.Millisecond)
		port := dc1.port()
		dc1.serve("db", "db-1", "")
		dc1.envoy("web-1 --service web --upstream db=%d", port)
		get := meshCall(t, &http.Transport{DisableKeepAlives: true}, port, "db")
		awaitText(t, "/service/web", get)

		var mu sync.Mutex
		certificates, hash := map[string]bool{}, regexp.MustCompile(`Hash=\w+`)
		call := func() string {
			got := get()
			mu.Lock()
			defer mu.Unlock()
			certificates[hash.FindString(got)] = true
			return got
		}
		count := func() int {
			mu.Lock()
			defer mu.Unlock()
			return len(certificates)
		}
		awaitRenewals := func() {
			goal := count() + 3
			wait.For(t, time.Minute, "new certificates of the caller", func() bool { return count() >= goal })
		}
		withoutFailures(t, call, func() {
			awaitRenewals()
			first := dc1.Running().MeshCA.Trust().Authority
			if out := dc1.do("mesh ca rotate --timeout 2m"); !strings.Contains(out, fmt.Sprint(first, "  retired")) {
				t.Errorf("the rotation has not ended:\n%s", out)
			}
			awaitRenewals()
		})
	})
}
