package vault

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
	"unicode"

	"github.com/hashicorp/vault/api"

	"supercluster/internal/base/fault"
)

const (
	// maxResponse limits a response, such as the list of a folder with a million names.
	maxResponse = 32 << 20
	// retries is the number of times that a request is repeated, unless VAULT_MAX_RETRIES is set.
	retries   = 4
	retryWait = 100 * time.Millisecond
)

// Settings describe the connection to Vault. An empty field is taken from the VAULT_* variable that
// the vault command uses.
type Settings struct {
	Address, Namespace, CACert, Token string
	// Timeout limits each request, including its retries. VAULT_CLIENT_TIMEOUT overrides it.
	Timeout time.Duration
}

// Source is a Vault server.
type Source struct {
	client  *api.Client
	http    *http.Client
	timeout time.Duration
	// address has no user information.
	address string
}

// NewSource returns a Source. It does not connect.
func NewSource(s Settings) (*Source, error) {
	config := api.DefaultConfig()
	if config.Error != nil {
		return nil, fault.Wrap(fault.Invalid, config.Error, "a VAULT_* environment variable is invalid")
	}
	config.Address, config.AgentAddress = cmp.Or(s.Address, config.AgentAddress, config.Address), ""
	u, err := url.Parse(config.Address)
	if err != nil || u.Scheme != "unix" && (u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		return nil, fault.New(fault.Invalid, "the address of Vault must be a URL such as https://vault.example.com:8200").WithHint("check --vault-addr or VAULT_ADDR")
	}
	if s.CACert != "" {
		if err := config.ConfigureTLS(&api.TLSConfig{CACert: s.CACert}); err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "cannot use the CA certificate of Vault")
		}
	}
	if os.Getenv(api.EnvVaultMaxRetries) == "" {
		config.MaxRetries = retries
	}
	if os.Getenv(api.EnvVaultClientTimeout) == "" {
		config.Timeout = cmp.Or(s.Timeout, config.Timeout)
	}
	config.MinRetryWait, config.MaxRetryWait = retryWait, 2*retryWait
	client, err := api.NewClient(config)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot configure the connection to Vault")
	}
	client.SetWrappingLookupFunc(func(string, string) string { return "" }) // a wrapped response has no data
	client.SetToken(cmp.Or(s.Token, client.Token()))
	if strings.ContainsFunc(client.Token(), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }) {
		return nil, fault.New(fault.Invalid, "the Vault token contains white space or control characters")
	}
	if s.Namespace != "" {
		client.SetNamespace(s.Namespace)
	}
	u.User = nil
	return &Source{client: client, http: config.HttpClient, timeout: config.Timeout, address: u.String()}, nil
}

// Close closes the connections to Vault.
func (s *Source) Close() { s.http.CloseIdleConnections() }

// read decodes the `data` object of a response. An error of the kind Unavailable means that the
// server as a whole does not work.
func (s *Source) read(ctx context.Context, path string, query url.Values, data any) error {
	call, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	r, err := s.client.Logical().ReadRawWithDataWithContext(call, path, query)
	if r != nil {
		defer r.Body.Close()
	}
	var body []byte
	if err == nil {
		body, err = io.ReadAll(io.LimitReader(r.Body, maxResponse+1))
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return s.convert(err)
	case len(body) > maxResponse:
		return fault.New(fault.TooLarge, "the response of Vault is larger than %s", fault.Size(maxResponse))
	}
	var envelope struct{ Data json.RawMessage }
	if json.Unmarshal(body, &envelope) != nil || json.Unmarshal(envelope.Data, data) != nil { // these errors quote the input
		return fault.New(fault.Invalid, "the response from %s is not in Vault's format", s.address).WithHint("check that the address is that of Vault's API, without a path")
	}
	return nil
}

func (s *Source) convert(err error) error {
	var (
		response    *api.ResponseError
		transport   *url.Error
		certificate *tls.CertificateVerificationError
	)
	switch {
	case errors.As(err, &certificate):
		return fault.New(fault.Unavailable, "cannot verify the certificate of Vault at %s: %v", s.address, certificate.Err).WithHint("specify its CA with --vault-cacert or VAULT_CACERT")
	case !errors.As(err, &response):
		if errors.As(err, &transport) {
			err = transport.Err
		}
		return fault.New(fault.Unavailable, "cannot reach Vault at %s: %v", s.address, err).WithHint("check that it is running, and check --vault-addr or VAULT_ADDR")
	}
	text := http.StatusText(response.StatusCode)
	if !response.RawError && len(response.Errors) > 0 { // a body in another format may contain anything
		text = strings.Join(strings.Fields(strings.Join(response.Errors, "; ")), " ")
	}
	kind := fault.Invalid
	switch response.StatusCode {
	case http.StatusNotFound:
		return fault.New(fault.NotFound, "not found in Vault")
	case http.StatusUnauthorized, http.StatusForbidden:
		kind = fault.Denied
	case http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusPreconditionFailed:
		kind = fault.Busy
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		kind = fault.Unavailable
	}
	return fault.New(kind, "Vault returned %d: %.200s", response.StatusCode, text)
}
