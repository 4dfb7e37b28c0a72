package httpserver

import (
	"cmp"
	"io"
	"net/http"
	"os"
	"runtime"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/testutil/wait"
)

// source is a body of zeros.
type source struct {
	size int64
	read atomic.Int64
}

func (s *source) Read(p []byte) (int, error) {
	n := min(int64(len(p)), s.size-s.read.Load())
	if n == 0 {
		return 0, io.EOF
	}
	clear(p[:n])
	s.read.Add(n)
	return int(n), nil
}

// awaitStall waits until nothing reads the source any more.
func (s *source) awaitStall(t testing.TB) {
	var last int64
	equal(t, "stalled", wait.Until(patience, 30*time.Millisecond, func() bool {
		before := last
		last = s.read.Load()
		return last > 0 && last == before
	}), true)
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// consume reads a body that comes from a source. It is a slow reader at first, and then a fast one.
func consume(t *testing.T, body io.Reader, from *source, baseline int64) {
	const samples, limit = 4, 16 << 20 // including the windows of the client and the backend
	from.awaitStall(t)
	var total, peak int64
	for buffer := make([]byte, 256<<10); ; {
		peak = max(peak, liveHeap()-baseline)
		n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, io.LimitReader(body, from.size/samples), buffer)
		equal(t, "error", err, nil)
		if total += n; n == 0 {
			break
		}
	}
	equal(t, "bytes", total, from.size)
	if t.Logf("the heap grew by %d KiB for %d MiB", peak>>10, total>>20); peak > limit {
		t.Errorf("the limit is %d KiB", limit>>10)
	}
}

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
