package importing

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/migrate/vault"
	"supercluster/secrets/tlsfiles"
)

// vaultListener returns the listener that --logins-to names, with the CA and the token of the context.
func vaultListener(ctx context.Context, a *cli.App, address string, options *vault.Options) (*vault.Listener, error) {
	if options.Prefix != "" || strings.Trim(options.RootMount, "/") != "secret" {
		return nil, fault.Field("--logins-to", "cannot be combined with --prefix or --root-mount, because the policies would then name other secrets")
	}
	s, err := a.Settings()
	if err != nil {
		return nil, err
	}
	scheme, transport := "http", &http.Transport{DisableKeepAlives: true}
	if !s.TLS.Empty() {
		if transport.TLSClientConfig, err = tlsfiles.ClientConfig(s.TLS, time.Now()); err != nil {
			return nil, err
		}
		scheme, transport.TLSClientConfig.NextProtos = "https", nil
	}
	u, err := url.Parse(address)
	if err != nil || u.Scheme != scheme || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" {
		return nil, fault.Field("--logins-to", "must be a URL such as %s://HOST:8200", scheme).WithHint("it uses TLS if the other connections do; --ca enables TLS")
	}
	l := &vault.Listener{URL: u, Client: &http.Client{
		Transport: transport, Timeout: a.Flags.Timeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	l.Authorize = func(r *http.Request) error {
		err := a.Authorize(r)
		if err == nil && r.Header.Get("Authorization") == "" { // only `supercluster dev` accepts it
			r.Header.Set("X-Vault-Token", "dev")
		}
		return err
	}
	return l, l.Check(ctx)
}

// vaultNamespace returns the namespace header for the scope of a client.
func vaultNamespace(c *cli.Client) string {
	if c.Tenant == "" {
		return c.Namespace
	}
	return c.Tenant + "/" + cmp.Or(c.Namespace, "default")
}
