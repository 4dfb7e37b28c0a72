//go:build full

package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// startWebRegions returns regions in which web has the address 127.0.0.N in zone a.
func startWebRegions(t *testing.T, count int) (all []meshRegion) {
	t.Parallel()
	d, _ := startRegions(t, count, nil)
	for n, r := range d.All {
		all = append(all, meshRegion{r, t})
		all[n].do("service register web --id a --zone a --tag old --address 127.0.0.%d --port 80", n+1)
	}
	for _, r := range all {
		for n := range all {
			r.shows("lookup web", fmt.Sprintf("127.0.0.%d:80", n+1))
		}
	}
	return all
}

// catalogAfter returns the response to a blocking query from before a change.
func (r meshRegion) catalogAfter(path string, change func()) catalogResponse {
	ctx, done := within(r.t, time.Minute), make(chan catalogResponse, 1)
	path += fmt.Sprint("&index=", askCatalog(ctx, r.Region, path, "").number("X-Consul-Index"))
	go func() { done <- askCatalog(ctx, r.Region, path, "") }()
	change()
	return <-done
}

func TestConsul_FollowsDrainsAndResidency(t *testing.T) {
	dc1 := startWebRegions(t, 2)[0]
	dc1.do("service register web --id b --zone b --address 127.0.0.9 --port 80")
	const passing, critical, inA = "/v1/health/service/web?passing", "/v1/health/state/critical?stale", `"127.0.0.1"`
	for _, c := range []struct {
		line, path, text string
		want             bool
	}{
		{"region drain dc1 --zone a", passing, inA, false},
		{"service maintenance web b --enable", "/v1/health/node/addr-127-0-0-1?stale", "zone-drained", false},
		{"service maintenance web b --disable", critical, "zone-drained", true},
		{"region undrain dc1 --zone a", passing, inA, true},
	} {
		res := dc1.catalogAfter(c.path, func() { dc1.do("%s", c.line) })
		if res.status != http.StatusOK || strings.Contains(res.body, c.text) != c.want {
			t.Errorf("%s: %s: %v", c.line, c.path, res)
		}
		if got := dc1.request(passing+"&tag=old", ""); !strings.Contains(got, inA) {
			t.Errorf("%s: a tag that only the drained zone has: %s", c.line, got)
		}
	}
	for _, c := range [][3]string{
		{"dc1", "dc2", passing + "&dc=dc2"}, {"dc2", "dc1", passing}, {"dc1", "dc2", "/v1/catalog/service/web?dc=dc2"},
	} {
		res := dc1.catalogAfter(c[2], func() { dc1.apply(webPolicy, "rules: [{from: [dc1], to: ["+c[0]+"]}]") })
		if names := dc1.viaDNS("web.service." + c[1] + ".consul.")(); res.body != "[]" || names != "" {
			t.Errorf("%v: got %v, and %q from DNS", c, res, names)
		}
	}
}

func TestConsul_WithholdsALostRegion(t *testing.T) {
	for _, count := range []int{2, 3} {
		t.Run(fmt.Sprint(count, " regions"), func(t *testing.T) {
			all := startWebRegions(t, count)
			dc1, dc2, domain := all[0], all[1], "."+all[0].Config.DNS.Domain+"."
			dc1.do("service register pay --address 127.0.0.1 --port 81")
			dc2.shows("lookup pay", "127.0.0.1:81")
			res := dc2.catalogAfter("/v1/health/service/web?passing&dc=dc1", func() {
				dc1.Stop()
				dc2.shows("region adopt dc1 --force", "took over")
			})
			if res.status != http.StatusInternalServerError || !strings.HasPrefix(res.body, "No path to datacenter") {
				t.Errorf("got %v", res)
			}
			for _, name := range []string{"global" + domain, "dc1" + domain, "dc1.consul."} {
				if web, pay := dc2.viaDNS("web.service."+name)(), dc2.viaDNS("pay.service."+name)(); strings.Contains(web, "dc1") || pay != "dc1" {
					t.Errorf("%s: web is in %q, and pay in %q", name, web, pay)
				}
			}
			awaitText(t, "127.0.0.1", func() string { return dc2.request("/v1/health/service/pay?passing&dc=dc1", "") })
			if err := dc1.Start(within(t, time.Minute)); err != nil {
				t.Fatal(err)
			}
			awaitText(t, "dc1", dc2.viaDNS("web.service.dc1.consul."))
		})
	}
}

func TestRetire_NamesWhatWouldBeLost(t *testing.T) {
	all := startWebRegions(t, 2)
	dc1, dc2 := all[0], all[1]
	const retire = "region retire dc1 --to dc2"
	rejected := func(want string) {
		t.Helper()
		dc1.shows(retire+" --dry-run", want)
		if _, remarks, code := dc1.try("", retire); code == 0 || !strings.Contains(remarks, want) || !strings.Contains(remarks, "--force") {
			t.Fatalf("exit code %d: %s", code, remarks)
		}
	}
	dc1.do("service register pay --id a --address 127.0.0.1 --port 81")
	rejected(": pay (no instance in another region)")
	dc1.do("service deregister pay a")
	dc2.do("service maintenance web a --enable")
	rejected(": web (no healthy instance in another region)")
	dc2.do("service maintenance web a --disable")
	dc1.apply(webPolicy, "rules: [{from: [dc2], to: [dc1]}]")
	rejected(": web (a failover policy leaves the callers in dc2")
	dc1.do("delete failover web")
	dc1.apply("{kind: route, name: shop, hosts: [shop.example], backends: [{service: web, region: dc1}]}")
	rejected(": shop (a backend names the region)")
	dc1.do("delete route shop")
	if got := dc1.do(retire + " --dry-run"); strings.Contains(got, "--force") {
		t.Errorf("nothing would be lost: %s", got)
	}
	dc1.request("/v1/query", `{"Name": "near", "Service": {"Service": "web"}}`)
	rejected("1 prepared-query record")
	dc1.do("kv put color red")
	dc2.shows("region readiness", "dc1: keys, which are never replicated: 1\ndc1: other records that are never replicated: 1")
	dc1.shows(retire+" --force", "all peers have removed")
}
