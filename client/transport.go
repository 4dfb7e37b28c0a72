package client

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
)

// transport sends HTTP requests to the endpoints of services.
type transport struct {
	client  *Client
	base    http.RoundTripper
	options ServiceOptions
	// suffix distinguishes the lookups of this transport from those with other options.
	suffix string

	mu sync.Mutex
	// secure holds a copy of base for each service that is called with HTTPS. A connection is
	// verified for one server name, so services cannot share one.
	secure map[string]*http.Transport
}

// Transport returns an http.RoundTripper that treats the host of a URL as a service name, as in
// http://web/cart. The name stays the Host header and the TLS server name. If an endpoint does not
// accept a connection, the others are tried in order of priority. A request that may have been sent
// is never repeated on another endpoint.
//
// base sends the requests. HTTPS requires an *http.Transport. If base is nil, the transport uses no
// proxy and waits Config.ConnectTimeout for each endpoint.
func (c *Client) Transport(base http.RoundTripper) http.RoundTripper {
	return c.TransportWithOptions(base, ServiceOptions{})
}

// TransportWithOptions is [Client.Transport] for a named port, a tag or a zone.
func (c *Client) TransportWithOptions(base http.RoundTripper, options ServiceOptions) http.RoundTripper {
	if base == nil {
		dialer := &net.Dialer{Timeout: c.config.ConnectTimeout}
		if dialer.Timeout == 0 {
			dialer.Timeout = defaultConnectTimeout
		}
		base = &http.Transport{
			DialContext: dialer.DialContext, ForceAttemptHTTP2: true, MaxIdleConns: 1024, MaxIdleConnsPerHost: 64,
			IdleConnTimeout: 90 * time.Second, TLSHandshakeTimeout: 10 * time.Second, ExpectContinueTimeout: time.Second,
		}
	}
	t := &transport{client: c, base: base, options: options, secure: map[string]*http.Transport{}}
	if options != (ServiceOptions{}) {
		t.suffix = "\x00" + options.Port + "\x00" + options.Tag + "\x00" + options.Zone
	}
	return t
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	endpoints, base, err := t.route(request)
	for err == nil {
		i := pick(endpoints)
		response, unsent, sendErr := send(base, request, endpoints[i].HostPort())
		if !unsent {
			return response, sendErr
		}
		if endpoints = slices.Concat(endpoints[:i], endpoints[i+1:]); len(endpoints) == 0 {
			err = fault.Wrap(fault.Unavailable, sendErr, "no endpoint of service %q accepts a connection", request.URL.Hostname())
		}
	}
	if request.Body != nil {
		_ = request.Body.Close() // it was not read
	}
	return nil, err
}

// route returns at least one endpoint for a request, and the transport to send it with.
func (t *transport) route(request *http.Request) ([]Endpoint, http.RoundTripper, error) {
	name := strings.ToLower(request.URL.Hostname())
	if request.URL.Port() != "" {
		return nil, nil, fault.New(fault.Invalid, "the URL of service %q must not have a port", name).
			WithHint("the endpoints provide the port; select a named port with TransportWithOptions")
	}
	service, err := t.client.lookup(request.Context(), name+t.suffix, name, &t.options)
	if err == nil && len(service.Endpoints) == 0 {
		err = noEndpoints(name)
	}
	if err != nil || request.URL.Scheme != "https" {
		return service.Endpoints, t.base, err
	}
	secure, err := t.secureFor(name)
	return service.Endpoints, secure, err
}

func noEndpoints(service string) error {
	return fault.New(fault.Unavailable, "service %q has no healthy endpoints", service).
		WithHint("check the names of the service and the port, and the health of its instances")
}

func (t *transport) secureFor(name string) (http.RoundTripper, error) {
	base, ok := t.base.(*http.Transport)
	if !ok || base.DialTLSContext != nil {
		return nil, fault.New(fault.Invalid, "cannot set the TLS server name %q on the base transport", name).
			WithHint("pass an *http.Transport without DialTLSContext, and wrap the result instead")
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if secure := t.secure[name]; secure != nil {
		return secure, nil
	}
	for other, secure := range t.secure {
		if len(t.secure) < maxLookups {
			break
		}
		secure.CloseIdleConnections()
		delete(t.secure, other)
	}
	secure := base.Clone()
	if secure.TLSClientConfig == nil {
		secure.TLSClientConfig = &tls.Config{}
	}
	if secure.TLSClientConfig.ServerName == "" {
		secure.TLSClientConfig.ServerName = name
	}
	// A transport with a TLS configuration offers HTTP/2 without speaking it, unless it is forced to.
	secure.ForceAttemptHTTP2 = secure.ForceAttemptHTTP2 || slices.Contains(secure.TLSClientConfig.NextProtos, "h2")
	t.secure[name] = secure
	return secure, nil
}

// CloseIdleConnections is called by the method of the same name of http.Client.
func (t *transport) CloseIdleConnections() {
	if base, ok := t.base.(interface{ CloseIdleConnections() }); ok {
		base.CloseIdleConnections()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, secure := range t.secure {
		secure.CloseIdleConnections()
	}
}

// send makes one attempt. If unsent is true, no connection was made, and the body is unread and open.
func send(base http.RoundTripper, request *http.Request, address string) (response *http.Response, unsent bool, err error) {
	var wrote, handshakeFailed atomic.Bool
	attempt := request.WithContext(httptrace.WithClientTrace(request.Context(), &httptrace.ClientTrace{
		WroteHeaderField: func(string, []string) { wrote.Store(true) },
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) { handshakeFailed.Store(err != nil) },
	}))
	attempt.URL = copyOf(request.URL)
	attempt.URL.Host = address
	if attempt.Host == "" {
		attempt.Host = request.URL.Host
	}
	body := &heldBody{body: request.Body}
	if request.Body != nil && request.Body != http.NoBody {
		attempt.Body = body
	}
	if response, err = base.RoundTrip(attempt); err == nil {
		response.Request = request
	} else if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" || handshakeFailed.Load() {
		unsent = !wrote.Load() && body.state.Load()&released == 0 && request.Context().Err() == nil
	}
	if !unsent {
		_ = body.mark(released) // the result of the request does not depend on it
	}
	return response, unsent, err
}

// heldBody delays closing the body of a request while another endpoint may still need it.
type heldBody struct {
	body  io.ReadCloser
	state atomic.Uint32
}

// The bits of heldBody.state.
const released, closeRequested = 1, 2

func (b *heldBody) Read(p []byte) (int, error) {
	if err := b.mark(released); err != nil {
		return 0, err
	}
	return b.body.Read(p)
}

func (b *heldBody) Close() error { return b.mark(closeRequested) }

// mark sets a bit, and closes the body if that was the last one missing.
func (b *heldBody) mark(bit uint32) error {
	if b.state.Or(bit) == (released|closeRequested)&^bit {
		return b.body.Close()
	}
	return nil
}
