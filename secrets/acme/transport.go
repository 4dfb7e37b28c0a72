package acme

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/dialguard"
	"supercluster/internal/security/signedhook"
)

const (
	userAgent      = "supercluster"
	problemType    = "application/problem+json"
	requestTimeout = 30 * time.Second
	maxResponse    = 64 << 10
	maxURL         = 2048
	maxDirectory   = 4096
	maxDirectories = 1000
	// maxRequests limits an attempt, whatever the CA responds.
	maxRequests   = 2000
	maxRetryAfter = 7 * 24 * time.Hour
)

// dialer returns the dialer for all connections of an attempt.
func (a *attempt) dialer() *net.Dialer {
	guard := dialguard.Guard{Who: "ACME", AllowLinkLocal: a.cfg.AllowLinkLocal, DenyLoopback: a.Secrets.GetTenantBound()}
	d := guard.Dialer()
	check := d.Control
	d.Timeout, d.Control = requestTimeout, func(network, address string, c syscall.RawConn) error {
		if to, err := netip.ParseAddrPort(address); err == nil && a.cfg.IsServer != nil && a.cfg.IsServer(to) {
			return guard.ServerError(to)
		}
		return check(network, address, c)
	}
	return d
}

// httpTransport trusts the given CA certificates, or the system's if there are none.
func (a *attempt) httpTransport(ca string) *http.Transport {
	return &http.Transport{
		DialContext: a.dialer().DialContext, TLSClientConfig: dialguard.TLSConfig(ca), TLSHandshakeTimeout: requestTimeout, MaxResponseHeaderBytes: maxResponse,
	}
}

// connect reads the CA's directory and creates the client.
//
// The library would fetch the directory under a process-wide lock and cache it by URL, so one tenant's CA could
// stall the others. It therefore gets a copy from memory, under a name that depends on the content.
func (a *attempt) connect(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.settings().GetDirectory(), nil)
	if err != nil {
		return err
	}
	req.Header.Set("User-Agent", userAgent)
	resp, err := a.transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		problem := acme.Problem{Status: resp.StatusCode}
		_ = json.NewDecoder(resp.Body).Decode(&problem) // the status is enough
		return problem
	}
	var d acme.Directory
	err = json.NewDecoder(resp.Body).Decode(&d)
	d.Meta = nil
	a.transport.directory, _ = json.Marshal(d) // strings always encode
	if err != nil || d.NewNonce == "" || d.NewOrder == "" || len(a.transport.directory) > maxDirectory {
		return fault.New(fault.Unavailable, "the response from acme.directory is not an ACME directory")
	}
	name := fmt.Sprintf("memory://%x", sha256.Sum256(a.transport.directory))
	if !a.cfg.directories.admit(a.key.Tenant, name) {
		return fault.New(fault.Unavailable, "the tenant has used %d different ACME directories since this server started, which is the limit", maxDirectories)
	}
	a.hasARI, a.client = d.RenewalInfo != "", &acme.Client{
		Directory:  name,
		HTTPClient: &http.Client{Transport: a.transport}, UserAgent: userAgent, PollInterval: time.Second,
	}
	return nil
}

// directories limits what each tenant adds to the library's cache, which never evicts an entry.
type directories struct {
	mu       sync.Mutex
	byTenant map[uint32][]string
}

func (d *directories) admit(tenant uint32, name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	known := d.byTenant[tenant]
	if len(known) < maxDirectories && !slices.Contains(known, name) {
		d.byTenant[tenant] = append(known, name)
	}
	return slices.Contains(d.byTenant[tenant], name)
}

// transport bounds the exchange with a CA. Users choose its address and can read the errors, so
// the content of other HTTP servers never reaches an error. It serves one request at a time.
type transport struct {
	base      *http.Transport
	directory []byte
	requests  int
	// retryAfter is the Retry-After header of the last response.
	retryAfter time.Duration
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	switch t.requests++; {
	case req.URL.Scheme == "memory":
		return withBody(&http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}}, t.directory), nil
	case req.URL.Scheme != "https":
		return nil, reject("the CA refers to a URL without https")
	case t.requests > maxRequests:
		return nil, reject("the order needs more than %d requests", maxRequests)
	}
	ctx, cancel := context.WithTimeout(req.Context(), requestTimeout)
	defer cancel()
	resp, err := t.base.RoundTrip(req.WithContext(ctx))
	if err != nil {
		return nil, unreachable(ctx, "the CA", err)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse+1))
	_ = resp.Body.Close()
	t.retryAfter = parseRetryAfter(resp.Header.Get("Retry-After"))
	resp.Header.Del("Link") // the library follows links to further chains without a limit
	switch {
	case err != nil:
		return nil, unreachable(ctx, "the CA", err)
	case resp.StatusCode/100 == 3:
		return nil, fault.New(fault.Unavailable, "the CA responded with a redirect, which is not followed").WithHint("set acme.directory to the final URL")
	case resp.StatusCode >= http.StatusBadRequest && !isProblem(body):
		body, _ = json.Marshal(acme.Problem{Detail: fmt.Sprintf("HTTP %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))}) // strings always encode
		resp.Header.Set("Content-Type", problemType)
	case len(body) > maxResponse || len(resp.Header.Get("Location")) > maxURL:
		return nil, reject("a response of the CA is too large")
	}
	return withBody(resp, body), nil
}

func isProblem(body []byte) bool {
	var p acme.Problem
	return json.Unmarshal(body, &p) == nil && strings.HasPrefix(p.Type, acme.ProblemTypeNamespace)
}

func withBody(resp *http.Response, body []byte) *http.Response {
	resp.Body, resp.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return resp
}

// unreachable describes a request without a valid response, and repeats nothing that the peer sent.
func unreachable(ctx context.Context, peer string, err error) error {
	cause, known := signedhook.LocalCause(err)
	if e, ok := errors.AsType[net.Error](err); ctx.Err() != nil || ok && e.Timeout() {
		cause = "the request timed out"
	} else if !known {
		cause = "it did not send a valid response"
	}
	return fault.New(fault.Unavailable, "cannot reach %s: %s", peer, cause)
}

func parseRetryAfter(header string) (d time.Duration) {
	if seconds, err := strconv.ParseInt(header, 10, 32); err == nil {
		d = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(header); err == nil {
		d = time.Until(at)
	}
	return min(max(d, 0), maxRetryAfter)
}
