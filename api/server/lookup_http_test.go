//go:build integration

package server

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// A condition that never matches sends a lookup through the gateway, which has no cache.
func TestHTTP_CachedLookupsEqualTheGateway(t *testing.T) {
	h := twoRegions(t)
	random := rand.New(rand.NewPCG(44, 1))
	ownAge := regexp.MustCompile(`"0\.\d+s"`) // the other region's age is fixed
	for step := range 40 {
		id := random.IntN(4)
		switch random.IntN(5) {
		case 0:
			h.do(t, "DELETE", fmt.Sprintf("/api/v1/services/web/instances/i%d", id), "")
		case 1:
			mode := []string{"MUTUAL_TLS_STRICT", "MUTUAL_TLS_PERMISSIVE"}[id%2]
			if a := h.do(t, "PUT", "/api/v1/resources", `{"resource":{"mesh":{"name":"all","target":{"kind":"TARGET_KIND_NAMESPACE"},"mtls":"`+mode+`"}}}`); a.status != 200 {
				t.Fatal(a.text)
			}
		default:
			checks := []string{``, `{"type":"CHECK_TYPE_TTL"}`}[random.IntN(2)]
			if a := h.do(t, "POST", "/api/v1/instances", fmt.Sprintf(
				`{"instance":{"service":"web","id":"i%d","address":"10.9.0.%d","port":80,"zone":"z%d","tags":["v%d"],"draining":%t,"checks":[%s]}}`,
				id, step+1, random.IntN(2), random.IntN(2), random.IntN(5) == 0, checks)); a.status != 200 {
				t.Fatal(a.text)
			}
		}
		for _, query := range []string{
			"web", "web", "web?tag=v1", "web?zone=z1", "web?region=dc2", "web?all_regions=true", "web?port=none", "web?colour=red", "web?tag=%zz", "none",
			"web?read.consistency=CONSISTENCY_BOUNDED&read.max_age=5s", "web?read.consistency=CONSISTENCY_LINEARIZABLE",
		} {
			path, sameID := "/api/v1/lookup/"+query, "X-Request-Id: same"
			got, want := h.do(t, "GET", path, "", sameID), h.do(t, "GET", path, "", sameID, `If-None-Match: "never"`)
			var bodies [2]string
			for i, a := range []answer{got, want} {
				bodies[i] = ownAge.ReplaceAllString(strings.ReplaceAll(a.text, " ", ""), `"0s"`)
				for _, varies := range []string{"Date", "Content-Length", headerAge} {
					a.header.Del(varies)
				}
				if a.header.Get(headerSourceRegion) == "dc1" {
					a.header.Del(headerSourceAge)
				}
			}
			if got.status != want.status || bodies[0] != bodies[1] || !reflect.DeepEqual(got.header, want.header) {
				t.Fatalf("step %d, %s:\n%d %v %s\nwant\n%d %v %s", step, query, got.status, got.header, bodies[0], want.status, want.header, bodies[1])
			}
		}
	}
}
