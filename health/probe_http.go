package health

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/health/check"
)

// Limits in bytes: the response head and body that a check reads, and the part of the body shown in its output.
const (
	maxHTTPHead = 32 << 10
	maxHTTPBody = 16 << 10
	shownBody   = 200
)

// tlsAlert is the first byte that a TLS server answers to plain text. No HTTP response begins with it.
const tlsAlert = 21

var errWantsTLS = errors.New("TLS error: the server requires TLS; use an https check instead")

// httpConn is a connection that is reused between probes. Unlike one of http.Transport it has no goroutine, so 10,000
// idle checks cost only sockets and small buffers.
type httpConn struct {
	conn   net.Conn
	limit  io.LimitedReader
	reader *bufio.Reader
}

func (l *httpConn) Close() error { return l.conn.Close() }

// http sends the request of a check, and follows redirects if the check asks for that. Each connection goes through
// the address filter.
func (p prober) http(ctx context.Context, t target, kept io.Closer) outcome {
	out := p.roundTrip(ctx, t, kept)
	for n := 0; out.redirect != nil; n++ {
		if n == maxRedirects {
			return failed("%s: stopped after %d redirects", t.title(), maxRedirects)
		}
		out = p.roundTrip(ctx, *out.redirect, nil)
	}
	return out
}

func (p prober) roundTrip(ctx context.Context, t target, kept io.Closer) outcome {
	request, err := httpRequest(t)
	if err != nil {
		return failed("%s: %s", t.title(), t.request.redact(err.Error()))
	}
	if l, ok := kept.(*httpConn); ok {
		// Servers close idle connections, some with a 408. That is no failure: the request is sent again on a new
		// connection.
		out, answered := exchange(ctx, t, l, request)
		if answered || ctx.Err() != nil {
			return out
		}
	}
	conn, err := p.dial(ctx, t.kind, t.endpoint())
	if err == nil && t.kind == pb.CheckType_CHECK_TYPE_HTTPS {
		conn, err = handshake(ctx, t, conn, "http/1.1")
	}
	if err != nil {
		return failed("%s: %s", t.title(), t.request.redact(reason(ctx, t, err)))
	}
	l := &httpConn{conn: conn}
	l.limit.R = conn
	l.reader = bufio.NewReaderSize(&l.limit, 1<<10)
	out, _ := exchange(ctx, t, l, request)
	return out
}

// exchange sends the request and evaluates the response. answered is false if the server closed the connection
// without a response or sent a 408. The returned outcome has the connection if it can be reused; otherwise exchange
// closes it.
func exchange(ctx context.Context, t target, l *httpConn, request []byte) (out outcome, answered bool) {
	defer func() {
		if out.conn == nil {
			_ = l.Close()
		}
	}()
	deadline, _ := ctx.Deadline()
	_ = l.conn.SetDeadline(deadline)
	stop := context.AfterFunc(ctx, func() { _ = l.conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	fail := func(err error) outcome {
		if !time.Now().Before(deadline) {
			err = os.ErrDeadlineExceeded // the time-out is the cause, not what was read before it
		}
		return failed("%s: %s", t.title(), t.request.redact(reason(ctx, t, err)))
	}
	l.limit.N = int64(maxHTTPHead + t.expect.bodyLimit())
	if _, err := l.conn.Write(request); err != nil {
		return fail(err), false
	}
	first, err := l.reader.Peek(1)
	if err != nil {
		if errors.Is(err, io.EOF) {
			err = errors.New("the server closed the connection without a response")
		}
		return fail(err), false
	}
	if first[0] == tlsAlert {
		return fail(errWantsTLS), true
	}
	res, err := readResponse(l.reader, t.request.verb())
	if err != nil {
		if t.request.sensitive() {
			err = errors.New("its text is withheld, because it may repeat the request")
		}
		return fail(fmt.Errorf("invalid HTTP response: %w", err)), true
	}
	if next, err := t.redirected(res); err != nil {
		return fail(err), true
	} else if next != nil {
		return outcome{redirect: next}, true
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, int64(t.expect.bodyLimit())+1))
	whole := err == nil && len(body) <= t.expect.bodyLimit()
	out = outcomeOf(t, res, body)
	if why := brokenBody(t, res, err); why != "" && l.limit.N > 0 && out.health != pb.Health_HEALTH_CRITICAL {
		return failed("%s: %s", t.title(), t.request.redact(res.Status+", but "+why)), true
	}
	if whole && t.reusable() && !res.Close && res.StatusCode != http.StatusRequestTimeout && stop() {
		out.conn = l
	}
	return out, res.StatusCode != http.StatusRequestTimeout
}

// readResponse reads the response head and skips up to three informational (1xx) ones.
func readResponse(r *bufio.Reader, method string) (*http.Response, error) {
	sent := &http.Request{Method: method}
	for range 4 {
		res, err := http.ReadResponse(r, sent)
		if err != nil || res.StatusCode >= 200 || res.StatusCode == http.StatusSwitchingProtocols {
			return res, err
		}
	}
	return nil, errors.New("the server sent only informational (1xx) responses")
}

// brokenBody describes the error of reading a body; empty if the body is acceptable. A body without
// a declared end may be ended by a reset of the connection.
func brokenBody(t target, res *http.Response, err error) string {
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Sprintf("reading the body timed out after %v", t.timeout)
	case err != nil && (res.ContentLength >= 0 || len(res.TransferEncoding) > 0):
		return "the body is incomplete: " + reason(context.Background(), t, err)
	default:
		return ""
	}
}

// outcomeOf maps the status as Consul does: 2xx is passing, 429 is warning, all others, redirects included, are
// critical. A check can expect other statuses instead of 2xx, and a text in the body.
func outcomeOf(t target, res *http.Response, body []byte) outcome {
	out := outcome{health: pb.Health_HEALTH_CRITICAL}
	note := ", expected " + cmp.Or(t.expect.statuses, "2xx")
	switch to := t.request.redact(res.Header.Get("Location")); {
	case t.expect.accepts(res.StatusCode) && !t.expect.isIn(body):
		note = ", but the body lacks the expected text"
	case t.expect.accepts(res.StatusCode):
		out.health, note = pb.Health_HEALTH_PASSING, ""
	case res.StatusCode == http.StatusTooManyRequests:
		out.health = pb.Health_HEALTH_WARNING
	case res.StatusCode >= 300 && res.StatusCode < 400 && to != "":
		note = " to " + to[:min(len(to), shownBody)] + "; set follow_redirects to follow it"
	case res.StatusCode == http.StatusBadRequest && (bytes.Contains(body, []byte("HTTPS")) || bytes.Contains(body, []byte("SSL"))):
		note += " (" + errWantsTLS.Error() + ")" // as net/http, nginx and Apache answer
	}
	status, text := t.request.redact(res.Status), t.request.redact(string(body))
	if t.consul {
		out.output = fmt.Sprintf("%s: %s Output: %s", t.title(), status, text[:min(len(text), check.MaxOutput)])
		return out
	}
	text = strings.TrimSpace(text[:min(len(text), shownBody)])
	if text != "" {
		text = ": " + text
	}
	out.output = fmt.Sprintf("%s: %s%s%s", t.title(), status, note, text)
	return out
}
