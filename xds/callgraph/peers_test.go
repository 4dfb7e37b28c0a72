package callgraph

import (
	"fmt"
	"strings"
	"testing"
)

func TestPeers_AreSharedWithinALimit(t *testing.T) {
	var c peers
	if p := c.get(outbound, "db/shop"); p == nil || p != c.get(outbound, "db/shop") || c.get(inbound, "db/shop") != nil {
		t.Fatalf("want one peer for a cluster, and none for a caller of that name: %v", c.byName)
	}
	const entries = 8
	region := strings.Repeat("r", (entries-1)*128)
	for n := range 2 * maxPeers / entries {
		name := fmt.Sprint("s", n)
		if p := c.get(outbound, name+"@"+region); p == nil || p.service != name || len(c.byName[outbound]) > maxPeers/entries+1 {
			t.Fatalf("got %v for %s, with %d in the cache", p, name, len(c.byName[outbound]))
		}
	}
}
