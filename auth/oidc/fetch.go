package oidc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
	"supercluster/registry/policy"
)

// The limits of one request to an issuer.
const (
	requestTimeout = 4 * time.Second
	maxDocument    = 256 << 10
)

func newClient(transport http.RoundTripper, timeout time.Duration) *http.Client {
	return &http.Client{
		Transport: transport, Timeout: timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// NewClient returns a client for requests to an issuer. It does not follow redirects or keep idle
// connections. It trusts the CAs in the PEM text ca, or those of the system if ca is empty.
func NewClient(ca string, timeout time.Duration) *http.Client {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM([]byte(ca)) // an empty pool trusts nothing
	}
	return newClient(&http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true}, timeout)
}

// Discover fetches the discovery document of an issuer, without its keys.
func Discover(ctx context.Context, client *http.Client, issuer string) (*Provider, error) {
	p := &Provider{}
	if err := ask(ctx, client, strings.TrimSuffix(issuer, "/")+"/.well-known/openid-configuration", "", "", p); err != nil {
		return nil, err
	}
	if strings.Contains(p.Issuer, "{tenantid}") {
		return nil, fault.New(fault.Unavailable, "%s is a multi-tenant issuer, but a policy must have exactly one issuer", issuer).WithHint(policy.OneTenantHint)
	}
	if p.Issuer != issuer {
		return nil, fault.New(fault.Unavailable, "the discovery document of %s specifies the issuer %.200q", issuer, p.Issuer).WithHint("set the issuer to exactly that value")
	}
	return p, nil
}

// HTTPClient returns the client for requests to a source.
func (i *Providers) HTTPClient(from Source) *http.Client {
	if i.cfg.Client != nil {
		return i.cfg.Client(from)
	}
	if from.CA != "" {
		return NewClient(from.CA, requestTimeout)
	}
	return i.client
}

func (i *Providers) fetch(ctx context.Context, from Source) (p *Provider, err error) {
	if from.Service != (Service{}) {
		return i.fetchService(ctx, from.Service)
	}
	client := i.HTTPClient(from)
	if p = (&Provider{JWKS: from.URL}); from.URL == "" {
		if p, err = Discover(ctx, client, from.Issuer); err != nil {
			return nil, err
		}
	}
	var set keySet
	read := ask
	if i.cfg.PlainKeySets && from.URL != "" {
		read = askAnywhere
	}
	if err := read(ctx, client, p.JWKS, "", "", &set); err != nil {
		return nil, err
	}
	if set.Keys == nil { // an empty list withdraws all keys
		return nil, fault.New(fault.Unavailable, "%.200q did not return a JWKS document", p.JWKS)
	}
	p.keys = set.usable()
	return p, nil
}

// Ask reads a JSON document from an issuer. credentials is the value of the Authorization header,
// if any. A request with a form uses POST.
func (i *Providers) Ask(ctx context.Context, url, credentials, form string, into any) error {
	return ask(ctx, i.client, url, credentials, form, into)
}

// ask requires https, because tenants choose some of the URLs and must not reach the plaintext
// ports of this machine, such as Envoy's admin interface.
func ask(ctx context.Context, client *http.Client, url, credentials, form string, into any) error {
	if !policy.IsHTTPS(url) {
		return fault.New(fault.Unavailable, "%.200q is not an https URL", url)
	}
	return askAnywhere(ctx, client, url, credentials, form, into)
}

func askAnywhere(ctx context.Context, client *http.Client, url, credentials, form string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, strings.NewReader(form))
	if err != nil {
		return fault.New(fault.Unavailable, "%.200q is not an https URL", url)
	}
	req.Header.Set("accept", "application/json")
	if _, isKeySet := into.(*keySet); isKeySet {
		req.Header.Set("accept", "application/json, application/jwk-set+json") // Kubernetes serves only the latter
	}
	if credentials != "" {
		req.Header.Set("authorization", credentials)
	}
	if form != "" {
		req.Method = http.MethodPost
		req.Header.Set("content-type", "application/x-www-form-urlencoded")
	}
	res, err := client.Do(req)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "the issuer is unreachable")
	}
	defer func() { _ = res.Body.Close() }()
	body := json.NewDecoder(textfile.NewReader(io.LimitReader(res.Body, maxDocument)))
	var problem struct {
		Code string `json:"error"`
	}
	switch {
	case res.StatusCode/100 == 3:
		return fault.New(fault.Unavailable, "%.200q returned a redirect, and redirects are not followed", url).WithHint("use the URL that it redirects to")
	case res.StatusCode != http.StatusOK:
		if body.Decode(&problem) == nil && form != "" && problem.Code == "invalid_grant" {
			return fault.New(fault.Invalid, "the login has expired or was already used: reload the page")
		}
		return fault.New(fault.Unavailable, "%.200q returned status %d %.40q", url, res.StatusCode, problem.Code)
	case body.Decode(into) != nil:
		return fault.New(fault.Unavailable, "%.200q did not return valid JSON of at most %s", url, fault.Size(maxDocument))
	}
	return nil
}
