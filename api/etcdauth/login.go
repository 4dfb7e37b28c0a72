package etcdauth

import (
	"cmp"
	"context"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/internal/fault"
	"supercluster/registry"
)

// asToken removes what a file adds to a token that is used as a password.
func asToken(password string) string {
	return strings.TrimSpace(strings.TrimPrefix(password, "\ufeff"))
}

func (s service) Authenticate(ctx context.Context, req *etcdserverpb.AuthenticateRequest) (*etcdserverpb.AuthenticateResponse, error) {
	ctx = withBearer(ctx, "") // clients also send the token that they want to replace
	caller, token, err := s.login(ctx, req.GetName(), req.GetPassword())
	if err != nil {
		return nil, err
	}
	call := core.CallFrom(ctx)
	call.Principal, call.Selected = caller.Principal, caller.Namespace // for the audit log
	return &etcdserverpb.AuthenticateResponse{Header: s.cfg.Header(), Token: token}, nil
}

// login exchanges a user name and a password for a token.
func (a *Authenticator) login(ctx context.Context, qualified, password string) (Caller, string, error) {
	in, name, ok := split(qualified)
	if !ok {
		return Caller{}, "", fault.New(fault.Invalid, "a user name with a slash must have the form TENANT/NAMESPACE/NAME")
	}
	if token := asToken(password); isNative(token) {
		caller, err := a.byNativeToken(ctx, in, token)
		if fault.Is(err, fault.Unauthenticated) {
			err = errLoginFailed
		}
		return caller, join(caller.Namespace, token), err
	}
	if authn.InPlainText(ctx) {
		a.cfg.Failures.Count(ctx, authn.ReasonPlaintext)
		return Caller{}, "", errLoginFailed
	}
	r, err := a.loginRealm(ctx, in, name)
	if err != nil {
		return Caller{}, "", err
	}
	if !r.enabled() {
		// As in etcd, the password is not checked. A client takes errNotEnabled for success and sends no token
		// afterwards, which is only right if its connection alone leads to the same namespace.
		if caller, err := a.byConnection(ctx, r.name); err == nil && in == unselected {
			return Caller{}, "", errNotEnabled
		} else if err == nil {
			return caller, join(in, ""), nil
		}
	}
	found := a.accounts.get(&r, name)
	if err := a.verify(ctx, &r, name, found, password); err != nil {
		return Caller{}, "", err
	}
	authn.Confirm(ctx)
	return Caller{found.principal, r.name}, join(r.name, found.token), nil
}

// loginRealm returns the realm of a user. If its name specifies none, that is the one that the certificate selects.
func (a *Authenticator) loginRealm(ctx context.Context, in registry.NamespaceKey, name string) (realm, error) {
	r, err := a.latest(ctx, cmp.Or(in, defaultNamespace))
	leaf := authn.ClientCertificate(ctx)
	if err != nil || in != unselected || leaf == nil {
		return r, err
	}
	if in, err = named(leaf); in == unselected && err == nil {
		var caller Caller
		if caller, err = a.byConnection(ctx, unselected); !fault.Is(err, fault.Invalid) {
			in, err = cmp.Or(caller.Namespace, defaultNamespace), nil
		}
		// Any tenant can bind a certificate, which must not divert a user of the default namespace.
		if err == nil && in != defaultNamespace && a.accounts.get(&r, name) != nil {
			err = errAmbiguous(defaultNamespace, in)
		}
	}
	return realmOf(a.cfg.Views.View(), in), err
}
