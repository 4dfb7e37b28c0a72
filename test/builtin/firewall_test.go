package builtin

import (
	"strings"
	"testing"

	"supercluster/test/testutil/wait"
)

// The role proxy is enough to report events, and no other process runs.
func TestRegion_ListsFirewallEvents(t *testing.T) {
	r := newRig(t)
	r.region()
	r.Write("waf.yaml", "{kind: waf, name: site, target: {kind: route, name: site}, timeout: 30s}")
	r.run(operator+"apply -f waf.yaml", 0, "for Envoy only")
	p := r.proxy("--engine builtin --token-file edge.token")
	response := r.get("/?q=%27+OR+%271%27%3D%271")
	_, id, _ := strings.Cut(strings.TrimRight(response, ".\n"), "Request ID: ")
	if !strings.HasPrefix(response, "403") || id == "" {
		t.Fatalf("the response is %q", response)
	}
	r.Prints(p, 0, id)
	wait.For(t, patience, "the event", func() bool { return strings.Contains(r.run(operator+"waf events --rule 942100 -o json", 0), id) })
}
