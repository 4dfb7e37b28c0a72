package etcdauth

import (
	"cmp"
	"context"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
	"supercluster/registry"
)

// asToken removes what a file adds to a token that is used as a password.
func asToken(password string) string {
	return strings.TrimSpace(textfile.Decode(password))
}

func (s service) Authenticate(ctx context.Context, req *etcdserverpb.AuthenticateRequest) (*etcdserverpb.AuthenticateResponse, error) {
	ctx = withBearer(ctx, "") // clients also send the token that they want to replace
	caller, token, err := s.login(ctx, req.GetName(), req.GetPassword())
	call := core.CallFrom(ctx)
	if err != nil {
		call.Selected, _, _ = split(req.GetName()) // for the audit log
		return nil, err
	}
	call.Principal, call.Selected = caller.Principal, caller.Namespace // for the audit log
	return &etcdserverpb.AuthenticateResponse{Header: s.header(ctx), Token: token}, nil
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
			err = rejectedToken(err)
		}
		return caller, join(caller.Namespace, token), err
	}
	if authn.InPlainText(ctx) {
		a.cfg.Failures.Count(ctx, authn.ReasonPlaintext)
		return Caller{}, "", errLoginFailed
	}
	r, err := a.loginRealm(ctx, in)
	if err != nil {
		return Caller{}, "", err
	}
	if !r.enabled() {
		// As in etcd, the password is not checked. A client takes errNotEnabled for success and sends no token
		// afterwards, which is only right if its connection alone leads to the same namespace.
		if caller, err := a.byConnection(ctx, r.Name); err == nil {
			if alone, err := a.byConnection(ctx, unselected); in == unselected && err == nil && alone.Namespace == r.Name {
				return Caller{}, "", errNotEnabled
			}
			return caller, join(r.Name, ""), nil
		}
	}
	found := a.accounts.get(&r, name)
	if err := a.verify(ctx, &r, name, found, password); err != nil {
		return Caller{}, "", err
	}
	authn.Confirm(ctx)
	caller, err := a.admit(found, r.Name)
	if err != nil {
		return Caller{}, "", err
	}
	return caller, join(r.Name, found.token), nil
}

// loginRealm returns the realm of a user. If its name specifies none, that is the one that the certificate
// names, or the default. The certificate's bindings do not count, because any tenant can add one.
func (a *Authenticator) loginRealm(ctx context.Context, in registry.NamespaceKey) (_ realm, err error) {
	if in == unselected {
		if in, err = named(authn.ClientCertificate(ctx)); err != nil {
			return realm{}, err
		}
	}
	return a.latest(ctx, cmp.Or(in, defaultNamespace))
}
