package upstream

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/api/consul/endpoint"
	"supercluster/client"
	"supercluster/internal/base/fault"
)

const (
	// Timeout is the default time that one server has for a response.
	Timeout     = 15 * time.Second
	maxResponse = 256 << 20
)

// Request is a request to any server.
type Request struct {
	Method, Path string
	// RawPath is the escaped form of Path, if that is not the default one.
	RawPath    string
	Query      url.Values
	Header     http.Header
	Body       []byte
	Credential Credential
	// Timeout applies to each server.
	Timeout time.Duration
	// Idempotent allows a retry after a failure that may have had an effect. GET implies it.
	Idempotent bool
	// Probe marks a request whose failure shows that the server is gone. Idempotent requests that wait
	// for that server then move to another.
	Probe bool
}

// Response is the complete response of a server.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// Unavailable reports whether the server cannot serve the request now, as when it has no leader.
func (r *Response) Unavailable() bool {
	return r.declined() || r.Status == http.StatusBadGateway || r.Status == http.StatusGatewayTimeout
}

// declined reports whether the server has done nothing, and another one may succeed.
func (r *Response) declined() bool {
	return r.Status == http.StatusServiceUnavailable || r.Status == http.StatusInternalServerError && bytes.HasPrefix(r.Body, []byte("No cluster leader"))
}

// Err returns nil for status 200, an error of kind Unavailable if a retry may succeed, and otherwise an
// *endpoint.Error.
func (r *Response) Err() error {
	if r.Status == http.StatusOK {
		return nil
	}
	text := cmp.Or(strings.TrimSpace(string(r.Body[:min(len(r.Body), 2048)])), http.StatusText(r.Status))
	if r.Unavailable() || r.Status == http.StatusTooManyRequests && r.Header.Get("Retry-After") != "" {
		return fault.New(fault.Unavailable, "%s", text)
	}
	return &endpoint.Error{Status: r.Status, Text: text}
}

// InRegion is Do without other regions.
func (s *Servers) InRegion(ctx context.Context, r Request) (last *Response, _ error) {
	r.Idempotent = r.Idempotent || r.Method == http.MethodGet
	failure := fault.New(fault.Unavailable, "no server is known yet")
	for _, to := range s.candidates() {
		request, transport, err := s.prepare(to, r)
		if err != nil {
			return nil, err
		}
		res, sent, err := send(ctx, to, transport, request, r)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case fault.Is(err, fault.TooLarge):
			return nil, err
		case err == nil:
			s.observe(nil)
			if last = res; !res.Unavailable() || !r.Idempotent && !res.declined() {
				return res, nil
			}
		case sent && !r.Idempotent:
			s.demote(to, false)
			return nil, fault.New(fault.OutcomeUnknown, "server %s did not respond, and may have applied the request: %v", to.address, err)
		default:
			failure = fault.New(fault.Unavailable, "no server is reachable: %s: %v", to.address, err)
		}
		s.demote(to, r.Probe && err != nil)
	}
	if last != nil {
		return last, nil
	}
	s.observe(failure)
	return nil, failure
}

// Any sends a request to the preferred server, or to all servers at once, and reports whether accept is
// true for a response. It does not change which server is preferred.
func (s *Servers) Any(ctx context.Context, r Request, all bool, accept func(*Response) bool) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var accepted atomic.Bool
	var attempts sync.WaitGroup
	for i, to := range s.candidates() {
		if i > 0 && !all {
			break
		}
		attempts.Go(func() {
			request, transport, err := s.prepare(to, r)
			if err != nil {
				return
			}
			if res, _, err := send(ctx, to, transport, request, r); err == nil && accept(res) {
				accepted.Store(true)
				cancel()
			}
		})
	}
	attempts.Wait()
	return accepted.Load()
}

// Call is Do for an idempotent request in JSON. in and out can be nil.
func (s *Servers) Call(ctx context.Context, r Request, in, out any) (err error) {
	if r.Idempotent = true; in != nil {
		if r.Body, err = json.Marshal(in); err != nil {
			return fault.Wrap(fault.Internal, err, "cannot encode the request")
		}
	}
	res, err := s.Do(ctx, r)
	if err != nil {
		return err
	}
	if err := res.Err(); err != nil || out == nil {
		return err
	}
	if err := json.Unmarshal(res.Body, out); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot decode the response to %s", r.Path)
	}
	return nil
}

func (s *Servers) prepare(to *server, r Request) (_ *http.Request, _ *http.Transport, err error) {
	request := &http.Request{
		Method: r.Method, URL: &url.URL{Scheme: "http", Host: to.address, Path: r.Path, RawPath: r.RawPath, RawQuery: r.Query.Encode()},
		Header: http.Header{"User-Agent": {s.cfg.UserAgent}},
	}
	maps.Copy(request.Header, r.Header)
	if len(r.Body) > 0 {
		request.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(r.Body)), nil }
		request.Body, request.ContentLength = io.NopCloser(bytes.NewReader(r.Body)), int64(len(r.Body))
	}
	c, transport := s.Resolve(r.Credential), s.clients
	if c.Own {
		if transport = s.own; s.cfg.Token != nil {
			if c.Token, err = s.cfg.Token(); err != nil {
				return nil, nil, err
			}
		}
	}
	if s.cfg.TLS != nil {
		request.URL.Scheme = "https"
	} else if c.Token != "" && !client.IsLoopback(to.address) {
		return nil, nil, fault.New(fault.Denied, "a token is not sent to %s without TLS", to.address).WithHint("start the agent with --ca")
	}
	if strings.ContainsFunc(c.Token, func(r rune) bool { return r < ' ' || r > '~' }) {
		return nil, nil, fault.New(fault.Unauthenticated, "the token contains a character that is not printable ASCII")
	}
	if c.Token != "" {
		request.Header.Set("X-Consul-Token", c.Token)
	}
	return request, transport, nil
}

// send makes one attempt. sent is false if the server cannot have received the request.
func send(ctx context.Context, to *server, transport *http.Transport, request *http.Request, r Request) (_ *Response, sent bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(r.Timeout, Timeout))
	defer cancel()
	if r.Idempotent {
		defer context.AfterFunc(to.ctx, cancel)()
	}
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { connected.Store(false) }, // the transport only retries what it has not sent
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	res, err := transport.RoundTrip(request.WithContext(ctx))
	if err != nil {
		return nil, connected.Load(), err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxResponse+1))
	if len(body) > maxResponse {
		err = fault.New(fault.TooLarge, "the response is larger than %s", fault.Size(maxResponse))
	}
	return &Response{Status: res.StatusCode, Header: res.Header, Body: body}, true, err
}
