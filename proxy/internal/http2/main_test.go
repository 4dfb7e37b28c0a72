package http2

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	wire "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"supercluster/proxy/internal/http1"
	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// rig runs connections in memory, with a fake clock.
type rig struct {
	*testing.T
	settings atomic.Pointer[http1.Settings]
	// serve responds to all paths but /ok.
	serve    func(*message.Request) *message.Response
	sockets  []net.Conn
	serving  sync.WaitGroup
	started  atomic.Int64
	finished atomic.Int64
}

// run checks afterwards that every request has ended and returned its memory. The bubble checks the goroutines.
func run(t *testing.T, test func(*rig)) {
	bubble.Test(t, func(t *testing.T) {
		r := &rig{T: t, serve: hang}
		r.settings.Store(&http1.Settings{Handler: r})
		defer func() {
			for _, c := range r.sockets {
				_ = c.Close()
			}
			r.serving.Wait()
			time.Sleep(time.Minute)
			equal(t, "finished requests", r.finished.Load(), r.started.Load())
			equal(t, "borrowed bytes", borrowed.Load(), 0)
		}()
		test(r)
	})
}

func (r *rig) Serve(q *message.Request) *message.Response {
	r.started.Add(1)
	if q.Target == "/ok" {
		return q.Reply(http.StatusOK, "ok")
	}
	return r.serve(q)
}

func (r *rig) Finish(_ *message.Request, res *message.Response) {
	if res.Status != http.StatusBadRequest && res.Status != http.StatusRequestHeaderFieldsTooLarge {
		r.finished.Add(1)
	}
}

// Write receives the log, which has only panics.
func (r *rig) Write(entry []byte) (int, error) {
	r.Errorf("%s", entry)
	return len(entry), nil
}

func hang(q *message.Request) *message.Response {
	<-q.Context().Done()
	return q.Reply(message.StatusGone, "")
}

func respondWith(body message.Body) *message.Response {
	return &message.Response{Status: http.StatusOK, Length: message.UnknownLength, Body: body}
}

func (r *rig) pipe() (near, far net.Conn) {
	near, far = net.Pipe()
	r.sockets = append(r.sockets, near, far)
	return near, far
}

// link returns the ends of a connection with a round trip time and unlimited bandwidth.
func (r *rig) link(roundTrip time.Duration) (near, far net.Conn) {
	near, a := r.pipe()
	b, far := r.pipe()
	if roundTrip == 0 {
		return near, a
	}
	type packet struct {
		data []byte
		due  time.Time
	}
	for _, ends := range [][2]net.Conn{{a, b}, {b, a}} {
		packets := make(chan packet, 1<<14)
		go func() {
			defer close(packets)
			for buffer := make([]byte, 128<<10); ; {
				n, err := ends[0].Read(buffer)
				if err != nil {
					return
				}
				packets <- packet{bytes.Clone(buffer[:n]), time.Now().Add(roundTrip / 2)}
			}
		}()
		go func() {
			defer ends[1].Close()
			for p := range packets {
				time.Sleep(time.Until(p.due))
				_, _ = ends[1].Write(p.data)
			}
		}()
	}
	return near, far
}

// dial returns the client's end of a connection to the rig.
func (r *rig) dial(roundTrip time.Duration) (net.Conn, *Client) {
	near, far := r.link(roundTrip)
	return near, r.accept(far)
}

func (r *rig) accept(socket net.Conn) *Client {
	r.serving.Add(1)
	c := NewClient(socket, &message.Conn{}, &r.settings, slog.New(slog.NewTextHandler(r, nil)), r.serving.Done)
	go c.Serve(nil)
	return c
}

// connect uses the package's own connection to a backend as a client of the rig.
func (r *rig) connect(roundTrip time.Duration) *Backend {
	socket, _ := r.dial(roundTrip)
	return NewBackend(socket, 0, MaxStreams, nil)
}

func (r *rig) send(b *Backend, target string, body message.Body) *Call {
	r.Helper()
	call := b.Reserve(Any)
	q := &message.Request{Method: http.MethodPost, Authority: "a", Target: target, Length: message.UnknownLength}
	equal(r, "error of sending", call.Send("http", q, body), nil)
	return call
}

// result returns the body of a response, and closes its call.
func result(call *Call) (string, error) {
	defer call.Close()
	var res message.Response
	var all bytes.Buffer
	for res.Status < http.StatusOK {
		if err := call.Receive(&res); err != nil {
			return "", err
		}
	}
	err := copyBody(&all, res.Body)
	return all.String(), err
}

func copyBody(to io.Writer, from message.Body) (err error) {
	for from != nil && err == nil {
		var piece []byte
		piece, err = from.Next()
		_, _ = to.Write(piece)
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (r *rig) expectOK(b *Backend) {
	r.Helper()
	body, err := result(r.send(b, "/ok", nil))
	equal(r, "error", err, nil)
	equal(r, "body", body, "ok")
}

var zeroPiece = make([]byte, 32<<10)

// zeros is a body of some length.
type zeros struct{ left atomic.Int64 }

func newZeros(n int64) *zeros {
	z := &zeros{}
	z.left.Store(n)
	return z
}

func (*zeros) Ready() bool             { return true }
func (*zeros) Trailer() message.Header { return nil }

func (z *zeros) Next() ([]byte, error) {
	n := min(z.left.Load(), int64(len(zeroPiece)))
	if z.left.Add(-n) == 0 {
		return zeroPiece[:n], io.EOF
	}
	return zeroPiece[:n], nil
}

// peer writes frames itself, and records those that it receives once listen has been called.
type peer struct {
	*wire.Framer
	socket net.Conn

	mu sync.Mutex
	// statuses, bodies and resets are by stream.
	statuses map[uint32]string
	bodies   map[uint32][]byte
	resets   map[uint32]wire.ErrCode
	goAways  []goAway
	pings    int
	closed   bool
}

type goAway struct {
	last uint32
	code wire.ErrCode
}

func newPeer(socket net.Conn) *peer {
	p := &peer{Framer: wire.NewFramer(socket, nil), socket: socket}
	p.statuses, p.bodies, p.resets = map[uint32]string{}, map[uint32][]byte{}, map[uint32]wire.ErrCode{}
	p.AllowIllegalWrites = true
	return p
}

// rawClient has sent its preface.
func (r *rig) rawClient(settings ...wire.Setting) (*peer, *Client) {
	socket, c := r.dial(0)
	_, _ = io.WriteString(socket, wire.ClientPreface)
	p := newPeer(socket)
	_ = p.WriteSettings(settings...)
	return p, c
}

// rawBackend has not sent its SETTINGS yet.
func (r *rig) rawBackend(limit int) (*peer, *Backend) {
	near, far := r.pipe()
	b := NewBackend(near, 0, limit, nil)
	_, _ = io.CopyN(io.Discard, far, int64(len(wire.ClientPreface)))
	return newPeer(far), b
}

func (p *peer) listen() *peer {
	in := wire.NewFramer(nil, p.socket)
	in.ReadMetaHeaders = hpack.NewDecoder(tableBytes, nil)
	go func() {
		for f, err := in.ReadFrame(); err == nil; f, err = in.ReadFrame() {
			p.record(f)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.closed = true
	}()
	return p
}

func (p *peer) record(f wire.Frame) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch id := f.Header().StreamID; f := f.(type) {
	case *wire.MetaHeadersFrame:
		p.statuses[id] += f.PseudoValue("status")
	case *wire.DataFrame:
		p.bodies[id] = append(p.bodies[id], f.Data()...)
	case *wire.RSTStreamFrame:
		p.resets[id] = f.ErrCode
	case *wire.PingFrame:
		p.pings++
	case *wire.GoAwayFrame:
		p.goAways = append(p.goAways, goAway{f.LastStreamID, f.ErrCode})
	}
}

// seen waits until nothing happens any more, and returns a copy of the records.
func (p *peer) seen() *peer {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	return &peer{
		statuses: maps.Clone(p.statuses), bodies: maps.Clone(p.bodies), resets: maps.Clone(p.resets), goAways: p.goAways, closed: p.closed,
		pings: p.pings,
	}
}

// inspect calls f with the lock of a connection.
func inspect(c *conn, f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (p *peer) lastGoAway() goAway {
	all := p.seen().goAways
	if len(all) == 0 {
		return goAway{code: 1 << 31}
	}
	return all[len(all)-1]
}

// encode encodes pairs of names and values.
func encode(pairs ...string) []byte {
	var b bytes.Buffer
	for pair := range slices.Chunk(pairs, 2) {
		_ = hpack.NewEncoder(&b).WriteField(hpack.HeaderField{Name: pair[0], Value: pair[1], Sensitive: true})
	}
	return b.Bytes()
}

func (p *peer) headers(id uint32, end bool, pairs ...string) error {
	return p.WriteHeaders(wire.HeadersFrameParam{StreamID: id, BlockFragment: encode(pairs...), EndHeaders: true, EndStream: end})
}

func requestFields(target string, pairs ...string) []string {
	return append([]string{":method", "POST", ":scheme", "http", ":authority", "a", ":path", target}, pairs...)
}

func (p *peer) open(id uint32, end bool, target string, pairs ...string) error {
	return p.headers(id, end, requestFields(target, pairs...)...)
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

func equal[V comparable](t testing.TB, what string, got, want V) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %.200s, want %.200s", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}
