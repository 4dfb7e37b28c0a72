package node

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testdns"
	"supercluster/test/testutil/wait"
)

// serveRecords answers each question for A records with some addresses, and returns its own address.
func serveRecords(d *drill, count *atomic.Int32) string {
	return testdns.Serve(d, "A", func() (addresses []string) {
		for i := range count.Load() {
			addresses = append(addresses, fmt.Sprint("10.0.0.", 1+i))
		}
		return addresses
	})
}

// A hold survives the death of the leader, and the commands work through any node.
func TestDiscovery_LeaderIsKilled(t *testing.T) {
	need.Server(t)
	if testing.Short() || testcli.Race {
		t.Skip("SKIP: it takes several seconds: run it without -short and -race")
	}
	d := &drill{T: t}
	var err error
	d.group = procs.GroupFor(t)
	d.region, err = d.group.StartRegion(t.Context(), "supercluster", 3)
	d.check(err)
	d.await(`"feature_level": *9`, "status", "-o", "json")
	c := webhookCLI{t, []string{"--server", strings.Join(d.region.GRPC, ",")}}
	await := func(pattern, command string) string {
		t.Helper()
		var out *lockedBuffer
		done := func() bool {
			out = &lockedBuffer{}
			testcli.Run(t.Context(), append(strings.Fields(command), c.flags...), strings.NewReader(""), out, out)
			return regexp.MustCompile(pattern).MatchString(out.String())
		}
		if !wait.WithBackoff(time.Minute, done) {
			t.Fatalf("%s: want %q:\n%s", command, pattern, out.String())
		}
		return out.String()
	}

	var records atomic.Int32
	records.Store(10)
	c.apply(fmt.Sprintf(`{kind: discovery, name: old, dns: {names: [{name: web.test, port: 80}], servers: [%q], interval: 100ms}}`, serveRecords(d, &records)))
	await(`old +dns +following +1 +10 +0 `, "discovery status")
	c.ok(`10.0.0.1-80 +dns/old +10.0.0.1:80 .* passing`, "service get web")
	c.ok("old", "discovery list")
	c.ok("kind: discovery", "discovery get old")
	records.Store(5)
	await(`following +1 +5 +0 `, "discovery status")
	records.Store(4)
	await(`holding +1 +5 +1 (?s).*discovery confirm old`, "discovery status old")
	await(`discovery provider is holding back: 1`, "doctor")

	status := c.ok("node", "discovery status -o json")
	leader := slices.IndexFunc(d.region.Nodes, func(node string) bool { return strings.Contains(status, `"`+node+`"`) })
	d.check(d.region.Servers[leader].Kill())
	await(`holding +1 +5 +1 `, "discovery status")
	c.ok("removed 1 instance", "discovery confirm old")
	c.ok(`following +1 +4 +0 `, "discovery status")
	c.ok("deleted", "discovery delete old")
	await(`service "web" not found`, "service get web")
	c.expect(false, "there is no discovery resource", "", "discovery status old")
}
