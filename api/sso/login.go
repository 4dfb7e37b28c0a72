package sso

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc/peer"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/sourcelimit"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

// The calls per second that one address can make to the public methods. loginRate also applies to
// each identity.
const (
	loginRate     = 20
	providersRate = 50
)

// service implements LoginService.
type service struct {
	pb.UnimplementedLoginServiceServer
	core     *core.Core
	verifier *Verifier
	// Callers of the public methods have no principal, so the quotas of the core cannot tell them apart.
	byAddress, byIdentity *core.Quotas
}

// NewService returns the implementation of LoginService.
func NewService(c *core.Core, v *Verifier) pb.LoginServiceServer {
	limits := core.Limits{ReadRate: providersRate, WriteRate: loginRate}
	return &service{core: c, verifier: v, byAddress: core.NewQuotas(limits, "login "), byIdentity: core.NewQuotas(limits, "login ")}
}

// addressOf returns the IPv4 address or the IPv6 /64 network that a call comes from.
func addressOf(ctx context.Context) string {
	p, ok := peer.FromContext(ctx)
	if !ok || p.Addr == nil {
		return "unknown address"
	}
	source := sourcelimit.Remote(p.Addr)
	if !source.Addr().Is6() {
		return source.Addr().String()
	}
	return source.String()
}

func (s *service) ListLoginProviders(ctx context.Context, _ *pb.ListLoginProvidersRequest) (*pb.ListLoginProvidersResponse, error) {
	if err := s.byAddress.Take(core.ClassRead, addressOf(ctx)); err != nil {
		return nil, err
	}
	resp := &pb.ListLoginProvidersResponse{}
	for _, i := range s.verifier.issuers(s.verifier.policy()).all {
		if i.GetClientId() != "" {
			resp.Providers = append(resp.Providers, &pb.LoginProvider{
				Name: i.GetName(), Url: i.GetUrl(), ClientId: i.GetClientId(), PublicClientSecret: i.GetPublicClientSecret(),
				Scopes: i.GetScopes(), RedirectUrl: i.GetRedirectUrl(), Ca: i.GetCa(),
			})
		}
	}
	return resp, nil
}

func (s *service) Login(ctx context.Context, req *pb.LoginRequest) (*pb.LoginResponse, error) {
	var resp *pb.LoginResponse
	err := s.byAddress.Take(core.ClassWrite, addressOf(ctx))
	if err == nil {
		resp, err = s.login(ctx, req)
	}
	s.countLogin(ctx, err)
	return resp, err
}

func (s *service) countLogin(ctx context.Context, err error) {
	result := "allowed"
	if fault.Is(err, fault.Unauthenticated) {
		result = "denied"
	} else if err != nil {
		result = "error"
	}
	s.verifier.logins.Add(ctx, 1, withResult(result))
}

func (s *service) login(ctx context.Context, req *pb.LoginRequest) (*pb.LoginResponse, error) {
	jwt := strings.TrimSpace(req.GetJwt())
	if jwt == "" {
		return nil, fault.Field("jwt", "is required")
	}
	set, err := s.currentIssuers(ctx)
	if err != nil {
		return nil, err
	}
	got, err := s.verifier.verify(ctx, set, jwt, req.GetIssuer())
	// The logs attribute the call to the caller's principal, even if the login is rejected.
	caller := core.CallFrom(ctx).Caller
	caller.Principal = access.Principal{Name: got.identity.GetName()}
	if err != nil {
		return nil, err
	}
	caller.Principal.Identity = got.identity
	limit, ttl := min(got.issuer.GetTokenTtl().AsDuration(), maxTokenTTL), req.GetTtl()
	if err := valid.Duration("ttl", &ttl, max(limit, time.Second), time.Second, limit); err != nil {
		return nil, err
	}
	if err := s.byIdentity.Take(core.ClassWrite, got.identity.GetName()); err != nil {
		return nil, err
	}
	issued, err := s.core.Grants.Issue(ctx, caller, core.TokenSpec{Login: got.identity, TTL: ttl.AsDuration()}, nil)
	if err != nil {
		return nil, err
	}
	caller.Principal.Credential.Accessor = issued.GetToken().GetAccessor()
	if err := s.confirmIssuer(ctx, got.issuer); err != nil {
		return nil, err
	}
	resp := &pb.LoginResponse{Token: issued.GetSecret(), Expires: issued.GetToken().GetExpires(), Identity: got.identity}
	if len(issued.GetToken().GetRoles()) == 0 {
		resp.Warnings = []string{"no binding grants a role to this identity; `supercluster whoami` shows the user and the groups that a binding can name"}
	}
	return resp, nil
}

// confirmIssuer fails if an issuer has changed since it verified a JWT. The change may have missed
// the new token when it ended the issuer's logins, so the caller must not receive that token.
func (s *service) confirmIssuer(ctx context.Context, used *issuer) error {
	set, err := s.currentIssuers(ctx)
	if err != nil {
		return err
	}
	if now := set.named(used.GetName()); now == nil || now.revision != used.revision {
		return fault.New(fault.Unavailable, "issuer %s changed during the login", used.GetName()).WithHint("log in again")
	}
	return nil
}

// currentIssuers returns the issuers after all acknowledged writes.
func (s *service) currentIssuers(ctx context.Context) (*issuerSet, error) {
	if err := s.core.Reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	return s.verifier.issuers(s.verifier.policy()), nil
}

type namedTokensKey struct{}

// WithNamedTokens returns a context in which Logout also revokes a token that no login has issued.
func WithNamedTokens(ctx context.Context) context.Context {
	return context.WithValue(ctx, namedTokensKey{}, true)
}

func (s *service) Logout(ctx context.Context, _ *pb.LogoutRequest) (*pb.LogoutResponse, error) {
	caller := core.CallFrom(ctx).Caller
	accessor := caller.Principal.Credential.Accessor
	if accessor == "" || issuerOf(caller.Principal.Identity) == "" && ctx.Value(namedTokensKey{}) == nil {
		return nil, fault.New(fault.Invalid, "the credential of %q was not issued by a login", caller.Principal.Name).
			WithHint("revoke a named token with `supercluster token revoke`; a JWT or a certificate is valid until it expires")
	}
	_, err := s.core.Grants.Revoke(ctx, caller, nil, func(v *registry.View) ([]*rbac.Token, error) {
		if t, ok := v.Policy().TokenOf(caller.Principal.Identity, accessor); ok {
			return []*rbac.Token{t}, nil
		}
		return nil, nil
	})
	if err != nil && !fault.Is(err, fault.NotFound) {
		return nil, err
	}
	return &pb.LogoutResponse{}, nil
}
