package httpserver

import (
	"io"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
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
