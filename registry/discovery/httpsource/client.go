// Package httpsource is the HTTP client of the discovery providers.
//
// It connects only through the provider's dialer, uses no proxy, follows no redirect, and limits the size of
// responses. Its errors never contain the token. A Client is safe for concurrent use.
package httpsource

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"supercluster/internal/base/fault"
)

const (
	// MaxResponse limits the body that Call reads.
	MaxResponse = 128 << 20

	maxErrorBody   = 16 << 10
	maxErrorText   = 300
	connectTimeout = 10 * time.Second
	// pingAfter is how long an HTTP/2 connection may be silent before it is checked, and how long the check may take.
	pingAfter = 10 * time.Second
	maxIdle   = 16
)

// Settings describe a source.
type Settings struct {
	// Product is the name of the source in messages.
	Product string
	Address *url.URL
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
	TLS     *tls.Config
	// Token is called for each request, so that a rotated token is used at once. It can be nil.
	Token func(context.Context) ([]byte, error)
	// DeniedHint is added to the errors for the statuses 401 and 403.
	DeniedHint string
}

// Client sends requests to one source.
type Client struct {
	settings  Settings
	transport *http.Transport
	// responded is set after the first response, which shows that the scheme and the certificates are right.
	responded atomic.Bool
}

// Request is a request to a source.
type Request struct {
	// Method is GET if it is empty.
	Method string
	// Path is escaped, and relative to the address of the source.
	Path  string
	Query url.Values
	// Body is sent as JSON, unless it is nil.
	Body any
}

// ParseAddress parses the URL of a source. Its error omits the text, which may contain a password.
func ParseAddress(field, text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return nil, fault.Field(field, "must be an http or https URL without credentials or a query")
	}
	return u, nil
}

// SecretToken returns a Settings.Token that reads a secret, or nil if name is empty.
func SecretToken(read func(context.Context, string) ([]byte, error), name string) func(context.Context) ([]byte, error) {
	if name == "" {
		return nil
	}
	return func(ctx context.Context) ([]byte, error) { return read(ctx, name) }
}

// New returns a client, which must be closed.
func New(s Settings) *Client {
	return &Client{settings: s, transport: &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, connectTimeout)
			defer cancel()
			return s.Dial(ctx, network, address)
		},
		TLSClientConfig: s.TLS.Clone(), TLSHandshakeTimeout: connectTimeout,
		ForceAttemptHTTP2: true, HTTP2: &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingAfter},
		MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10,
		DisableCompression: true, // compressing a large list takes the source longer than sending it
	}}
}

// Close closes the connections. All requests must have ended.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Open returns a response with the status 200. The caller limits and closes its body.
func (c *Client) Open(ctx context.Context, r Request) (*http.Response, error) {
	token, err := c.token(ctx)
	if err != nil {
		return nil, err
	}
	var body []byte
	if r.Body != nil {
		if body, err = json.Marshal(r.Body); err != nil {
			return nil, err
		}
	}
	target := strings.TrimSuffix(c.settings.Address.String(), "/") + r.Path + "?" + r.Query.Encode()
	req, err := http.NewRequestWithContext(ctx, r.Method, target, bytes.NewReader(body))
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot make a request to %s", c.name())
	}
	req.Header.Set("Accept", "application/json")
	req.Header.Set("User-Agent", "supercluster-discovery")
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := c.transport.RoundTrip(req)
	if err != nil {
		return nil, c.Explain(err)
	}
	if c.responded.Store(true); res.StatusCode == http.StatusOK {
		return res, nil
	}
	defer func() { _ = res.Body.Close() }()
	return nil, c.Rejection(res.StatusCode, reason(res, token))
}

// Call decodes the JSON of a response into a value, which can be nil.
func (c *Client) Call(ctx context.Context, timeout time.Duration, r Request, into any) (http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	res, err := c.Open(ctx, r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	if into == nil {
		_, err = io.Copy(io.Discard, &limitedReader{from: res.Body, limit: MaxResponse})
	} else if err = NewStream(res.Body, MaxResponse).Next(into); err == nil {
		_, _ = io.CopyN(io.Discard, res.Body, maxErrorBody) // the connection is reused only after the end of the body
	}
	return res.Header, c.Explain(err)
}

func (c *Client) token(ctx context.Context) (string, error) {
	if c.settings.Token == nil {
		return "", nil
	}
	value, err := c.settings.Token(ctx)
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(string(value))
	if token == "" || !httpguts.ValidHeaderFieldValue(token) {
		return "", fault.New(fault.Invalid, "the token for %s must be one line of text", c.name())
	}
	return token, nil
}

func (c *Client) name() string { return c.settings.Product + " at " + c.settings.Address.Host }

// Explain converts an error of a connection or of a Stream. It returns nil for nil.
func (c *Client) Explain(err error) error {
	_, isFault := fault.As(err)
	_, badSyntax := errors.AsType[*json.SyntaxError](err)
	_, badType := errors.AsType[*json.UnmarshalTypeError](err)
	_, badCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case err == nil, isFault:
		return err
	case badSyntax, badType:
		return c.Unexpected()
	case badCertificate:
		return fault.New(fault.Unauthenticated, "cannot verify %s: %v", c.name(), err).WithHint("check tls.ca and tls.server_name")
	case errors.Is(err, context.DeadlineExceeded):
		return fault.New(fault.Deadline, "%s did not respond in time", c.name())
	}
	e := fault.New(fault.Unavailable, "cannot reach %s: %.*s", c.name(), maxErrorText, err.Error())
	if !c.responded.Load() {
		e.Hint = HandshakeHint(c.settings.Address.Scheme, err.Error())
	}
	return e
}

// Unexpected returns the error for a response that is not in the format of the source.
func (c *Client) Unexpected() error {
	return fault.New(fault.Invalid, "the response of %s is not in the format of the %s API", c.settings.Address.Host, c.settings.Product).
		WithHint("check the address")
}

// Rejection returns the error for a status other than 200. Its kind is Compacted for 410, and NotFound if the
// source does not serve the path.
func (c *Client) Rejection(status int, reason string) error {
	kind, hint := fault.Unavailable, ""
	switch {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		kind, hint = fault.Denied, c.settings.DeniedHint
	case status == http.StatusGone:
		kind = fault.Compacted
	case status == http.StatusNotFound:
		kind, hint = fault.NotFound, "check the address"
	case status/100 == 3:
		kind, hint = fault.NotFound, "redirects are not followed; use the final address"
	case status == http.StatusBadRequest && c.settings.Address.Scheme == "http" && (reason == "" || strings.Contains(reason, "HTTPS")):
		kind, hint = fault.Invalid, useHTTPS
	case status == http.StatusBadRequest:
		kind = fault.Invalid
	}
	if reason != "" {
		reason = ": " + reason
	}
	e := fault.New(kind, "%s responded with status %d%.*s", c.name(), status, maxErrorText, reason)
	e.Hint = hint
	return e
}

// reason returns the explanation in an error response: plain text, or the field `message` of JSON.
func reason(res *http.Response, token string) string {
	body, _ := io.ReadAll(io.LimitReader(res.Body, maxErrorBody))
	var status struct{ Message string }
	if media, _, _ := mime.ParseMediaType(res.Header.Get("Content-Type")); json.Unmarshal(body, &status) != nil && media == "text/plain" {
		status.Message = string(body)
	}
	if token != "" {
		status.Message = strings.ReplaceAll(status.Message, token, "[token]")
	}
	return strings.ToValidUTF8(strings.Join(strings.Fields(status.Message), " "), "?")
}
