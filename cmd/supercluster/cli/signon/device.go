package signon

import (
	"context"

	"golang.org/x/oauth2"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// deviceFlow obtains an ID token with the device authorization grant (RFC 8628).
func (p *provider) deviceFlow(ctx context.Context, a *cli.App) (string, error) {
	if p.OAuth.Endpoint.DeviceAuthURL == "" {
		return "", fault.New(fault.Unsupported, "issuer %s does not support the device flow", p.Name).
			WithHint("use --browser; over SSH, forward the port that it prints with `ssh -L`")
	}
	// Keycloak requires PKCE in this flow too if the client enforces it. Other providers ignore it.
	verifier := oauth2.GenerateVerifier()
	options := []oauth2.AuthCodeOption{oauth2.S256ChallengeOption(verifier)}
	if p.OAuth.ClientSecret != "" {
		options = append(options, oauth2.SetAuthURLParam("client_secret", p.OAuth.ClientSecret))
	}
	device, err := p.OAuth.DeviceAuth(p.Context(ctx), options...)
	if err != nil {
		return "", p.failure(ctx, err)
	}
	if device.DeviceCode == "" || device.Interval < 0 || device.Interval > int64(loginTimeout.Seconds()) {
		return "", fault.New(fault.Unavailable, "issuer %s returned an invalid device authorization", p.Name)
	}
	a.Remark("To log in, open %s on any device and enter the code %s", device.VerificationURI, device.UserCode)
	if device.VerificationURIComplete != "" {
		a.Remark("or open %s", device.VerificationURIComplete)
	}
	if !device.Expiry.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, device.Expiry)
		defer cancel()
	}
	token, err := p.OAuth.DeviceAccessToken(p.Context(ctx), device, oauth2.VerifierOption(verifier))
	if err != nil {
		return "", p.failure(ctx, err)
	}
	return p.IDToken(token)
}
