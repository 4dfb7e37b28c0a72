package httpserver

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"supercluster/proxy/internal/message"
)

// A connection is closed once its client has cancelled maxEarlyResets more requests than it has completed,
// each within earlyReset. Otherwise it could start work at backends faster than the limit of streams allows.
const (
	maxEarlyResets = 500
	earlyReset     = time.Second
)

// streams handles the requests of an HTTP/2 or HTTP/3 connection.
type streams struct {
	server     *Server
	info       *message.Conn
	protocol   string
	disconnect func()
	resets     atomic.Int64
	// served is set at the end of each request.
	served atomic.Bool
	// running is held for reading by each request.
	running sync.RWMutex
	closed  bool
}

// wait waits for the requests of a closed connection.
func (s *streams) wait() {
	s.running.Lock()
	defer s.running.Unlock()
	s.closed = true
}

func (s *streams) ServeHTTP(w http.ResponseWriter, from *http.Request) {
	s.running.RLock()
	defer s.running.RUnlock()
	if s.closed || from.Context().Err() != nil {
		s.count(true)
		panic(http.ErrAbortHandler)
	}
	x := &stream{writer: w, control: *http.NewResponseController(w), ctx: from.Context()}
	r, handler := &x.request, s.server.settings.Load().Handler
	r.Conn, r.Protocol = s.info, s.protocol
	res := x.read(from)
	r.Begin(x)
	if res == nil {
		res = handler.Serve(r)
	}
	defer res.Close()
	s.count((res.Status == message.StatusGone || x.ctx.Err() != nil) && time.Since(r.Start) < earlyReset)
	if s.server.settings.Load().NoKeepAlive && from.ProtoMajor == 2 {
		w.Header().Set("Connection", "close") // the library sends GOAWAY instead
	}
	complete := res.Status != message.StatusGone && x.respond(res)
	res.Close()
	if _ = r.End(); x.unwatch != nil {
		x.unwatch()
	}
	r.Received = x.body.received.Load()
	handler.Finish(r, res)
	s.served.Store(true)
	if !complete {
		panic(http.ErrAbortHandler) // resets the stream
	}
}

func (s *streams) count(reset bool) {
	switch {
	case reset && s.resets.Add(1) == maxEarlyResets:
		s.disconnect()
	case !reset && s.resets.Load() > -maxStreams:
		s.resets.Add(-1)
	}
}

// stream is one request and its response.
type stream struct {
	request message.Request
	body    upload
	writer  http.ResponseWriter
	control http.ResponseController
	ctx     context.Context
	unwatch func() bool
}

// read converts the request. It returns a response if it rejects it.
func (x *stream) read(from *http.Request) *message.Response {
	r := &x.request
	r.Method, r.Authority, r.Target, r.Length = from.Method, from.Host, from.RequestURI, from.ContentLength
	if from.Method == http.MethodConnect {
		if r.Upgrade = from.Header.Get(":protocol"); !strings.HasPrefix(from.Proto, "HTTP/") {
			r.Upgrade = from.Proto // where quic-go has it
		}
		if r.Upgrade != "" {
			r.Method = http.MethodGet
		}
	}
	delete(from.Header, ":protocol")
	r.Header, r.Client = message.FromHTTP(from.Header, from.Trailer), r.Conn.Remote
	if strings.EqualFold(r.Header.Get("expect"), "100-continue") { // only HTTP/3 leaves it to the handler
		r.Header.Del("expect")
		x.Interim(http.StatusContinue, nil)
	}
	lengths := from.Header["Content-Length"]
	if len(lengths) == 0 || len(from.Trailer) > 0 || r.Upgrade != "" {
		r.Length = message.UnknownLength
	}
	switch {
	case len(r.Header) > message.MaxHeaders || r.Header.Size()+len(r.Target) > message.MaxHeaderBytes:
		return r.Fail("DPE", http.StatusRequestHeaderFieldsTooLarge, http.StatusText(http.StatusRequestHeaderFieldsTooLarge))
	case !httpguts.ValidHeaderFieldName(r.Method) || !statesLength(lengths, from.ContentLength):
		return r.Fail("DPE", http.StatusBadRequest, http.StatusText(http.StatusBadRequest))
	}
	x.body.Stream = message.Stream{Reader: from.Body, Trailers: &from.Trailer, Length: r.Length}
	if r.Upgrade != "" || from.ContentLength > 0 || from.ContentLength < 0 && (from.ProtoMajor == 2 || x.hasHTTP3Body()) {
		r.Body = &x.body
	}
	return nil
}

// statesLength reports whether each Content-Length has a value. The server reads a malformed one as 0.
func statesLength(values []string, length int64) bool {
	for _, value := range values {
		if n, err := strconv.ParseUint(value, 10, 63); err != nil || int64(n) != length {
			return false
		}
	}
	return true
}

// respond reports whether it has sent the whole response.
func (x *stream) respond(res *message.Response) bool {
	h, status := x.writer.Header(), res.Status
	res.Header.AddTo(h, "")
	h["Content-Type"], h["Content-Length"], h["Date"] = nil, nil, nil // or the server adds its own
	if res.Length >= 0 {
		h["Content-Length"] = []string{strconv.FormatInt(res.Length, 10)}
	}
	if status == http.StatusSwitchingProtocols {
		status = http.StatusOK
	} else if x.request.Upgrade != "" && status < http.StatusMultipleChoices { // the client would take it for a tunnel
		status = http.StatusBadGateway
	}
	x.writer.WriteHeader(status)
	for res.Body != nil {
		if !res.Body.Ready() && x.control.Flush() != nil {
			x.leave()
			return false
		}
		piece, err := res.Body.Next()
		n, unsent := x.writer.Write(piece)
		x.request.Sent += int64(n)
		switch {
		case unsent != nil:
			x.leave()
			return false
		case errors.Is(err, io.EOF):
			res.Body.Trailer().AddTo(h, http.TrailerPrefix)
			return true
		case err != nil:
			_ = x.control.Flush()
			return false
		}
	}
	return true
}

// Interim implements message.Downstream.
func (x *stream) Interim(status int, h message.Header) {
	h.AddTo(x.writer.Header(), "")
	// This key makes the HTTP/2 server copy the map, which it may still be reading after a reset of the stream.
	x.writer.Header()["Content-Length"] = nil
	x.writer.WriteHeader(status)
	clear(x.writer.Header())
}

// Watch implements message.Downstream.
func (x *stream) Watch() { x.unwatch = context.AfterFunc(x.ctx, x.leave) }

func (x *stream) leave() { x.request.Abort(message.ErrClientGone) }

// Interrupt implements message.Downstream.
func (x *stream) Interrupt() {
	if x.ctx.Err() == nil {
		_ = x.control.SetWriteDeadline(time.Now().Add(message.AbortGrace))
	}
}

// upload counts the body of a request.
type upload struct {
	message.Stream
	// ahead returns a piece that has been read already.
	ahead    func() ([]byte, error)
	received atomic.Int64
}

func (u *upload) Next() (piece []byte, err error) {
	if u.ahead != nil {
		piece, err = u.ahead()
		u.ahead = nil
	} else {
		piece, err = u.Stream.Next()
	}
	u.received.Add(int64(len(piece)))
	return piece, err
}
