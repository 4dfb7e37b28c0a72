//go:build full

package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestMeshRegions_Trust(t *testing.T) {
	m := startTwoMeshes(t, "")
	dc1, dc2 := m.dc1, m.dc2

	// The tenant shop of dc1 is store in dc2. The tenants named store have nothing to do with each other.
	dc1.do("tenant create shop")
	dc1.do("tenant create store")
	dc2.do("tenant create store")
	awaitText(t, "linked", func() string {
		out, err, _ := dc1.try("", "tenant link store --region dc2 --as shop")
		return out + err
	})
	dc2.do("tenant link shop --region dc1 --as store")
	dc1.do("namespace federate default --home dc1 -t shop")
	dc2.do("namespace federate default --home dc1 -t store")
	db, outbound := dc2.serve("db", "store-db", "-t store"), dc1.port()
	dc1.envoy("shop-web --service web --listen 127.0.0.1:%d -t shop", outbound)
	linked, stranger := meshCall(t, &http.Transport{}, outbound, "db"), dc1.as("store", "web", db.sidecar)
	m.servedBy("store-db", "shop", linked)
	awaitText(t, "403 ", stranger)
	dc1.apply("{kind: intention, tenant: shop, name: all, source: '*', destination: db, action: deny}")
	awaitText(t, "403 ", linked)
	dc1.apply("{kind: intention, tenant: shop, name: web, source: web, destination: db, action: allow}")
	awaitText(t, "200 ", linked)
	if got := stranger(); !strings.HasPrefix(got, "403 ") {
		t.Errorf("an unlinked tenant of the same name: %s", got)
	}

	// Without a link between the servers, new connections still use the last trust and intentions.
	fresh := dc1.as("default", "web", m.db.sidecar)
	withoutFailures(t, m.callDB, func() {
		m.partition(true)
		awaitText(t, "true", func() string {
			out := dc2.do("federation status -o json") + dc2.do("explain endpoint db -o json")
			return fmt.Sprint(strings.Contains(out, "SUSPECT") || strings.Contains(out, "AWAY") || strings.Contains(out, `"island": true`))
		})
	})
	m.servedBy("db-2", "default", fresh)
	m.partition(false)

	dc2.do("region peer remove dc1")
	awaitText(t, "failed", fresh)
	awaitText(t, "true", func() string { return fmt.Sprint(!strings.HasPrefix(m.callDB(), "200 ")) }) // also on pooled connections
	awaitText(t, "200 db-2", dc2.as("default", "web", m.db.sidecar))
}
