package forward

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/codes"

	"supercluster/proxy/internal/failures"
	"supercluster/proxy/internal/http1"
	"supercluster/proxy/internal/http2"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/upstream"
	"supercluster/xds/resources"
)

// attempt sends a request to one endpoint. If it is chosen, it is also the body of the response.
type attempt struct {
	message.Body
	call     *call
	earlier  *attempt
	cursor   requestBody
	span     *span
	response message.Response
	err      error
	// sent is set once the backend may have processed the request.
	sent bool
	// queued is set if it or an earlier attempt has waited for room in the cluster.
	queued bool
	// scouts is set for the last attempt, if the one before it could not connect.
	scouts bool
	// retrying is set while it counts toward the cluster's limit of retries.
	retrying bool
	// complete is set once the whole response has been read, and broken if that has failed.
	complete, broken bool
	bodyError        error
	// failedCall is set if a gRPC status, in the headers or the trailers, is an error of the server.
	failedCall bool
	// received counts the bytes of its body, of which the backend has announced length.
	received, length int64
	// accepts is set if the response lets the upload continue after its end.
	accepts bool
	codec   *http1.Backend
	// written is set once the whole request is on an HTTP/1 connection.
	written atomic.Bool
	// writing counts the goroutine that sends the body there. rewinding is set while it is stopped to start again.
	writing   sync.WaitGroup
	rewinding atomic.Bool

	// The lock of the call guards these.
	endpoint *upstream.Endpoint
	cause    error
	conn     *upstream.Conn
	stream   *http2.Call
	shared   bool // the stream takes the place of an HTTP/1.1 connection
	cancel   context.CancelFunc
	timer    *time.Timer
	// waiting is set until the headers of the response have arrived.
	waiting bool
}

// send sets response or err.
func (a *attempt) send() {
	c := a.call
	if a.err = a.pick(); a.err != nil {
		return
	}
	a.beginSpan()
	a.shared = a.endpoint.Shares(c.request.Conn) && suitsSharing(c.request)
	if a.shared || c.cluster.HTTP2() {
		a.err = a.sendHTTP2()
	} else {
		a.err = a.sendHTTP1()
	}
	c.mu.Lock()
	if a.waiting = false; a.timer != nil {
		a.timer.Stop()
	}
	stopped := a.cause != nil
	if stopped {
		a.err = a.cause
	}
	c.mu.Unlock()
	if stopped && !errors.Is(a.err, errSuperseded) && (c.replay == nil || c.replay.complete()) {
		a.endpoint.Abandoned(time.Since(c.request.Start))
	}
	switch {
	case a.err == nil:
		a.complete = a.response.Body == nil
		if status := outcome(&a.response); status < http.StatusInternalServerError || !overdue(c.request) {
			a.failedCall = status >= http.StatusInternalServerError
			a.endpoint.Responded(status, a.response.Header.Get(resources.FailureHeader) != "")
		}
	case errors.Is(a.err, http2.ErrReset) && overdue(c.request):
		a.err = errOverdue
	case a.stream != nil && !stopped && unusual(c.request) && !errors.Is(a.err, http2.ErrReset): // its headers may be the cause
	case a.queued && errors.Is(a.err, message.ErrTimeout): // the endpoint had only a part of the time
	case describe(a.err).ofBackend:
		a.endpoint.Failed(a.explain(a.err))
	}
}

func (a *attempt) pick() error {
	c := a.call
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.cause != nil {
		return a.cause
	}
	if a.earlier != nil && a.earlier.endpoint != nil {
		c.choice.Tried = append(c.choice.Tried, a.earlier.endpoint)
	}
	if a.scouts {
		c.mu.Unlock()
		c.cluster.Scout(a.context(), &c.choice)
		c.mu.Lock()
	}
	c.choice.Optional = a.earlier != nil && a.earlier.waiting // a hedge would only lengthen the queue
	endpoint, waiter, err := c.cluster.Admit(&c.choice)
	a.queued = waiter != nil || a.earlier != nil && a.earlier.queued
	if waiter != nil {
		c.mu.Unlock()
		endpoint, err = waiter.Wait(a.context())
		c.mu.Lock()
	}
	if endpoint == nil {
		if err = cmp.Or(a.cause, err); err == nil {
			err = c.cluster.NoEndpoint()
		}
		return err
	}
	a.endpoint, a.waiting = endpoint, true
	if a.cause == nil {
		a.startTimer()
	}
	return a.cause
}

// startTimer requires the lock of the call.
func (a *attempt) startTimer() {
	if c := a.call; c.uploaded && a.waiting && c.policy.Try > 0 {
		a.timer = time.AfterFunc(c.policy.Try, a.expire)
	}
}

func (a *attempt) expire() {
	if a.call.late == nil {
		a.stop(errTryTimeout)
		return
	}
	err := a.explain(errTryTimeout)
	a.endpoint.Failed(err)
	a.report(failures.Attempt, err)
	a.call.late <- struct{}{}
}

// stop interrupts the attempt. Any goroutine may call it.
func (a *attempt) stop(cause error) {
	a.call.mu.Lock()
	if a.cause != nil || !a.waiting && errors.Is(cause, errTryTimeout) {
		a.call.mu.Unlock()
		return
	}
	a.cause = cause
	conn, stream, cancel, cursor := a.conn, a.stream, a.cancel, a.cursor
	a.call.mu.Unlock()
	if cancel != nil {
		cancel()
	}
	if stream != nil {
		stream.Cancel(cause)
	}
	if conn != nil {
		_ = conn.Close()
	}
	if cursor != nil { // its reader may be waiting for the client
		_ = cursor.Close()
	}
}

// context returns a context that ends with the attempt. It replaces the previous one.
func (a *attempt) context() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	a.call.mu.Lock()
	defer a.call.mu.Unlock()
	if a.cancel = cancel; a.cause != nil {
		cancel()
	}
	return ctx
}

func (a *attempt) retriable() bool {
	p := a.call.policy
	if a.err == nil {
		return p.OnResponse != nil && a.response.Status != http.StatusSwitchingProtocols && p.OnResponse(&a.response)
	}
	return describe(a.err).ofBackend && !errors.Is(a.err, message.ErrTimeout) && (!a.sent || p.OnReset)
}

func (a *attempt) endRetry() {
	if a.retrying {
		a.retrying = false
		a.call.cluster.EndRetry()
	}
}

// Next implements message.Body.
func (a *attempt) Next() ([]byte, error) {
	piece, err := a.Body.Next()
	a.call.request.Touch()
	a.received += int64(len(piece))
	if err != nil {
		a.complete, a.bodyError = errors.Is(err, io.EOF), err
		a.broken = !a.complete && !errors.Is(err, http2.ErrNoMemory) && (!errors.Is(err, http2.ErrReset) || !overdue(a.call.request))
	}
	if a.complete && (a.stream != nil || a.call.request.Conn.IsInbound()) {
		a.noteTrailers()
	}
	a.noteAcceptance()
	return piece, err
}

func (a *attempt) noteTrailers() {
	r := a.call.request
	if r.TrailerCode = trailerCode(a.Trailer()); r.TrailerCode != 0 && !overdue(r) {
		a.failedCall = runtime.HTTPStatusFromCode(codes.Code(r.TrailerCode)) >= http.StatusInternalServerError
	}
}

// beginResponse is called for the chosen attempt, before filters can change its response.
func (a *attempt) beginResponse() {
	success := a.response.Status >= http.StatusOK && a.response.Status < http.StatusBadRequest // forms succeed with 303
	a.length, a.accepts = a.response.Length, a.cursor != nil && a.call.request.Upgrade == "" && (success || a.keepsLogin())
	a.noteAcceptance()
}

// noteAcceptance is called before the client can have the end of the response. For HTTP/1, that is the end of its length,
// even if an HTTP/2 backend has not ended its stream.
func (a *attempt) noteAcceptance() {
	if a.accepts && (a.complete || a.received == a.length) {
		a.call.accepted.Store(true)
	}
}

// awaitUpload waits until the request has been sent, or that has failed.
func (a *attempt) awaitUpload() {
	if a.stream != nil {
		a.stream.AwaitUpload()
	} else {
		a.writing.Wait()
	}
}

// close releases what the attempt holds, once send has returned.
func (a *attempt) close() {
	c := a.call
	c.mu.Lock()
	stopped := a.cause != nil
	a.cause = cmp.Or(a.cause, errSuperseded) // so that stop cannot close a connection in the pool
	c.mu.Unlock()
	if a.endRetry(); a.cursor != nil {
		_ = a.cursor.Close()
	}
	if a.cancel != nil && !a.complete {
		a.cancel()
	}
	switch {
	case a.stream != nil:
		a.stream.Close()
	case a.conn == nil:
	case a.codec.Finish() && a.written.Load() && !stopped:
		a.conn.Release()
	default:
		_ = a.conn.Close()
	}
	if a.endpoint == nil {
		return
	}
	if a.broken && !stopped && a.response.Status != http.StatusSwitchingProtocols {
		c.request.Failure = describe(io.ErrUnexpectedEOF).flag
		err := a.explain(a.bodyError)
		a.endpoint.Failed(err)
		a.report(failures.Response, err)
	}
	if a != c.chosen {
		a.reportHidden()
	}
	a.endSpan()
	failed := a.err != nil && !errors.Is(a.err, errOverdue) || a.broken || a.failedCall
	a.endpoint.Leave(false, failed || a.response.Status >= http.StatusInternalServerError)
}
