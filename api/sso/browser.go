package sso

import (
	"context"
	"net/url"
	"slices"

	"golang.org/x/oauth2"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth/oidc"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const (
	// callbackPath is the page of the web UI that receives the provider's redirect.
	callbackPath = "/ui/callback"
	maxCode      = 8 << 10
	// The length of a code verifier, from RFC 7636.
	minVerifier, maxVerifier = 43, 128
)

func (s *service) StartBrowserLogin(ctx context.Context, req *pb.StartBrowserLoginRequest) (*pb.StartBrowserLoginResponse, error) {
	resp := &pb.StartBrowserLoginResponse{}
	err := s.withProvider(ctx, req.GetIssuer(), req.GetRedirectUrl(), func(c *oidc.Client) error {
		resp.AuthorizationUrl = c.OAuth.AuthCodeURL(req.GetState(),
			oauth2.SetAuthURLParam("nonce", req.GetNonce()),
			oauth2.SetAuthURLParam("code_challenge", req.GetCodeChallenge()),
			oauth2.SetAuthURLParam("code_challenge_method", "S256"))
		return nil
	})
	return resp, err
}

func (s *service) FinishBrowserLogin(ctx context.Context, req *pb.FinishBrowserLoginRequest) (*pb.FinishBrowserLoginResponse, error) {
	var login *pb.LoginResponse
	jwt, err := s.redeem(ctx, req)
	if err == nil {
		login, err = s.login(ctx, &pb.LoginRequest{Jwt: jwt, Issuer: req.GetIssuer()})
	}
	if s.countLogin(ctx, err); err != nil {
		return nil, err
	}
	return &pb.FinishBrowserLoginResponse{
		Token: login.GetToken(), Expires: login.GetExpires(), Identity: login.GetIdentity(), Warnings: login.GetWarnings(),
	}, nil
}

// redeem exchanges an authorization code for an ID token, which it does not verify.
func (s *service) redeem(ctx context.Context, req *pb.FinishBrowserLoginRequest) (jwt string, err error) {
	code, verifier := req.GetCode(), req.GetCodeVerifier()
	switch {
	case code == "":
		return "", fault.Field("code", "is required")
	case len(code) > maxCode:
		return "", fault.Oversized("code", "an authorization code", len(code), maxCode)
	case len(verifier) < minVerifier || len(verifier) > maxVerifier:
		return "", fault.Field("code_verifier", "must have %d to %d characters", minVerifier, maxVerifier)
	}
	err = s.withProvider(ctx, req.GetIssuer(), req.GetRedirectUrl(), func(c *oidc.Client) error {
		if req.GetIss() != "" && req.GetIss() != c.Issuer {
			return rejected("the login response is from a different provider")
		}
		token, err := c.OAuth.Exchange(c.Context(ctx), code, oauth2.VerifierOption(verifier))
		if err != nil {
			return c.Failure(err, code, verifier)
		}
		if jwt, err = c.IDToken(token); err != nil {
			return err
		}
		return oidc.CheckNonce(jwt, req.GetNonce())
	})
	return jwt, err
}

// withProvider calls use with a client of the named issuer. Anyone can cause these requests, so
// their rate and their number in flight are limited.
func (s *service) withProvider(ctx context.Context, name, redirectURL string, use func(*oidc.Client) error) error {
	if err := s.byAddress.Take(core.ClassWrite, addressOf(ctx)); err != nil {
		return err
	}
	if err := checkCallback(redirectURL); err != nil {
		return err
	}
	set, err := s.currentIssuers(ctx)
	if err != nil {
		return err
	}
	i := set.named(name)
	if i == nil || i.rules == nil || i.GetClientId() == "" {
		return fault.New(fault.NotFound, "the region has no issuer %s with a client ID", valid.Quote(name)).
			WithHint("reload the page to see the current providers")
	}
	// The key sets have their own limit, so that these requests cannot delay the verification of JWTs.
	source := oidc.Source{Issuer: i.GetUrl(), URL: callbackPath, CA: i.GetCa()}
	return s.verifier.providers.Bounded(source, func() error {
		c, err := oidc.Connect(ctx, s.verifier.providers.HTTPClient(source), i)
		if err != nil {
			return err
		}
		if c.OAuth.Endpoint.AuthURL == "" || c.OAuth.Endpoint.TokenURL == "" {
			return fault.New(fault.Unsupported, "issuer %s does not support the authorization code flow", name).
				WithHint("run `supercluster login --device`, then `supercluster ui`")
		}
		c.OAuth.RedirectURL = redirectURL
		return use(c)
	})
}

// checkCallback checks the form of a redirect URL. Whether its host is acceptable is decided by the
// provider, where it must be registered.
func checkCallback(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || text != u.Scheme+"://"+u.Host+callbackPath {
		return fault.Field("redirect_url", "must be the URL of %s, without credentials, a query or a fragment", callbackPath)
	}
	if u.Scheme != "https" && (u.Scheme != "http" || !slices.Contains([]string{"127.0.0.1", "::1", "localhost"}, u.Hostname())) {
		return fault.Field("redirect_url", "must be an https URL, unless its host is 127.0.0.1, [::1] or localhost").
			WithHint("open the web UI over https")
	}
	return nil
}
