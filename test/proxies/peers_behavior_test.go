//go:build full

package proxies

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/scale"
)

// body is sent in pieces, and each of its bytes depends on its offset.
type body struct {
	pieces, size int
	// pause precedes each piece but the first, and the reader waits for lag before it starts.
	pause, lag time.Duration
	// unsized omits the length, and trailer requires that.
	unsized, trailer bool
}

func (b body) length() int { return b.pieces * b.size }

const chunk = 32 << 10

// cycle holds the bytes of a body. Copying and comparing slices of it is fast, also under the race detector.
var cycle = func() []byte {
	all := make([]byte, 251+chunk)
	for i := range all {
		all[i] = byte(i % 251)
	}
	return all
}()

// bytesAt returns the chunk of a body that starts at an offset.
func bytesAt(offset int) []byte { return cycle[offset%251:][:chunk] }

// write calls after with the number of bytes that it has written, and stops if that returns false.
func (b body) write(s *stage, w io.Writer, after func(written int) bool) bool {
	piece := make([]byte, b.size)
	for n := range b.pieces {
		if n > 0 {
			s.pause(b.pause)
		}
		for i := 0; i < b.size; i += chunk {
			copy(piece[i:], bytesAt(n*b.size+i))
		}
		if _, err := w.Write(piece); err != nil || !after((n+1)*b.size) {
			return false
		}
	}
	return true
}

// read returns "complete", "failed" after an error, or how a body that ended normally is wrong.
func (b body) read(s *stage, r io.Reader, count *atomic.Int64) string {
	s.pause(b.lag)
	buffer := make([]byte, chunk)
	for offset := 0; ; {
		n, err := r.Read(buffer)
		if !bytes.HasPrefix(bytesAt(offset), buffer[:n]) {
			return "corrupt"
		}
		offset += n
		count.Add(int64(n))
		switch {
		case err == nil:
		case !errors.Is(err, io.EOF):
			return "failed"
		case offset != b.length():
			return "truncated without an error"
		default:
			return "complete"
		}
	}
}

// order is when a backend responds.
type order string

const (
	afterUpload   order = ""
	headFirst     order = "head first"
	responseFirst order = "response first"
	neverReads    order = "never reads"
)

// death is the point at which a peer stops. Each waits until the other peer has seen what came before.
type death string

const (
	clientInUpload    death = "client in upload"
	clientStalled     death = "client in stalled upload"
	clientWaiting     death = "client waiting"
	clientInDownload  death = "client in download"
	backendInUpload   death = "backend in upload"
	backendWorking    death = "backend working"
	backendInDownload death = "backend in download"
)

// behavior describes one request and its response.
type behavior struct {
	upload, download body
	status           int
	order            order
	death            death
	// abrupt makes a death reset the TCP connection. Otherwise it closes the connection, or resets the stream.
	abrupt bool
	// lockstep sends a piece of the response only when the client has the previous one.
	expect, hints, sequential, lockstep bool
}

func (b behavior) exchange(name string) exchange {
	b.status = cmp.Or(b.status, http.StatusOK)
	right := observation{"response": "complete", "status": strconv.Itoa(b.status), "upload": "complete", "deliveries": "1", "interim": ""}
	if b.expect {
		right["interim"] = "100 "
	}
	if b.hints {
		right["interim"] += "103 "
	}
	if b.upload.trailer {
		right["request trailer"] = "sent"
	}
	if b.download.trailer {
		right["response trailer"] = "sent"
	}
	switch b.death {
	case clientInUpload:
		right = observation{"upload": "failed"}
	case clientStalled, clientWaiting, clientInDownload:
		right = observation{"backend": "released"}
	case backendInUpload, backendWorking, backendInDownload:
		right = observation{"response": "failed", "deliveries": "1"}
	}
	if b.order == neverReads {
		delete(right, "upload")
	}
	return exchange{name: name, right: right, script: script{about: fmt.Sprintf("%+v", b), client: b.call, handler: b.serve}}
}

// required is an exchange in which the built-in proxy must lose nothing, whatever the others do.
func (b behavior) required(name string) exchange {
	e := b.exchange(name)
	e.exact = true
	return e
}

// send returns a request whose body starts when proceed yields true, and a channel that closes when it has been sent.
func (b behavior) send(ctx context.Context, s *stage, proceed <-chan bool, sent *atomic.Int64) (*http.Request, <-chan struct{}) {
	done := make(chan struct{})
	if b.upload.pieces == 0 {
		close(done)
		return s.request(ctx, http.MethodPost, "/", nil), done
	}
	out, in := io.Pipe()
	context.AfterFunc(ctx, func() { in.CloseWithError(ctx.Err()) })
	r := s.request(ctx, http.MethodPost, "/", out)
	if !b.upload.unsized {
		r.ContentLength = int64(b.upload.length())
	}
	if b.upload.trailer {
		r.Trailer = http.Header{"X-Sum": {"sent"}}
	}
	if b.expect {
		r.Header.Set("Expect", "100-continue")
	}
	go func() {
		defer close(done)
		if (!b.expect || <-proceed) && b.upload.write(s, in, func(n int) bool { sent.Store(int64(n)); return b.death != clientInUpload }) {
			_ = in.Close()
		}
	}()
	return r, done
}

func (b behavior) call(s *stage) {
	c, proceed := s.connect(), make(chan bool, 64)
	c.sequential = b.sequential
	ctx, cancel := context.WithCancel(s.ctx)
	var sent atomic.Int64
	r, uploaded := b.send(ctx, s, proceed, &sent)
	var seen observation
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		seen = b.receive(c, r, proceed, uploaded)
	}()
	if strings.HasPrefix(string(b.death), "client") {
		s.until(func() bool { return s.requests.Load() > 0 && (b.death != clientInDownload || s.received.Load() > 0) })
		switch b.death {
		case clientStalled:
			s.untilStalled(&sent)
		case clientWaiting:
			s.until(func() bool { s.mu.Lock(); defer s.mu.Unlock(); return s.seen["backend"] != "" })
		default:
		}
		if c.err == nil && (b.abrupt || c.http2 == nil) {
			c.die(b.abrupt)
		}
		cancel()
		<-finished
		return
	}
	<-finished
	s.until(func() bool { return s.active.Load() == 0 })
	cancel()
	if seen != nil {
		s.note("deliveries", fmt.Sprint(s.requests.Load()))
	}
}

// receive notes the response, unless this client dies. It keeps the request open until the upload has ended.
func (b behavior) receive(c *caller, r *http.Request, proceed chan<- bool, uploaded <-chan struct{}) observation {
	var interim strings.Builder
	response, err := c.do(r, func(status int) {
		fmt.Fprint(&interim, status, " ")
		proceed <- true
	})
	proceed <- false
	seen := observation{"response": "failed"}
	if err == nil {
		defer func() { _ = response.Body.Close() }()
		switch {
		case failed(response):
		case response.Header.Get(fromBackend) == "":
			seen["response"] = "from the proxy"
		default:
			seen["response"] = b.download.read(c.stage, response.Body, &c.received)
		}
	}
	if seen["response"] != "failed" && c.front == overGRPC && response.Trailer.Get("Grpc-Status") != "0" {
		seen["response"] = "failed"
	}
	if seen["response"] != "failed" {
		seen["status"], seen["interim"] = strconv.Itoa(response.StatusCode), interim.String()
		if b.download.trailer {
			seen["response trailer"] = response.Trailer.Get("X-Sum")
		}
	}
	if strings.HasPrefix(string(b.death), "client") {
		return nil
	}
	for key, value := range seen {
		c.note(key, value)
	}
	if b.order == responseFirst {
		<-uploaded
		c.until(func() bool { return c.active.Load() == 0 })
	}
	return seen
}

func (b behavior) serve(s *stage, w http.ResponseWriter, r *http.Request) {
	control := http.NewResponseController(w)
	if b.order != afterUpload {
		_ = control.EnableFullDuplex()
	}
	die := func() {
		if b.abrupt {
			r.Context().Value(wireKey{}).(*wire).die(true)
		}
		panic(http.ErrAbortHandler)
	}
	awaitClient := func() {
		s.note("backend", "waiting")
		<-r.Context().Done()
		s.note("backend", "released")
	}
	read := func() {
		result := b.upload.read(s, r.Body, new(atomic.Int64))
		s.note("upload", result)
		if b.upload.trailer && result == "complete" {
			s.note("request trailer", r.Trailer.Get("X-Sum"))
		}
	}
	switch {
	case b.death == backendInUpload:
		_, _ = r.Body.Read(make([]byte, 1))
		die()
	case b.death == clientStalled:
		awaitClient()
		return
	case b.order == afterUpload:
		read()
	}
	switch b.death {
	case backendWorking:
		die()
	case clientWaiting:
		awaitClient()
		return
	default:
	}
	b.writeHead(w)
	if b.order == headFirst {
		_ = control.Flush()
		read()
	}
	b.download.write(s, w, func(written int) bool {
		_ = control.Flush()
		switch {
		case b.lockstep:
			s.until(func() bool { return s.received.Load() == int64(written) })
		case b.death == backendInDownload:
			s.until(func() bool { return s.received.Load() > 0 })
			die()
		case b.death == clientInDownload:
			awaitClient()
			return false
		}
		return true
	})
	if b.download.trailer {
		w.Header().Set("X-Sum", "sent")
	}
	if b.order == responseFirst {
		_ = control.Flush()
		read()
	}
}

func (b behavior) writeHead(w http.ResponseWriter) {
	if b.hints {
		w.WriteHeader(http.StatusEarlyHints)
	}
	if !b.download.unsized {
		w.Header().Set("Content-Length", strconv.Itoa(b.download.length()))
	}
	if b.download.trailer {
		w.Header().Add("Trailer", "X-Sum")
	}
	w.WriteHeader(b.status)
}

func oneOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

// randomExchange combines the sizes, pauses, orders, distances and deaths of the named cases.
func randomExchange(seed uint64) exchange {
	random := rand.New(rand.NewPCG(seed, 0))
	sometimes := func() bool { return random.IntN(4) == 0 }
	p := oneOf(random, allPaths...)
	p.farClient, p.farBackend = sometimes(), sometimes()
	randomBody := func() body {
		b := body{
			pieces: 2 + random.IntN(4), size: oneOf(random, 1, 1000, 16<<10, 65_535, 200_000), unsized: p.front == overGRPC || random.IntN(2) == 0,
			pause: oneOf(random, 0, 0, time.Millisecond, 150*time.Millisecond), lag: oneOf(random, 0, 0, 400*time.Millisecond),
		}
		b.trailer = b.unsized && sometimes()
		return b
	}
	b := behavior{upload: randomBody(), download: randomBody(), abrupt: random.IntN(2) == 0}
	switch random.IntN(3) {
	case 0:
		b.death = oneOf(random, clientInUpload, clientWaiting, clientInDownload, backendInUpload, backendWorking, backendInDownload)
		b.upload.trailer, b.download.trailer = false, false
	case 1:
		b.order = oneOf(random, headFirst, responseFirst, neverReads)
	default:
		b.lockstep, b.expect = sometimes(), p.front != overGRPC && sometimes()
	}
	if b.order == neverReads {
		b.upload.trailer = false
	}
	// Go's HTTP/2 client stops its upload at an error status.
	if p.front != overGRPC {
		b.status = oneOf(random, 200, 200, 202, map[bool]int{true: 403, false: 201}[p.front == overHTTP1 || b.order == afterUpload])
	}
	return b.exchange(fmt.Sprint("seed ", seed)).over(p)[0]
}

// TestPeers_Seeds compares random exchanges. Repeat one with -run TestPeers_Seeds/seed_7$.
func TestPeers_Seeds(t *testing.T) {
	seeds := uint64(scale.Seeds(t, 80))
	var exchanges []exchange
	for seed := range seeds {
		exchanges = append(exchanges, randomExchange(seed))
	}
	comparePeers(t, exchanges)
}
