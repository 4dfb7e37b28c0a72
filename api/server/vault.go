package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/origin"
	"supercluster/api/sso"
	"supercluster/api/vault"
	"supercluster/internal/fault"
	"supercluster/registry/access"
)

// DevVaultToken is the token that the Vault API accepts in `dev`, where it has full access.
const DevVaultToken = "dev"

// RunVault serves the Vault API on a listener until ctx ends, and then lets its calls finish. It owns
// the listener. sealed reports whether this node cannot decrypt secrets.
func (s *Server) RunVault(ctx context.Context, l net.Listener, sealed func(context.Context) bool) error {
	server := s.newHTTPServer(s.newVault(sealed))
	ended := make(chan error, 1)
	go func() { ended <- servingEnded(server.Serve(s.httpListener(l, vaultTLS))) }()
	select {
	case err := <-ended:
		return cmp.Or(err, server.Close())
	case <-ctx.Done():
	}
	deadline, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTime)
	defer cancel()
	if server.Shutdown(deadline) != nil {
		_ = server.Close() // the listener is already closed
	}
	return <-ended
}

func vaultTLS(c *tls.Config) {
	onlyHTTP1(c)
	allowTLS12(c)
}

// allowTLS12 accepts the newest version that older clients of Vault and etcd have, but only with
// forward secrecy and authenticated encryption.
func allowTLS12(c *tls.Config) {
	c.MinVersion = tls.VersionTLS12
	c.CipherSuites = []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
	}
}

// vaultHandler is the handler of the Vault listener, and the vault.Gate of its requests.
type vaultHandler struct {
	s     *Server
	guard *origin.Guard
	api   *vault.Handler
}

func (s *Server) newVault(sealed func(context.Context) bool) http.Handler {
	conn := inProcess{s: s}
	h := &vaultHandler{s: s, guard: s.newGuard()}
	h.api = &vault.Handler{
		Gate: h, Secrets: pb.NewSecretServiceClient(conn), Resources: pb.NewResourceServiceClient(conn), RBAC: pb.NewRBACServiceClient(conn),
		Revoke: func(ctx context.Context) error {
			_, err := pb.NewLoginServiceClient(conn).Logout(sso.WithNamedTokens(ctx), &pb.LogoutRequest{})
			return err
		},
		HasNamespace: func(tenant, namespace string) bool {
			_, ok := s.cfg.Views.View().Namespace(tenant, namespace)
			return ok
		},
		Sealed: sealed, Ready: func() bool { return len(s.notReady())+len(s.leaderless()) == 0 }, Region: s.cfg.RegionName,
	}
	return h
}

func (h *vaultHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call := &httpCall{requestID: cleanRequestID(r.Header.Get(requestIDHeader)), vault: true}
	if call.requestID == "" {
		call.requestID = core.MintRequestID()
	}
	if h.s.cfg.Tracer != nil { // the conditions and other headers of the native API do not apply
		call.header = http.Header{"Traceparent": r.Header["Traceparent"], "Tracestate": r.Header["Tracestate"]}
	}
	header := w.Header()
	header.Set("X-Request-Id", call.requestID)
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	var authorization []string
	authorization, call.unauthenticated = h.authorization(r)
	// Only a token authenticates: neither a client certificate nor a loopback address does.
	ctx := h.s.withCredentials(context.WithValue(r.Context(), httpCallKey{}, call), w, withoutCertificate(r), authorization)
	if call.unauthenticated != nil {
		setBodyTimeout(w, r, 0) // the response does not wait for the body
	}
	w = newDeadlineWriter(w, h.s.cfg.Limits.RequestTimeout)
	err := authn.CheckURL(r.URL)
	if err != nil {
		h.s.failures.Count(ctx, authn.ReasonURL)
	} else if _, err = h.guard.Check(r); err != nil {
		h.s.log.Warn("rejected a Vault API request", "host", r.Host, "origin", r.Header.Get("Origin"), "request_id", call.requestID, "error", err)
	}
	if err != nil {
		h.s.auditHTTP(ctx, r, call.requestID, access.Principal{}, err)
		vault.Reject(w, err)
		return
	}
	h.api.ServeHTTP(w, r.WithContext(ctx))
}

// authorization returns the Authorization header that stands for the token of a request. There is none
// for the token of `dev`, where a call without credentials has full access.
func (h *vaultHandler) authorization(r *http.Request) ([]string, error) {
	switch token, err := vault.Token(r.Header); {
	case err != nil:
		return nil, err
	case token == "":
		return nil, fault.New(fault.Unauthenticated, "missing client token").WithHint("set VAULT_TOKEN, or send the header X-Vault-Token")
	case token == DevVaultToken && h.s.cfg.Dev:
		return nil, nil
	default:
		return []string{"Bearer " + token}, nil
	}
}

func (h *vaultHandler) Authenticate(r *http.Request) (p access.Principal, err error) {
	ctx := r.Context()
	call, err := httpCallFrom(ctx)
	if err != nil {
		return p, err
	}
	if err = call.unauthenticated; err != nil {
		h.s.failures.Count(ctx, authn.ReasonMissing)
	} else {
		p, err = h.s.cfg.Principal(ctx)
	}
	if err != nil {
		h.s.auditHTTP(ctx, r, call.requestID, p, err)
	}
	return p, err
}

// Admit charges only denied calls. The chain checks an allowed call again, and charges it.
func (h *vaultHandler) Admit(r *http.Request, caller access.Principal, method string, want access.Request) error {
	request, err := httpCallFrom(r.Context())
	if err != nil {
		return err
	}
	c := newCall(h.s.rows[method], request)
	c.Principal = caller
	if denied := c.Decide(want); denied != nil {
		err = cmp.Or(h.s.core.Refusals.Take(c.row.Class, caller.Name), denied)
	} else if err = h.s.core.MayAdmit(&c.Caller, &c.row.Rule); err == nil {
		return nil
	}
	ctx, span := h.s.startSpan(r.Context(), c)
	return h.s.finish(ctx, c, span, err)
}
