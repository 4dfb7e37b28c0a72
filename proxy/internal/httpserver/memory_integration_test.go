//go:build integration

package httpserver

import (
	"cmp"
	"io"
	"net/http"
	"os"
	"runtime"
	"strconv"
	"testing"
)

// SUPERCLUSTER_PROXY_BODY_MB sets the size of all bodies, for example to 5120.
func TestBodiesUseConstantMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it transfers more than a gigabyte")
	}
	for _, c := range []struct {
		name, megabytes string
		front, back     version
	}{{"sized", "500", h1, h1}, {"chunked", "40", h1, h1}, {"h2", "40", h2, h2}, {"h3", "24", h3, h1}} {
		t.Run(c.name, func(t *testing.T) {
			megabytes, err := strconv.ParseInt(cmp.Or(os.Getenv("SUPERCLUSTER_PROXY_BODY_MB"), c.megabytes), 10, 64)
			check(t, err)
			p, up, down := start(t, c.front, c.back), &source{size: megabytes << 20}, &source{size: megabytes << 20}
			p.ctx = t.Context()
			p.route(`retry_policy {` + retries + `} request_mirror_policies { cluster: "stuck" }`)
			p.cluster("stuck", "", p.newBackend(func(http.ResponseWriter, *http.Request) { <-p.ctx.Done() }))
			runtime.GC() // pools survive one collection
			baseline := liveHeap()
			p.backend(func(w http.ResponseWriter, r *http.Request) {
				if consume(t, r.Body, up, baseline); c.name == "sized" {
					w.Header().Set("Content-Length", strconv.FormatInt(down.size, 10))
				}
				_, _ = io.Copy(w, down)
			})
			r := p.request("PUT", "/", up)
			if c.name == "sized" {
				r.ContentLength = up.size
			}
			consume(t, p.send(r).Body, down, baseline)
		})
	}
}
