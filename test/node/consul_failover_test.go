package node

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	mdns "codeberg.org/miekg/dns"

	"supercluster/node/devmode"
)

func TestRegions_PreparedQueryFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	d, _ := startRegions(t, 3, map[string][]string{"dns-tenant": {"default"}})
	dc1, ctx := d.All[0], within(t, 2*time.Minute)
	side := func(r *devmode.Region) consulSide { return consulSide{url: "http://" + r.Config.Listen.HTTP} }
	resolves := func(name string, region int) {
		t.Helper()
		awaitText(t, fmt.Sprint("127.0.9.", region), func() string {
			return fmt.Sprint(mdns.Exchange(ctx, mdns.NewMsg(name, mdns.TypeA), "udp", dc1.Config.Listen.DNS))
		})
	}
	selects := func(query string, region int) {
		t.Helper()
		awaitText(t, fmt.Sprintf(`"Datacenter":"dc%d","Failovers"`, region), func() string { return askCatalog(ctx, dc1, "/v1/query/"+query+"/execute", "").body })
		resolves(query+".query.consul.", region)
	}
	create := func(name, failover string) {
		side(dc1).do(t, http.MethodPost, "query", fmt.Sprintf(`{"Name":%q,"Service":{"Service":"db","Failover":{%s}}}`, name, failover))
	}
	for _, n := range []int{2, 3} {
		side(d.All[n-1]).put(t, "catalog/register", fmt.Sprintf(`{"Node":"host","Address":"127.0.9.%d","Service":{"Service":"db","Port":1}}`, n))
		resolves(fmt.Sprintf("db.service.default.tenant.dc%d.sc.internal.", n), n)
	}
	create("nearest", `"NearestN":1`)
	near, far := 2, 3
	if jsonField(t, askCatalog(ctx, dc1, "/v1/query/nearest/execute", "").body, "Datacenter") == "dc3" {
		near, far = far, near
	}
	create("listed", fmt.Sprintf(`"Datacenters":["dc%d","dc%d"]`, near, far))
	selects("listed", near)

	d.All[near-1].Stop()
	selects("listed", far)
	selects("nearest", far)
	awaitText(t, `"Failovers":2`, func() string { return askCatalog(ctx, dc1, "/v1/query/listed/execute?consistent", "").body })
}
