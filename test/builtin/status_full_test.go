//go:build full

package builtin

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"supercluster/test/testutil/procs"
)

func TestRegion_StatusNamesWhatTheProxyLacks(t *testing.T) {
	r := newRig(t)
	r.region()
	r.Write("login.yaml", "session_keys: ["+base64.StdEncoding.EncodeToString([]byte(strings.Repeat("a", 32)))+"]")
	r.Write("own.conf", `SecRule REQUEST_URI "@streq /a" "id:10001,phase:1,deny,status:403"`)
	ports, err := procs.FreePorts(1)
	r.Must(err)
	const flags = "--engine builtin --token-file edge.token "
	r.proxy(flags + "--rules owner=own.conf")
	complete := r.start(fmt.Sprintf("proxy run lb-%d %s --listen 127.0.0.1:%[1]d --rules own=own.conf --secrets login.yaml", ports[0], flags))
	r.Prints(complete, 0, "is ready")
	r.Write("next.yaml", route("script", "/script", "web"),
		"{kind: transform, name: x, target: {kind: route, name: script}, lua: 'function envoy_on_request(h) end'}",
		"{kind: access, name: x, target: {kind: route, name: site}, login: {issuer: 'https://"+r.address+"', client_id: shop}}",
		"{kind: waf, name: x, target: {kind: route, name: site}, rule_sets: [own]}")
	r.run(operator+"apply -f next.yaml", 0)
	for kind, want := range map[string]string{"transform": "`lua`", "access": "with --secrets", "waf": "--rules own=FILE"} {
		out := r.run(operator+"traffic status "+kind+" x", 0, "rejected", r.id+" cannot apply it: ", want)
		if strings.Contains(out, " since ") || kind != "transform" && strings.Count(out, "cannot apply") != 1 {
			t.Errorf("the status has a time, or names the proxy with the flags:\n%s", out)
		}
		r.run(operator+"proxy status "+r.id, 0, kind+" x: ", want)
	}
}
