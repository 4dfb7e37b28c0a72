//go:build full

package sidecar

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func init() { enginePairs = append(enginePairs, engines{builtin, envoy}, engines{envoy, builtin}) }

// The caller counts the calls to a service without sidecars, and the callee the others.
func TestSidecars_Report(t *testing.T) {
	onEachPair(t, func(u *user, e engines) {
		port, listen, app := u.freePort(), u.freePort(), u.serveHTTP(func(http.ResponseWriter, *http.Request) {})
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
