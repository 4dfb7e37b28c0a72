package node

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"supercluster/region/record"
)

func TestRegions_ConsulDatacenterAfterARename(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	d, _ := startRegions(t, 2, nil)
	ctx, p := within(t, time.Minute), d.All[0].Running()
	if _, err := p.Federation.Admin().Rename(ctx, "west", record.Writer{}); err != nil {
		t.Fatal(err)
	}
	if err := p.Live.Wait(ctx, p.Region.Freshness().Positions); err != nil {
		t.Fatal(err)
	}
	for name, local := range map[string]bool{"dc1": true, "West": true, "dc2": false} {
		node := `"Address": "10.0.0.1", "Datacenter": "` + name + `"`
		for path, body := range map[string]string{
			"/v1/kv/a?dc=" + name:          "1",
			"/v1/catalog/register":         `{"Node": "host", ` + node + `}`,
			"/v1/internal/agent/heartbeat": `{"TTL": "30s", "Node": {"Node": "agent", "ID": "11111111-2222-3333-4444-555555555555", ` + node + `}}`,
		} {
			if !local && !strings.HasPrefix(path, "/v1/internal/") { // it would be forwarded
				continue
			}
			if res := askCatalog(ctx, d.All[0], path, body); (res.status == http.StatusOK) != local {
				t.Errorf("%s in datacenter %s: %d %s", path, name, res.status, res.body)
			}
		}
	}
}
