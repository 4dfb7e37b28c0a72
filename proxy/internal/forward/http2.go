package forward

//lint:file-ignore SA1019 net/http's own HTTP/2 cannot open WebSockets.

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/net/http2"

	"supercluster/proxy/internal/http1"
	"supercluster/proxy/internal/message"
)

// roundTrip is an attempt over HTTP/2.
type roundTrip struct {
	attempt *attempt
	url     url.URL
	trace   httptrace.ClientTrace
	body    message.Stream
	// started is set once the headers have been written.
	started atomic.Bool

	// These belong to the goroutine that sends the body.
	piece    []byte
	end      error
	trailers http.Header

	mu sync.Mutex
	// relayed is closed when the latest interim response has been sent.
	relayed  chan struct{}
	interims int
}

func (a *attempt) sendHTTP2() error {
	r, ctx := a.call.request, a.context()
	conn, err := a.endpoint.Stream(ctx, r.Conn)
	if err != nil {
		return connectError(err)
	}
	t := &roundTrip{attempt: a}
	res, err := conn.RoundTrip(t.request(ctx))
	if t.endInterim(); err != nil {
		// After a cancellation, the headers may still be on their way.
		a.sent = ctx.Err() != nil || t.started.Load() && !refused(err)
		return classify(err)
	}
	a.call.mu.Lock()
	a.stream = res.Body
	a.call.mu.Unlock()
	if a.sent = true; res.StatusCode < http.StatusOK || res.StatusCode > 999 {
		return http1.ErrMalformed
	}
	out := &a.response
	*out = message.Response{Status: res.StatusCode, Header: message.FromHTTP(res.Header, res.Trailer), Length: res.ContentLength}
	if res.Header["Content-Length"] == nil || len(res.Trailer) > 0 || out.Status == http.StatusNoContent {
		out.Length = message.UnknownLength
	}
	if r.Upgrade != "" && out.Status == http.StatusOK {
		acceptWebSocket(r, out)
	}
	// Without a Content-Length, a length of 0 means that the headers have ended the stream.
	ended := res.ContentLength == 0 && (res.Header["Content-Length"] == nil || res.Header["Grpc-Status"] != nil)
	if !ended && message.HasBody(r.Method, out.Status) {
		t.body = message.Stream{Reader: res.Body, Trailers: &res.Trailer, Length: out.Length}
		out.Body = &t.body
	}
	return nil
}

// classify converts an error of the transport, most of which are not exported. Those that any client can cause
// must not count toward ejecting the endpoint.
func classify(err error) error {
	_, violation := errors.AsType[http2.ConnectionError](err)
	switch text := err.Error(); {
	case strings.Contains(text, "request header list"):
		return message.ErrBadBody
	case strings.Contains(text, "extended connect not supported"):
		return errNoWebSockets
	case violation || errors.Is(err, http2.ErrFrameTooLarge):
		return http1.ErrMalformed
	}
	return err
}

// refused reports whether the backend has said that it did not process a stream.
func refused(err error) bool {
	reset, _ := errors.AsType[http2.StreamError](err)
	return reset.Code == http2.ErrCodeRefusedStream || strings.Contains(err.Error(), "graceful shutdown GOAWAY") // which is not exported
}

func (t *roundTrip) request(ctx context.Context) *http.Request {
	r := t.attempt.outgoing()
	t.url = url.URL{Scheme: "http", Host: r.Authority, Opaque: r.Target} // an opaque path is sent unchanged
	if r.Header.Get("x-forwarded-proto") == "https" {
		t.url.Scheme = "https"
	}
	if strings.HasPrefix(r.Target, "//") {
		t.url.Opaque = "//" + r.Authority + r.Target
	}
	t.trace = httptrace.ClientTrace{WroteHeaders: func() { t.started.Store(true) }, Got1xxResponse: t.interim}
	out := http.Request{Method: r.Method, URL: &t.url, Header: make(http.Header, len(r.Header)+1)}
	out.Header["user-agent"] = nil // or the transport adds its own
	if r.Header.AddTo(out.Header, ""); r.Upgrade != "" {
		out.Method, out.Header[":protocol"] = http.MethodConnect, []string{r.Upgrade}
	}
	if whole, ok := r.Body.(message.Bytes); ok {
		out.Body, out.ContentLength = io.NopCloser(bytes.NewReader(whole)), r.Length
	} else if t.attempt.cursor != nil {
		if out.Body, out.ContentLength = t, r.Length; r.Length == message.UnknownLength && !r.IsGRPC() {
			t.trailers = http.Header{}
			out.Trailer = t.trailers
		}
	}
	return out.WithContext(httptrace.WithClientTrace(ctx, &t.trace))
}

// Read reads the body of the request.
func (t *roundTrip) Read(p []byte) (int, error) {
	if from := t.attempt.cursor; len(t.piece) == 0 && t.end == nil {
		if t.piece, t.end = from.Next(); errors.Is(t.end, io.EOF) && t.trailers != nil {
			from.Trailer().AddTo(t.trailers, "")
		}
	}
	n := copy(p, t.piece)
	if t.piece = t.piece[n:]; len(t.piece) > 0 {
		return n, nil
	}
	return n, t.end
}

// Close interrupts Read.
func (t *roundTrip) Close() error { return t.attempt.cursor.Close() }

// interim relays a response in the background. Its caller reads the responses of all clients, and must not
// wait for one of them.
func (t *roundTrip) interim(status int, h textproto.MIMEHeader) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.interims++; t.interims >= maxInterim {
		return http1.ErrMalformed
	}
	if !t.attempt.forwardsInterim(status) {
		return nil
	}
	earlier, relayed := t.relayed, make(chan struct{})
	t.relayed = relayed
	go func() {
		defer close(relayed)
		if earlier != nil {
			<-earlier
		}
		t.attempt.call.request.Downstream.Interim(status, message.FromHTTP(http.Header(h), nil))
	}()
	return nil
}

// endInterim waits for the interim responses, and allows no more.
func (t *roundTrip) endInterim() {
	t.mu.Lock()
	relayed := t.relayed
	t.interims = maxInterim
	t.mu.Unlock()
	if relayed != nil {
		<-relayed
	}
}
