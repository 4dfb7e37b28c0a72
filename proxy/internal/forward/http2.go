package forward

import (
	"errors"
	"math"
	"net/http"
	"strconv"
	"time"

	"supercluster/proxy/internal/http2"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/upstream"
)

const (
	// maxRoutineRefusals bounds how often one attempt moves to another stream without counting as a retry.
	maxRoutineRefusals = 4
	// unusualHeaderBytes is the size above which some backends, such as NGINX, close the whole connection for a request.
	unusualHeaderBytes = 8 << 10
)

func (a *attempt) sendHTTP2() error {
	for moves := 0; ; moves++ {
		if err := a.reserve(); err != nil {
			return err
		}
		err := a.exchangeHTTP2()
		if err == nil {
			return nil
		}
		if errors.Is(err, http2.ErrNoTunnels) {
			return a.upgradeOverHTTP1()
		}
		refused := moves < maxRoutineRefusals && errors.Is(err, http2.ErrUnprocessed) && a.stream.Routine()
		crossed := moves == 0 && idempotent(a.call.request.Method) && a.stream.Crossed()
		if !refused && !crossed || !a.abandonStream() {
			return err
		}
	}
}

func unusual(r *message.Request) bool { return len(r.Target)+r.Header.Size() > unusualHeaderBytes }

// suitsSharing reports whether a request arrives the same over HTTP/2 as over HTTP/1.1, and may be repeated. A shared connection
// that fails takes many requests with it.
func suitsSharing(r *message.Request) bool {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	return reads && r.Body == nil && r.Upgrade == "" && r.Offer == "" && !unusual(r) && !logsIn(r.Header)
}

func (a *attempt) reserve() (err error) {
	c, r := a.call, a.call.request
	want := upstream.Claim{Client: r.Conn, Alone: unusual(r)}
	if a.shared { // a sidecar closes no connection because of one request
		want.Client = nil
	}
	stream := a.endpoint.FreeStream(want)
	if stream == nil {
		if stream, err = a.endpoint.Stream(a.context(), want); err != nil {
			return connectError(err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	a.stream = stream
	return a.cause
}

// exchangeHTTP2 sends the request, and reads up to the headers of the final response.
func (a *attempt) exchangeHTTP2() error {
	r, res, body := a.call.request, &a.response, a.call.request.Body
	if a.cursor != nil {
		body = a.cursor
	} else if r.Upgrade != "" { // the service had another protocol when the call began
		return http2.ErrNoTunnels
	}
	scheme := "http"
	if r.Header.Get("x-forwarded-proto") == "https" {
		scheme = "https"
	}
	if err := a.stream.Send(scheme, a.outgoing(), body); err != nil {
		return err
	}
	err := a.receive(a.stream.Receive)
	a.sent = !errors.Is(err, http2.ErrUnprocessed)
	if err != nil {
		return err
	}
	if r.Upgrade != "" && res.Status == http.StatusOK {
		acceptWebSocket(r, res)
	}
	return nil
}

// upgradeOverHTTP1 serves the many backends that speak both versions, and accept upgrades only with the older one.
func (a *attempt) upgradeOverHTTP1() error {
	if !a.abandonStream() {
		return http2.ErrNoTunnels
	}
	conn, err := a.endpoint.ConnectHTTP1(a.context(), a.call.request.Conn)
	if err == nil {
		_, err = a.connect(conn)
	}
	if err != nil {
		return err
	}
	return a.exchange(false)
}

// abandonStream returns to the start of the body. It fails if that is no longer available.
func (a *attempt) abandonStream() bool {
	again, ok := a.call.openBody()
	if !ok {
		return false
	}
	a.call.mu.Lock()
	stream, cursor := a.stream, a.cursor
	a.stream, a.cursor, a.sent = nil, again, false
	a.call.mu.Unlock()
	stream.Close()
	if cursor != nil {
		_ = cursor.Close()
	}
	return true
}

var timeoutUnits = map[byte]time.Duration{
	'H': time.Hour, 'M': time.Minute, 'S': time.Second, 'm': time.Millisecond, 'u': time.Microsecond, 'n': time.Nanosecond,
}

// overdue reports whether the deadline that a gRPC caller has set has passed. A backend that then ends the call has not failed.
func overdue(r *message.Request) bool {
	// Servers round deadlines, and some give up shortly before them.
	const slack = 5 * time.Millisecond
	text := r.Header.Get("grpc-timeout")
	if text == "" {
		return false
	}
	n, err := strconv.ParseUint(text[:len(text)-1], 10, 32)
	unit := timeoutUnits[text[len(text)-1]]
	return err == nil && unit > 0 && int64(n) < math.MaxInt64/int64(unit) && time.Since(r.Start)+slack >= time.Duration(n)*unit
}
