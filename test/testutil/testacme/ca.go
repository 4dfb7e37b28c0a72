// Package testacme runs Pebble, the test CA of Let's Encrypt, in the test process. It validates challenges
// with a DNS server of its own, in which every host is 127.0.0.1.
//
// A CA is safe for concurrent use.
package testacme

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/acme"
	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/core"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"go.uber.org/goleak"

	"supercluster/test/testutil/must"
)

// The first path segments of Pebble's endpoints.
const (
	Directory   = "dir"
	NewOrder    = "order-plz"
	Challenge   = "chalZ"
	Finalize    = "finalize-order"
	Download    = "certZ"
	RenewalInfo = "draft-ietf-acme-ari-03"
)

// KeyName and Secret are the credentials for both external account binding and TSIG.
const (
	KeyName = "acme"
	Secret  = "++++////AAAABBBBCCCCDDDDEEEEFFFFGGGGHHHHIIA=" //nolint:gosec // for tests
)

// Leak ignores the goroutine that Pebble cannot stop.
func Leak() goleak.Option {
	return goleak.IgnoreTopFunction("github.com/letsencrypt/pebble/v2/va.VAImpl.processTasks")
}

// Interceptor handles a request in place of Pebble, which is next.
type Interceptor func(w http.ResponseWriter, r *http.Request, next http.Handler)

// CA is a running Pebble.
type CA struct {
	// URL and PEM are the values for acme.directory and acme.ca.
	URL, PEM string
	// Root verifies the issued certificates, and Roots contains it.
	Root  *x509.Certificate
	Roots *x509.CertPool
	DNS   *DNS
	Store *db.MemoryStore

	pebble       http.Handler
	mu           sync.Mutex
	requests     map[string]int
	interceptors map[string]Interceptor
	// downloaded are the certificates that clients have received.
	downloaded []*core.Certificate
}

// Start runs a CA until the test ends. It sends HTTP-01 requests to a port of 127.0.0.1.
func Start(t testing.TB, httpPort int, requireExternalAccount bool) *CA {
	for name, value := range map[string]string{"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_VA_ALWAYS_VALID": "0", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"} {
		must.NoError(t, os.Setenv(name, value)) // t.Setenv would exclude parallel tests
	}
	c := &CA{Roots: x509.NewCertPool(), DNS: startDNS(t), Store: db.NewMemoryStore(), requests: map[string]int{}, interceptors: map[string]Interceptor{}}
	must.NoError(t, c.Store.AddExternalAccountKeyByID(KeyName, strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(Secret)))
	quiet := log.New(io.Discard, "", 0)
	issuer := ca.New(quiet, c.Store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: 90 * 24 * 3600}})
	front := wfe.New(quiet, c.Store, va.New(quiet, httpPort, httpPort, true, c.DNS.Address, c.Store), issuer, []string{"ca.example"}, true, requireExternalAccount, 0, 0)
	c.pebble = front.Handler()
	c.Root = issuer.GetRootCert(0).Cert
	c.Roots.AddCert(c.Root)
	s := httptest.NewUnstartedServer(c)
	s.Config.ErrorLog = quiet
	s.StartTLS()
	t.Cleanup(s.Close)
	c.URL, c.PEM = s.URL+wfe.DirectoryPath, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	return c
}

// ServeHTTP serves the API, for a test that needs it at another address than URL.
func (c *CA) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	endpoint, id, _ := strings.Cut(r.URL.Path[1:], "/")
	c.mu.Lock()
	c.requests[endpoint]++
	if issued := c.Store.GetCertificateByID(id); endpoint == Download && issued != nil {
		c.downloaded = append(c.downloaded, issued)
	} else if endpoint == NewOrder {
		c.forgetValidations()
	}
	intercept := c.interceptors[endpoint]
	c.mu.Unlock()
	if intercept != nil {
		intercept(w, r, c.pebble)
	} else {
		c.pebble.ServeHTTP(w, r)
	}
}

// forgetValidations makes a renewal validate its hosts again. Even with PEBBLE_AUTHZREUSE=0, Pebble reuses one
// authorization in a hundred.
func (c *CA) forgetValidations() {
	for _, issued := range c.downloaded {
		for _, host := range issued.Cert.DNSNames {
			if a := c.Store.FindValidAuthorization(issued.AccountID, acme.Identifier{Type: acme.IdentifierDNS, Value: host}); a != nil {
				a.Lock()
				a.Identifier.Value += ".invalid"
				a.Unlock()
			}
		}
	}
	c.downloaded = nil
}

// Requests counts the requests to an endpoint.
func (c *CA) Requests(endpoint string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.requests[endpoint]
}

// Intercept replaces the handler of an endpoint, or restores it for nil.
func (c *CA) Intercept(endpoint string, with Interceptor) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.interceptors[endpoint] = with
}

// Hang is an Interceptor that never responds.
func Hang(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
	_, _ = io.Copy(io.Discard, r.Body) // the server notices a closed connection only after the body
	<-r.Context().Done()
}

// SuggestRenewal sets a renewal window of one minute for all certificates, and asks clients to check again soon.
func (c *CA) SuggestRenewal(at time.Time) {
	c.Intercept(RenewalInfo, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After", "1")
		_, _ = fmt.Fprintf(w, `{"suggestedWindow": {"start": %q, "end": %q}}`, at.Format(time.RFC3339), at.Add(time.Minute).Format(time.RFC3339))
	})
}
