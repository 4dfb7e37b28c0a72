package http2

import (
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	wire "golang.org/x/net/http2"

	"supercluster/proxy/internal/message"
)

const (
	// maxInterim bounds the interim responses that wait for their reader. Further ones are dropped.
	maxInterim = 8
	// fewFrames is the length of a request that a backend can hold even if its application never reads it.
	fewFrames = 4
	// safeHeaderList is the size of the fields that are sent before the backend has stated its limit.
	safeHeaderList = 4 << 10
)

// ErrNoTunnels means that a request has an upgrade, and the backend does not accept extended CONNECT.
var ErrNoTunnels = errors.New("the backend does not accept upgrades over HTTP/2")

// Call is a request to a backend, and the body of its response. Any goroutine may call Cancel.
type Call struct {
	stream
	backend *Backend
	// bodiless is set for a HEAD request, and for a status without a body.
	bodiless     bool
	grpc, tunnel bool
	interim      []message.Response
	// The final response. bare is set if its headers have ended the stream.
	code      int
	header    message.Header
	announced int64
	bare      bool
	// early is set if the backend may not have read the request that it has accepted.
	early bool
}

// Send starts a request, whose body may be nil. A body that cannot be sent at once is sent in the background, since the
// backend may respond before it has read it. If the body fails, so does the call.
func (c *Call) Send(urlScheme string, r *message.Request, body message.Body) error {
	pseudo := []message.Field{
		{Name: ":method", Value: r.Method},
		{Name: ":scheme", Value: urlScheme},
		{Name: ":authority", Value: r.Authority},
		{Name: ":path", Value: r.Target},
	}
	length := r.Length
	if r.Upgrade != "" {
		pseudo[atVerb].Value = http.MethodConnect
		pseudo = append(pseudo, message.Field{Name: ":protocol", Value: r.Upgrade})
	} else if body == nil && (length > 0 || r.Method == http.MethodPost || r.Method == http.MethodPut || r.Method == http.MethodPatch) {
		length = 0
	}
	b := c.backend
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.admit()
	const lengthField = len("content-length") + len("9223372036854775807") + fieldOverhead
	if err := c.awaitTurn(r.Upgrade != "", listSize(pseudo)+lengthField+listSize(r.Header)); err != nil {
		return err
	}
	c.bodiless, c.grpc, c.tunnel = r.Method == http.MethodHead, body != nil && r.IsGRPC(), r.Upgrade != ""
	c.begin(b.lastID + 1 + b.lastID%2)
	c.writeFields(pseudo, length, r.Header, body == nil)
	if b.standsIn && b.asked.IsZero() {
		b.asked = time.Now()
	}
	whole, inline := body.(message.Bytes)
	if inline && int64(len(whole)) <= min(c.sendWindow, b.sendWindow, maxFrameBytes) {
		c.writeFrame(whole, true)
	} else if body != nil {
		go c.upload(body)
	}
	return nil
}

// awaitSettings waits until the backend has stated its limits, or the call has failed.
func (c *Call) awaitSettings() {
	for b := c.backend; !b.settled && b.err == nil && c.err == nil; {
		b.unsettled = append(b.unsettled, c)
		c.writable.Wait()
	}
}

// awaitTurn waits until the stream can be opened with a block of some size.
func (c *Call) awaitTurn(tunnel bool, size int) error {
	b := c.backend
	if tunnel || size > safeHeaderList {
		c.awaitSettings()
	}
	switch err := c.awaitRoom(false); {
	case c.err != nil:
		return c.err
	case err != nil || b.broken || b.leaving:
		return errGoneAway
	case b.settled && len(b.streams) >= b.limit:
		return errRefused
	case tunnel && !b.tunnels:
		return ErrNoTunnels
	case int64(size) > int64(b.peerHeaderList):
		return message.ErrBadBody
	}
	return nil
}

func (c *Call) upload(body message.Body) {
	_, unread, _ := c.writeBody(body)
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	if unread != nil {
		c.reset(wire.ErrCodeCancel, unread)
	} else if c.headed {
		c.readable.Broadcast()
	}
}

// head implements owner.
func (c *Call) head(b *block) bool {
	code, err := strconv.ParseUint(b.pseudo[atStatus], 10, 16)
	switch {
	case err != nil || b.has != 1<<atStatus || len(b.pseudo[atStatus]) != 3 || code < http.StatusContinue:
		return false
	case code < http.StatusOK:
		if len(c.interim) < maxInterim {
			c.interim = append(c.interim, message.Response{Status: int(code), Header: b.header(0)})
		}
		return code != http.StatusSwitchingProtocols && !b.endStream
	}
	c.code, c.header, c.announced, c.bare = int(code), b.header(message.SpareFields), b.forwardedLength(), b.endStream
	c.bodiless = c.bodiless || !message.HasBody("", c.code)
	if c.code == http.StatusNoContent {
		c.announced = message.UnknownLength
	}
	if !c.bodiless {
		c.length = b.length
	}
	c.headed, c.backend.answered = true, true
	c.early = !c.grpc && !c.tunnel && (c.code == http.StatusAccepted || !c.sentEnd && c.code < http.StatusBadRequest)
	c.backend.grpc = c.backend.grpc || strings.HasPrefix(c.header.Get("content-type"), "application/grpc")
	return true
}

// trailers implements owner. gRPC has none in requests, and its servers can close the shared connection for them.
func (c *Call) trailers(h message.Header) (message.Header, error) {
	b := c.backend
	b.mu.Lock()
	defer b.mu.Unlock()
	if listSize(h) > safeHeaderList {
		c.awaitSettings()
	}
	switch {
	case c.grpc || b.grpc:
		return nil, nil
	case int64(listSize(h)) > int64(b.peerHeaderList):
		return nil, message.ErrBadBody
	}
	return h, nil
}

// closed implements owner.
func (*Call) closed(bool) {}

// Receive waits for the headers of the next response, which may be an interim one.
func (c *Call) Receive(res *message.Response) error {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	for len(c.interim) == 0 && !c.headed && c.err == nil {
		c.readable.Wait()
	}
	switch {
	case len(c.interim) > 0:
		*res, c.interim = c.interim[0], c.interim[1:]
	case !c.headed || c.bare && !c.receivedEnd:
		return c.err
	default:
		*res = message.Response{Status: c.code, Header: c.header, Length: c.announced}
		if !c.bare && !c.bodiless {
			res.Body = c
		}
	}
	return nil
}

// Fetch sends a request of the proxy itself, and closes the call. It returns the final response, with the trailers
// among its headers, and up to limit bytes of its body.
func (c *Call) Fetch(urlScheme string, r *message.Request, limit int) (res message.Response, body []byte, err error) {
	defer c.Close()
	for err = c.Send(urlScheme, r, r.Body); err == nil && res.Status < http.StatusOK; {
		err = c.Receive(&res)
	}
	for err == nil && res.Body != nil && len(body) < limit {
		var piece []byte
		piece, err = c.Next()
		body = append(body, piece...)
	}
	if res.Body != nil && errors.Is(err, io.EOF) {
		res.Header, err = append(res.Header, c.Trailer()...), nil
	}
	res.Body = nil
	return res, body[:min(len(body), limit)], err
}

// Routine reports whether a request that was not processed says nothing about the health of the backend. Backends
// replace connections after some requests, and a new connection can exceed a limit that it does not know yet.
func (c *Call) Routine() bool {
	b := c.backend
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.answered && b.final || b.settled && b.limit > 0 && len(b.streams) >= b.limit
}

// Crossed reports whether a connection that had served other requests has ended without a word about this one.
func (c *Call) Crossed() bool {
	b := c.backend
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.answered && b.broken && !c.headed && errors.Is(c.err, b.err)
}

// AwaitUpload waits for the rest of a request whose whole response has arrived, until it is sent or the backend declines it.
func (c *Call) AwaitUpload() {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	for !c.sentEnd && c.err == nil {
		c.readable.Wait()
	}
}

// Cancel makes the other methods fail with a cause, also for data that has arrived.
func (c *Call) Cancel(cause error) {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	c.reset(wire.ErrCodeCancel, cause)
	c.drop()
}

// Close ends the call. The pieces of its response are no longer valid.
func (c *Call) Close() {
	b := c.backend
	b.mu.Lock()
	if b.users >= b.limit {
		b.signalRoom()
	}
	c.reset(wire.ErrCodeCancel, errClosed)
	if c.id != 0 && (!c.receivedEnd || !c.sentEnd || c.sentFrames > fewFrames) {
		b.probe()
	}
	if c.early && c.sentEnd && c.sentFrames > 1 {
		b.heldUntil = time.Now().Add(holdTime)
	}
	c.takeBack()
	c.release()
	idle, unanswered := b.users == 0, c.id != 0 && !c.headed && !errors.Is(c.err, ErrReset) && !errors.Is(c.err, ErrUnprocessed)
	b.mu.Unlock()
	if b.pool != nil && (idle || unanswered) {
		b.pool.Released(idle, unanswered)
	}
}
