package server

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/api/internal/logins"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// Limits on the body of a request from a TLS client that has not authenticated.
const (
	unauthenticatedBody        = rpc.Medium
	unauthenticatedBodyTimeout = 10 * time.Second
)

// withGrants returns a function that authenticates callers, and gives the tokens of the Vault and Consul APIs their rights.
func withGrants(authenticate func(context.Context) (access.Principal, error), service *logins.Service) func(context.Context) (access.Principal, error) {
	return func(ctx context.Context) (access.Principal, error) {
		p, err := authenticate(ctx)
		if err != nil || !p.Credential.Granted {
			return p, err
		}
		api := ""
		if h, ok := ctx.Value(httpCallKey{}).(*httpCall); ok {
			api = h.protocol
		}
		if err := core.WhileMoving(ctx, func() error { return service.Complete(&p, api) }); err != nil {
			service.Rejected(ctx)
			return access.Principal{}, err
		}
		return p, nil
	}
}

// withCredentials adds the address, the certificate and the token of an HTTP client to a context,
// where gRPC would put them. A TLS connection without a certificate is closed after the response,
// and has little time to send its body, unless the request turns out to have a valid token.
func (e *entry) withCredentials(ctx context.Context, w http.ResponseWriter, r *http.Request, authorization []string) context.Context {
	client := &peer.Peer{}
	if addr, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		client.Addr = net.TCPAddrFromAddrPort(addr)
	}
	switch {
	case authn.Unauthenticated(r.TLS):
		w.Header().Set("Connection", "close")
		setBodyTimeout(w, r, min(unauthenticatedBodyTimeout, e.s.cfg.Limits.RequestTimeout))
		client.AuthInfo = &authn.Probation{TLSInfo: credentials.TLSInfo{State: *r.TLS}, Lift: func() {
			w.Header().Del("Connection")
			setBodyTimeout(w, r, e.s.cfg.Limits.RequestTimeout)
		}}
	case r.TLS != nil:
		client.AuthInfo = credentials.TLSInfo{State: *r.TLS}
	}
	if len(authorization) > 0 {
		ctx = metadata.NewIncomingContext(ctx, metadata.MD{authn.Authorization: authorization})
	}
	return peer.NewContext(ctx, client)
}

// setBodyTimeout bounds the time to read the body of a request. Without a body it does nothing,
// because net/http would cancel the request at the deadline.
func setBodyTimeout(w http.ResponseWriter, r *http.Request, timeout time.Duration) {
	if r.ContentLength != 0 {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(timeout)) // fails only without a connection
	}
}

// requireCredential rejects a request from a TLS client with neither a certificate nor an
// Authorization header, unless its route is public.
func (h *httpHandler) requireCredential(x httpExchange) error {
	switch w, r := x.conn, x.r; {
	case !authn.Unauthenticated(r.TLS) || isHealthPath(r.URL.Path) || h.isPage(r):
	case h.isPublic(r):
		if r.ContentLength > unauthenticatedBody {
			return fault.Oversized("", "a request without credentials", int(r.ContentLength), unauthenticatedBody)
		}
		r.Body = http.MaxBytesReader(w, r.Body, unauthenticatedBody)
	case r.Header.Get(authn.Authorization) == "":
		h.s.failures.Count(r.Context(), authn.ReasonMissing)
		setBodyTimeout(w, r, 0) // the response does not wait for the body
		return authn.NoCredentialError()
	}
	return nil
}

// isPublic reports whether a request calls a public method. Such routes have no path parameters.
func (h *httpHandler) isPublic(r *http.Request) bool {
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	row := h.routes[method+" "+r.URL.Path]
	return row != nil && row.Public
}

// challenge returns the WWW-Authenticate header of a response with status 401, as in RFC 6750.
func challenge(r *http.Request) string {
	const bearer = `Bearer realm="supercluster"`
	if r.Header.Get(authn.Authorization) == "" {
		return bearer
	}
	return bearer + `, error="invalid_token"`
}
