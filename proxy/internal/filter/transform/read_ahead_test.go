package transform

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"golang.org/x/sync/semaphore"

	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/bubble"
)

// backendBody is a response in pieces of random sizes. If hang is set, it waits at its end until it is aborted.
type backendBody struct {
	rest         string
	sizes        *rand.Rand
	end          error
	hang         chan struct{}
	piece        []byte
	taken, close atomic.Int64
}

func newBackendBody(size int, seed uint64) *backendBody {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(data)
	return &backendBody{rest: string(data), sizes: rand.New(rand.NewPCG(seed, 0)), end: io.EOF}
}

func (*backendBody) Ready() bool             { return false }
func (*backendBody) Trailer() message.Header { return header("sum: 1") }
func (b *backendBody) Close() error          { b.close.Add(1); return nil }
func (b *backendBody) Abort(error) {
	if b.hang != nil {
		close(b.hang)
	}
}

func (b *backendBody) Next() ([]byte, error) {
	if b.rest == "" && b.hang != nil {
		<-b.hang
	}
	if b.rest == "" {
		return nil, b.end
	}
	n := min(len(b.rest), b.sizes.IntN(72<<10))
	b.piece, b.rest = append(b.piece[:0], b.rest[:n]...), b.rest[n:] // it reuses its buffer
	b.taken.Add(int64(n))
	return b.piece, nil
}

// responseBuffers checks at the end of the test that all space has been returned.
func responseBuffers(t *testing.T, memory, space int64) *Buffers {
	b := NewResponseBuffers(filter.Env{DataDir: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	b.memory, b.disk.free = semaphore.NewWeighted(memory), space
	t.Cleanup(func() {
		equal(t, "all space is free", b.memory.TryAcquire(memory) && b.disk.free == space && len(b.disk.files) == 0, true)
	})
	return b
}

func readAhead(t *testing.T, b *Buffers, from *backendBody, status int, headers ...string) *message.Response {
	return chain(t, "transform {buffer_responses: true}", func(*message.Request) *message.Response {
		return &message.Response{Status: status, Header: header(headers...), Length: message.UnknownLength, Body: from, Source: from}
	}, b.ReadAhead)(request(t, nil))
}

func TestReadAhead_FreesTheBackendOrStreams(t *testing.T) {
	const size = 3 << 20
	for _, c := range []struct {
		memory, space     int64
		noDirectory, fits bool
	}{
		{size, size, false, true},
		{0, size, false, true},
		{0, 0, false, false},
		{100_000, 500_000, false, false},
		{size, aheadMemory + 100_000, false, false},
		{size, size, true, false},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				b, from := responseBuffers(t, c.memory, c.space), newBackendBody(size, 1)
				if c.noDirectory {
					b.dir = filepath.Join(b.dir, "missing")
				}
				want, res := from.rest, readAhead(t, b, from, 200)
				first, err := res.Body.Next()
				check(t, err)
				synctest.Wait()
				equal(t, "the backend is free", from.close.Load() == 1, c.fits)
				equal(t, "within the budget", from.taken.Load() <= min(c.memory, aheadMemory)+c.space+4*spoolMemory, true)
				equal(t, "the body is intact", string(first)+read(t, res.Body) == want, true)
				equal(t, "trailer", res.Body.Trailer().Get("sum"), "1")
				res.Close()
				equal(t, "closes", from.close.Load(), 1)
			})
		})
	}
}

// Responses compete for the space. None loses a byte, and a truncation still shows.
func TestReadAhead_AnyPace(t *testing.T) {
	for seed := range uint64(20) {
		bubble.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			b, other := responseBuffers(t, random.Int64N(1<<20), random.Int64N(2<<20)), newBackendBody(1<<20, seed+1)
			wantOther, stalled := other.rest, readAhead(t, b, other, 200)
			defer stalled.Close()
			start, _ := stalled.Body.Next()
			from := newBackendBody(random.IntN(3<<20), seed)
			if seed%2 == 1 {
				from.end = io.ErrUnexpectedEOF
			}
			want, res := from.rest, readAhead(t, b, from, 200)
			defer res.Close()
			var got, piece []byte
			var err error
			for err == nil {
				piece, err = res.Body.Next()
				if random.IntN(4) == 0 {
					synctest.Wait()
				}
				got = append(got, piece...)
			}
			if string(got) != want || !errors.Is(err, from.end) || string(start)+read(t, stalled.Body) != wantOther {
				t.Errorf("seed %d: %d of %d bytes, %v", seed, len(got), len(want), err)
			}
		})
	}
}

func TestReadAhead_CloseStopsTheReader(t *testing.T) {
	for _, space := range []int64{0, 4 << 20} { // it waits for the client, or for the backend
		bubble.Test(t, func(t *testing.T) {
			from := newBackendBody(2<<20, 1)
			from.hang, from.end = make(chan struct{}), io.ErrUnexpectedEOF
			res := readAhead(t, responseBuffers(t, 0, space), from, 200)
			_, _ = res.Body.Next()
			synctest.Wait()
			res.Close()
			equal(t, "closes", from.close.Load(), 1)
		})
	}
}

func TestReadAhead_LeavesStreamsAlone(t *testing.T) {
	for line, status := range map[string]int{
		"content-type: text/event-stream; charset=utf-8": 200, "content-type: application/grpc-web+proto": 200,
		"x-accel-buffering: No": 200, "a: b": 101,
	} {
		from := newBackendBody(1, 1)
		equal(t, line, readAhead(t, responseBuffers(t, 0, 0), from, status, line).Body == message.Body(from), true)
	}
}
