package http2

import (
	"errors"
	"io"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"
	wire "golang.org/x/net/http2"

	"supercluster/proxy/internal/message"
)

// exchange is one request of a client and its response. It is also the body of that request.
type exchange struct {
	stream
	request message.Request
	client  *Client
	next    *exchange
	// rejection is the status for a request that is not passed to the handler, or 0.
	rejection int
	// expects is set until a client that waits for status 100 has received that, or the response.
	expects bool
	started bool
	// gone is set once the stream is closed.
	gone atomic.Bool
}

// accept takes the request from its first block.
func (x *exchange) accept(b *block) {
	r, p := &x.request, &b.pseudo
	r.Conn, r.Client, r.Protocol = x.client.info, x.client.info.Remote, "HTTP/2"
	r.Method, r.Authority, r.Target = p[atVerb], p[atAuthority], p[atPath]
	r.Header, r.Length = b.header(message.SpareFields), b.forwardedLength()
	if b.has&(1<<atAuthority) == 0 {
		r.Authority = b.host
	}
	if b.has&(1<<atProtocol) != 0 {
		r.Method, r.Upgrade, r.Length = http.MethodGet, strings.ToLower(p[atProtocol]), message.UnknownLength
	}
	if strings.EqualFold(r.Header.Get("expect"), "100-continue") {
		r.Header.Del("expect")
		x.expects = !b.endStream
	}
	switch {
	case b.tooLarge() || len(r.Header) > message.MaxHeaders || r.Header.Size()+len(r.Target) > message.MaxHeaderBytes:
		x.rejection = http.StatusRequestHeaderFieldsTooLarge
	case !b.isRequest():
		x.rejection = http.StatusBadRequest
	case r.Upgrade == "":
		x.length = b.length
	}
	x.headed, x.receivedEnd = true, b.endStream
}

func (b *block) isRequest() bool {
	p := &b.pseudo
	switch {
	case b.malformed || b.hopByHop || b.has&(1<<atStatus) != 0 || !httpguts.ValidHeaderFieldName(p[atVerb]):
		return false
	case b.endStream && b.length > 0, b.host != "" && b.has&(1<<atAuthority) != 0 && !strings.EqualFold(b.host, p[atAuthority]):
		return false
	case b.has&(1<<atProtocol) != 0:
		if p[atVerb] != http.MethodConnect || !httpguts.ValidHeaderFieldName(p[atProtocol]) {
			return false
		}
	case p[atVerb] == http.MethodConnect:
		return b.has == 1<<atVerb|1<<atAuthority
	}
	return (p[atScheme] == "https" || p[atScheme] == "http") && (strings.HasPrefix(p[atPath], "/") || p[atPath] == "*")
}

// head implements owner. A request has only one, which opens its stream.
func (*exchange) head(*block) bool { return false }

// trailers implements owner.
func (*exchange) trailers(h message.Header) (message.Header, error) { return h, nil }

// closed implements owner.
func (x *exchange) closed(byPeer bool) {
	x.gone.Store(true)
	if byPeer && !x.sentEnd {
		x.client.cancelled()
	}
	if x.started && (!x.sentEnd || !x.receivedEnd) {
		go x.request.Abort(requestError(x.err))
	}
}

func requestError(ofStream error) error {
	if errors.Is(ofStream, ErrMalformed) {
		return message.ErrBadBody
	}
	return message.ErrClientGone
}

// run serves the request, unless its stream was closed while it waited. It releases the lock in between.
func (x *exchange) run() {
	c, code := x.client, wire.ErrCodeInternal
	if x.err == nil {
		x.started = true
		x.openBody()
		c.mu.Unlock()
		x.serve()
		c.mu.Lock()
	}
	if x.sentEnd {
		code = wire.ErrCodeNo // asks the client to stop sending
	}
	x.started = false
	if x.rejection == http.StatusBadRequest && errors.Is(x.err, errClosed) {
		c.writeReset(x.id, wire.ErrCodeProtocol)
	} else if x.rejection == http.StatusBadRequest {
		code = wire.ErrCodeProtocol
	}
	if code == wire.ErrCodeNo && x.err == nil {
		x.linger()
	}
	x.reset(code, errClosed)
	x.release()
}

// refusalGrace is how long a client that is still sending has to read a complete response before its stream is reset.
const refusalGrace = time.Second

// linger waits until the stream is closed. curl 7 discards a response that arrives together with the reset.
func (x *exchange) linger() {
	defer time.AfterFunc(refusalGrace, func() {
		x.conn.mu.Lock()
		defer x.conn.mu.Unlock()
		x.reset(wire.ErrCodeNo, errClosed)
	}).Stop()
	for x.err == nil {
		x.writable.Wait()
	}
}

// openBody turns a short body that has arrived into Bytes, which are forwarded without a second goroutine.
func (x *exchange) openBody() {
	r := &x.request
	switch {
	case r.Upgrade != "" || x.expects || !x.receivedEnd || x.held > message.MaxInlineBody || len(x.trailer) > 0:
		r.Body = x
	case x.held > 0:
		piece := x.takePiece()
		if x.lent != nil {
			piece = append([]byte(nil), piece...)
			x.takeBack()
		}
		r.Body = message.Bytes(piece)
	}
}

func (x *exchange) serve() {
	c, r := x.client, &x.request
	defer func() {
		if cause := recover(); cause != nil {
			c.log.Error("resetting a stream after a panic", "panic", cause, "stack", string(debug.Stack()))
			r.Abort(message.ErrClientGone)
		}
	}()
	handler := c.settings.Load().Handler
	r.Begin(x)
	var res *message.Response
	if x.rejection != 0 {
		res = r.Fail("DPE", x.rejection, http.StatusText(x.rejection))
	} else {
		res = handler.Serve(r)
	}
	defer res.Close()
	if res.Leave || c.settings.Load().NoKeepAlive {
		c.Drain()
	}
	if res.Status != message.StatusGone && x.respond(res) != nil {
		r.Abort(message.ErrClientGone)
	}
	res.Close()
	_ = r.End()
	c.mu.Lock()
	r.Received = x.received
	c.mu.Unlock()
	handler.Finish(r, res)
}

// respond returns the error of the stream. If the body fails instead, the response is left incomplete.
func (x *exchange) respond(res *message.Response) (err error) {
	code := res.Status
	if code == http.StatusSwitchingProtocols {
		code = http.StatusOK
	} else if x.request.Upgrade != "" && code < http.StatusMultipleChoices { // the client would take it for a tunnel
		code = http.StatusBadGateway
		x.request.Because(code, message.ErrNoUpgrade)
	}
	length := res.Length
	if res.Body == nil && length > 0 && message.HasBody(x.request.Method, res.Status) {
		length = 0
	}
	if err := x.writeHead(code, length, res.Header, res.Body == nil); err != nil || res.Body == nil {
		return err
	}
	x.request.Sent, _, err = x.writeBody(res.Body)
	return err
}

// writeHead takes the lock.
func (x *exchange) writeHead(code int, length int64, h message.Header, end bool) error {
	c := x.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.admit()
	if err := x.awaitRoom(false); err != nil {
		return err
	}
	x.responding = x.responding || code >= http.StatusOK
	x.expects = x.expects && !x.responding
	x.writeFields([]message.Field{{Name: ":status", Value: statusText(code)}}, length, h, end)
	return nil
}

func statusText(code int) string {
	if code == http.StatusOK {
		return "200"
	}
	return strconv.Itoa(code)
}

// Next implements message.Body. It asks for the body only now, so that a client does not send one that is refused anyway.
func (x *exchange) Next() ([]byte, error) {
	c := x.conn
	c.mu.Lock()
	if x.expects && x.err == nil {
		x.writeFields([]message.Field{{Name: ":status", Value: "100"}}, message.UnknownLength, nil, false)
	}
	x.expects = false
	c.mu.Unlock()
	piece, err := x.stream.Next()
	if err != nil && !errors.Is(err, io.EOF) {
		err = requestError(err)
	}
	return piece, err
}

// Interim implements message.Downstream.
func (x *exchange) Interim(code int, h message.Header) {
	_ = x.writeHead(code, message.UnknownLength, h, false) // a closed stream has aborted the request
}

// Watch implements message.Downstream. The reader of the connection always notices a client that leaves.
func (*exchange) Watch() {}

// Interrupt implements message.Downstream.
func (x *exchange) Interrupt() {
	if x.gone.Load() {
		return
	}
	time.AfterFunc(message.AbortGrace, func() {
		x.conn.mu.Lock()
		defer x.conn.mu.Unlock()
		if !x.sentEnd {
			x.reset(wire.ErrCodeInternal, errClosed)
		}
	})
}
