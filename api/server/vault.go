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
	"supercluster/api/sso"
	"supercluster/api/vault"
	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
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
	entry entry
	api   *vault.Handler
	rows  map[*vault.Method]*row
}

// vaultService is the service of vault.Methods in logs, metrics and the audit log.
const vaultService = "/vault.v1.Vault/"

func (s *Server) newVault(sealed func(context.Context) bool) http.Handler {
	conn := inProcess{s: s}
	h := &vaultHandler{s: s, rows: map[*vault.Method]*row{}}
	for _, m := range vault.Methods {
		h.rows[m] = &row{Method: m.Row, fullName: vaultService + m.Row.Name}
	}
	h.entry = entry{
		s: s, protocol: protocolVault, warning: "rejected a Vault API request", inspect: h.inspect,
		reject: func(x httpExchange, err error) { vault.Reject(x.w, err) },
		serve:  func(ctx context.Context, x httpExchange) { h.api.ServeHTTP(x.w, x.r.WithContext(ctx)) },
	}
	h.api = &vault.Handler{
		Gate: h, Secrets: pb.NewSecretServiceClient(conn), Resources: pb.NewResourceServiceClient(conn), RBAC: pb.NewRBACServiceClient(conn),
		Engines: s.cfg.SecretParts.Engines, EnginesOf: s.enginesOf, InGroup: s.groupHealth, Logins: s.logins,
		Author: func(ctx context.Context) vaultengines.Author {
			return vaultengines.Author{Write: s.core.Writes.Of(ctx, core.CallFrom(ctx).Caller, nil), Propose: s.core.Writes.Propose}
		},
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
	w.Header().Set("Cache-Control", "no-store")
	h.entry.ServeHTTP(w, r)
}

// inspect requires a token: neither a client certificate nor a loopback address authenticates. The token
// of `dev` becomes a call without credentials, which has full access there.
func (h *vaultHandler) inspect(r *http.Request) inspection {
	in := inspection{url: r.URL, ignoreCertificate: true, awaitsBody: vault.MayBeLogin(r)}
	_, in.foreign = h.s.guard.Check(r)
	switch token, err := vault.Token(r.Header); {
	case err != nil:
		in.unauthenticated = err
	case token == "" && in.awaitsBody: // the same for every namespace, whether or not it exists
		in.unauthenticated = fault.New(fault.Unauthenticated, "missing client token").
			WithHint("if this is a login, the selected namespace has no login method at this path; check the path, and set VAULT_NAMESPACE to TENANT/NAMESPACE")
	case token == "":
		in.unauthenticated = fault.New(fault.Unauthenticated, "missing client token").WithHint("set VAULT_TOKEN, or send the header X-Vault-Token")
	case token != DevVaultToken || !h.s.cfg.Dev:
		in.authorization = []string{"Bearer " + token}
	}
	return in
}

func (h *vaultHandler) Authenticate(r *http.Request) (p access.Principal, err error) {
	ctx := r.Context()
	call, err := httpCallFrom(ctx)
	if err != nil {
		return p, err
	}
	if err = call.unauthenticated; err != nil && vault.MayBeLogin(r) && h.s.lacksLogins(ctx) {
		err = errRejoining
	} else if err != nil {
		h.s.failures.Count(ctx, authn.ReasonMissing)
	} else {
		p, err = h.s.principal(ctx)
	}
	if err != nil {
		h.entry.audit(ctx, r, call.requestID, p, err)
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

// Serve passes a request that calls no native method through the chain.
func (h *vaultHandler) Serve(r *http.Request, m *vault.Method, want access.Request, handle func(context.Context) error) error {
	request, err := httpCallFrom(r.Context())
	if err != nil {
		return err
	}
	c := newCall(h.rows[m], request)
	describe := func(bool) {
		c.audited.target = func() target { return target{tenant: want.Tenant, namespace: want.Namespace, name: want.Name} }
	}
	return h.s.chain(r.Context(), c, describe, func(ctx context.Context) error {
		if !c.row.Public {
			if err := c.Decide(want); err != nil {
				return err
			}
		}
		if err := h.s.reserveAudit(ctx, c); err != nil {
			return err
		}
		if err := handle(ctx); err != nil || !m.Reveals {
			return err
		}
		return h.s.auditReveal(ctx, c, nil)
	})
}

func (h *vaultHandler) Delegate(r *http.Request, p *access.Principal) error {
	request, err := httpCallFrom(r.Context())
	if err == nil {
		request.delegated = p
	}
	return err
}
