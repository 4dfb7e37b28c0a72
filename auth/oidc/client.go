package oidc

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/oauth2"

	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
)

// Registration describes a public OAuth client of an issuer.
type Registration interface {
	GetName() string
	GetUrl() string
	GetClientId() string
	GetPublicClientSecret() string
	GetRedirectUrl() string
	GetScopes() []string
}

// Client obtains ID tokens from a provider for an interactive login.
type Client struct {
	// Name is the name of the issuer in the region, and Issuer its URL.
	Name, Issuer string
	OAuth        oauth2.Config
	http         *http.Client
}

// Connect discovers the endpoints of a provider.
func Connect(ctx context.Context, client *http.Client, r Registration) (*Client, error) {
	found, err := Discover(ctx, client, r.GetUrl())
	if err != nil {
		return nil, err
	}
	for _, endpoint := range []string{found.Authorization, found.DeviceAuthorization, found.Token} {
		if endpoint != "" && !policy.IsHTTPS(endpoint) {
			return nil, fault.New(fault.Unavailable, "issuer %s advertises the endpoint %.200q, which is not an https URL", r.GetName(), endpoint)
		}
	}
	endpoint := oauth2.Endpoint{AuthURL: found.Authorization, DeviceAuthURL: found.DeviceAuthorization, TokenURL: found.Token}
	if r.GetPublicClientSecret() == "" || slices.Contains(found.AuthMethods, "client_secret_post") {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	scopes := slices.Compact(slices.Sorted(slices.Values(append([]string{"openid"}, r.GetScopes()...))))
	return &Client{Name: r.GetName(), Issuer: r.GetUrl(), http: client, OAuth: oauth2.Config{
		ClientID: r.GetClientId(), ClientSecret: r.GetPublicClientSecret(), RedirectURL: r.GetRedirectUrl(), Scopes: scopes, Endpoint: endpoint,
	}}, nil
}

// Context returns a context in which package oauth2 uses the provider's HTTP client.
func (c *Client) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, oauth2.HTTPClient, c.http)
}

// IDToken returns the ID token in a response of the token endpoint.
func (c *Client) IDToken(t *oauth2.Token) (string, error) {
	token, _ := t.Extra("id_token").(string)
	if token == "" {
		return "", fault.New(fault.Unauthenticated, "issuer %s returned no ID token", c.Name).
			WithHint("allow the scope openid for client %q at the provider", c.OAuth.ClientID)
	}
	return token, nil
}

// Failure converts an error of package oauth2. It omits the response body, which may hold a token,
// and removes the given secrets from the provider's description.
func (c *Client) Failure(err error, secrets ...string) error {
	var response *oauth2.RetrieveError
	switch {
	case !errors.As(err, &response):
		return fault.Wrap(fault.Unavailable, err, "the request to issuer %s failed", c.Name)
	case response.ErrorCode == "":
		return fault.New(fault.Unavailable, "issuer %s returned status %d", c.Name, response.Response.StatusCode)
	}
	description := response.ErrorDescription
	for _, secret := range secrets {
		description = strings.ReplaceAll(description, secret, "…")
	}
	return c.Rejection(response.ErrorCode, description)
}

// Rejection returns the error for an OAuth error code.
func (c *Client) Rejection(code, description string) error {
	if description != "" {
		code += ": " + description
	}
	err := fault.New(fault.Unauthenticated, "issuer %s rejected the login: %.300q", c.Name, code)
	if strings.HasPrefix(code, "invalid_client") || strings.HasPrefix(code, "unauthorized_client") {
		return err.WithHint("register %q at the provider as a public client, and allow the authorization code and device flows for it", c.OAuth.ClientID)
	}
	return err
}

// CheckNonce checks that an ID token was issued for a login. It does not verify the signature.
func CheckNonce(idToken, nonce string) error {
	token, err := Parse(idToken)
	if err != nil {
		return err
	}
	var claims struct {
		Nonce string `json:"nonce"`
	}
	if json.Unmarshal(token.UnverifiedClaims(), &claims) != nil || claims.Nonce != nonce {
		return fault.New(fault.Unauthenticated, "the provider's ID token does not belong to this login")
	}
	return nil
}
