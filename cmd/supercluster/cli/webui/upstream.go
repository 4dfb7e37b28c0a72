package webui

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// upstream is an http.RoundTripper that sends each request to a working server of a region.
type upstream struct {
	scheme, regionID string
	transport        *http.Transport
	// authorize adds the token of the context to a request, if there is one.
	authorize func(*http.Request) error
	// patience is the time between two health checks of a server while a request to it is open. A
	// check may take three times as long.
	patience time.Duration

	mu sync.Mutex
	// servers are in the order in which they are tried. One that fails moves to the end.
	servers []string
}

func (u *upstream) list() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Clone(u.servers)
}

func (u *upstream) demote(server string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if i := slices.Index(u.servers, server); i >= 0 {
		u.servers = append(slices.Delete(u.servers, i, i+1), server)
	}
}

func (u *upstream) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}
	isRead, servers := r.Method == http.MethodGet || r.Method == http.MethodHead, u.list()
	err = fault.New(fault.Unavailable, "no member of the region advertises an HTTP address")
	for i, server := range servers {
		out := r.Clone(r.Context())
		out.URL.Scheme, out.URL.Host, out.Host = u.scheme, server, ""
		out.Body, out.ContentLength, out.TransferEncoding = nil, int64(len(body)), nil
		if len(body) > 0 {
			out.Body = io.NopCloser(bytes.NewReader(body))
		}
		if err = u.authorize(out); err != nil {
			continue
		}
		response, sent, failure := u.send(out)
		if failure == nil && response.StatusCode != http.StatusServiceUnavailable {
			return response, nil
		}
		if r.Context().Err() == nil {
			u.demote(server)
		}
		switch {
		case failure == nil && (!isRead || i == len(servers)-1):
			return response, nil
		case failure == nil:
			_ = response.Body.Close()
		case sent && !isRead:
			return nil, fault.New(fault.OutcomeUnknown, "the connection to %s was lost, and the change may or may not have been applied", server).
				WithHint("check the current state before you try again")
		default:
			err = fault.New(fault.Unavailable, "no server of the region responds; the last one, %s, failed with: %v", server, failure).
				WithHint("run `supercluster status`")
		}
	}
	return nil, err
}

// readBody reads the body of a request, so that it can be sent to several servers.
func readBody(r *http.Request) ([]byte, error) {
	if r.Body == nil {
		return nil, nil
	}
	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(r.Body)
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return nil, fault.New(fault.TooLarge, "the request body must not exceed %s", fault.Size(maxBody))
	} else if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read the request")
	}
	return body, nil
}

var errUnresponsive = errors.New("the server does not respond to health checks")

// send makes one attempt. Calls and streams may take long, so it gives up only if the server also
// fails a health check. sent is false if the server cannot have received the request.
func (u *upstream) send(r *http.Request) (_ *http.Response, sent bool, _ error) {
	var connected atomic.Bool
	ctx, cancel := context.WithCancelCause(r.Context())
	go u.watchHealth(ctx, r.URL.Host, cancel)
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	response, err := u.transport.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, trace)))
	if err != nil {
		cancel(nil)
		return nil, connected.Load(), err
	}
	response.Body = cancelOnClose{response.Body, cancel}
	return response, true, nil
}

// watchHealth cancels a request when its server stops responding.
func (u *upstream) watchHealth(ctx context.Context, server string, cancel context.CancelCauseFunc) {
	for lifecycle.Sleep(ctx, u.patience) {
		// The page may give up first, and its next request should still go elsewhere.
		if !u.healthy(context.WithoutCancel(ctx), server) {
			u.demote(server)
			cancel(errUnresponsive)
		}
	}
}

func (u *upstream) healthy(ctx context.Context, server string) bool {
	ctx, cancel := context.WithTimeout(ctx, 3*u.patience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodHead, u.scheme+"://"+server+"/healthz", nil)
	if err != nil {
		return false
	}
	response, err := u.transport.RoundTrip(r)
	if err != nil {
		return false
	}
	return response.Body.Close() == nil
}

type cancelOnClose struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (c cancelOnClose) Close() error {
	defer c.cancel(nil)
	return c.ReadCloser.Close()
}
