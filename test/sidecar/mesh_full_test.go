//go:build full

package sidecar

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/procs"
)

func init() { enginePairs = append(enginePairs, engines{builtin, envoy}, engines{envoy, builtin}) }

func TestBuiltinSidecar_NotReadyWithAnExpiredCertificate(t *testing.T) {
	t.Parallel()
	offset, err := procs.FreeDevOffset(1)
	u := bareUser(t, fmt.Sprint("127.0.0.1:", 8502+offset))
	u.Must(err)
	server := u.spawn(binary, "dev", "--data-dir", "data", "--port-offset", fmt.Sprint(offset), "--mesh-leaf-ttl", "2s")
	u.await("output", "ready in")
	status := u.FreePort()
	u.registerAt("web", "web-1", u.FreePort(), "--sidecar-port", u.FreePort())
	flags := "--service web --instance web-1 --data-dir saved --min-drain 0s --status-listen 127.0.0.1:" + status
	p := u.sidecar(builtin, "web-1", "%s", flags)
	server.signal(syscall.SIGKILL)
	killed := time.Now()
	p.signal(syscall.SIGTERM)
	p.exits(0)
	u.until("the expiry", func() bool { return time.Since(killed) > 3*time.Second })
	u.spawn(binary, strings.Fields("proxy run web-1 --engine builtin "+flags)...)
	u.becomes("^503 .*has expired", func() string { return get(status, "status/ready") })
}

// The caller counts the calls to a service without sidecars, and the callee the others.
func TestSidecars_Report(t *testing.T) {
	onEachPair(t, func(u *user, e engines) {
		port, listen, app := u.FreePort(), u.FreePort(), u.serveHTTP(func(http.ResponseWriter, *http.Request) {})
		u.registerAt("api", "api-1", app, "--sidecar-port", port)
		u.registerAt("legacy", "legacy-1", app)
		u.sidecar(e.callee, "api-1", "--service api --instance api-1")
		u.sidecar(e.caller, "web-1", "--service web --listen 127.0.0.1:%s --stats-interval 6s", listen)
		for command, want := range map[string][]string{
			"mesh graph":         {`(?m)^web +dc1 +api `, `(?m)^web +dc1 +legacy `},
			"traffic top --once": {`(?m)^\S*api\b`, `(?m)^\S*legacy\b`},
		} {
			for _, pattern := range want {
				u.becomes(pattern, func() string {
					u.matches("^200 .*200 ", fmt.Sprint(get(listen, "api"), get(listen, "legacy")))
					return u.expect(0, "", strings.Fields(command)...)
				})
			}
		}
	})
}
