package signon

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/internal/oidc"
	"supercluster/registry/policy"
)

// provider is an OpenID Connect provider, as the CLI uses it for one login.
type provider struct {
	name, issuer string
	config       oauth2.Config
	client       *http.Client
}

// chooseProvider returns the provider with a name, or the only provider if the name is empty.
func chooseProvider(all []*pb.LoginProvider, name string) (*pb.LoginProvider, error) {
	names := make([]string, len(all))
	for i, p := range all {
		names[i] = p.GetName()
	}
	switch i := slices.Index(names, name); {
	case i >= 0:
		return all[i], nil
	case len(all) == 0:
		return nil, fault.New(fault.NotFound, "the region has no issuer with a client ID, which a login with a browser requires").
			WithHint("an administrator can add one with `supercluster issuer add`; machines use --jwt-file or --kubernetes")
	case name != "":
		return nil, fault.New(fault.NotFound, "the region has no issuer %q with a client ID", name).WithHint("specify one of: %s", strings.Join(names, ", "))
	case len(all) > 1:
		return nil, fault.Field("--issuer", "is required, because the region has several issuers").WithHint("specify one of: %s", strings.Join(names, ", "))
	}
	return all[0], nil
}

// discover fetches the endpoints of a provider. timeout limits each request to it.
func discover(ctx context.Context, p *pb.LoginProvider, timeout time.Duration) (*provider, error) {
	client := oidc.NewClient(p.GetCa(), timeout)
	found, err := oidc.Discover(ctx, client, p.GetUrl())
	if err != nil {
		return nil, err
	}
	for _, endpoint := range []string{found.Authorization, found.DeviceAuthorization, found.Token} {
		if endpoint != "" && !policy.IsHTTPS(endpoint) {
			return nil, fault.New(fault.Unavailable, "issuer %s advertises the endpoint %.200q, which is not an https URL", p.GetName(), endpoint)
		}
	}
	endpoint := oauth2.Endpoint{AuthURL: found.Authorization, DeviceAuthURL: found.DeviceAuthorization, TokenURL: found.Token}
	if p.GetPublicClientSecret() == "" || slices.Contains(found.AuthMethods, "client_secret_post") {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	scopes := slices.Compact(slices.Sorted(slices.Values(append([]string{"openid"}, p.GetScopes()...))))
	return &provider{name: p.GetName(), issuer: p.GetUrl(), client: client, config: oauth2.Config{
		ClientID: p.GetClientId(), ClientSecret: p.GetPublicClientSecret(), RedirectURL: p.GetRedirectUrl(), Scopes: scopes, Endpoint: endpoint,
	}}, nil
}

// context returns a context in which package oauth2 uses the provider's HTTP client.
func (p *provider) context(ctx context.Context) context.Context {
	return context.WithValue(ctx, oauth2.HTTPClient, p.client)
}

// idToken returns the ID token in a response of the token endpoint.
func (p *provider) idToken(t *oauth2.Token) (string, error) {
	token, _ := t.Extra("id_token").(string)
	if token == "" {
		return "", fault.New(fault.Unauthenticated, "issuer %s returned no ID token", p.name).WithHint("allow the scope openid for client %q at the provider", p.config.ClientID)
	}
	return token, nil
}

// failure converts an error of package oauth2. It omits the response body, which may hold a token.
func (p *provider) failure(ctx context.Context, err error) error {
	var response *oauth2.RetrieveError
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case ctx.Err() != nil:
		return fault.New(fault.Deadline, "the login was not completed in time").WithHint("run `supercluster login` again")
	case !errors.As(err, &response):
		return fault.Wrap(fault.Unavailable, err, "the request to issuer %s failed", p.name)
	case response.ErrorCode == "":
		return fault.New(fault.Unavailable, "issuer %s returned status %d", p.name, response.Response.StatusCode)
	}
	return p.rejection(response.ErrorCode, response.ErrorDescription)
}

// rejection returns the error for an OAuth error code.
func (p *provider) rejection(code, description string) error {
	if description != "" {
		code += ": " + description
	}
	err := fault.New(fault.Unauthenticated, "issuer %s rejected the login: %.300q", p.name, code)
	if strings.HasPrefix(code, "invalid_client") || strings.HasPrefix(code, "unauthorized_client") {
		return err.WithHint("register %q at the provider as a public client, and allow the authorization code and device flows for it", p.config.ClientID)
	}
	return err
}
