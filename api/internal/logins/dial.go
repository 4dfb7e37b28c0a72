package logins

import (
	"crypto/x509"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync"
	"syscall"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/dialguard"
)

const (
	// requestTimeout bounds a request to an issuer or a cluster.
	requestTimeout = 4 * time.Second
	maxClients     = 256
	maxURL         = 2048
)

func checkURL(field, text string, allowHTTP bool) error {
	u, err := url.Parse(text)
	switch {
	case err != nil || len(text) > maxURL || u.Hostname() == "" || u.User != nil || u.Scheme != "https" && u.Scheme != "http":
		return fault.Field(field, "must be an https URL without credentials")
	case u.Scheme == "http" && !allowHTTP:
		return fault.Field(field, "must be an https URL").WithHint("only a region-wide administrator can configure a key set or a cluster with http")
	}
	return nil
}

func checkCA(field, text string) error {
	if text != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(text)) {
		return fault.Field(field, "contains no certificate in PEM format")
	}
	return nil
}

type clientKey struct {
	ca          string
	tenantBound bool
}

// clients keeps the connections to clusters open between logins.
type clients struct {
	mu  sync.Mutex
	all map[clientKey]*http.Client
}

func (c *clients) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clear()
}

func (c *clients) clear() {
	for _, client := range c.all {
		client.CloseIdleConnections()
	}
	c.all = map[clientKey]*http.Client{}
}

// client returns a client that trusts the CAs in a PEM text, or those of the system. It uses no proxy and
// follows no redirect.
func (s *Service) client(ca string, tenantBound bool) *http.Client {
	s.clients.mu.Lock()
	defer s.clients.mu.Unlock()
	key := clientKey{ca, tenantBound}
	if client := s.clients.all[key]; client != nil {
		return client
	}
	if s.clients.all == nil || len(s.clients.all) >= maxClients {
		s.clients.clear()
	}
	dialer := &net.Dialer{Timeout: requestTimeout, Control: func(_, address string, _ syscall.RawConn) error { return s.permit(address, tenantBound) }}
	s.clients.all[key] = &http.Client{
		Timeout: requestTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext: dialer.DialContext, TLSClientConfig: dialguard.TLSConfig(ca), TLSHandshakeTimeout: requestTimeout,
			MaxConnsPerHost: 64, MaxIdleConnsPerHost: 16, IdleConnTimeout: 30 * time.Second, MaxResponseHeaderBytes: 64 << 10,
		},
	}
	return s.clients.all[key]
}

// permit applies the address filter of HTTP health checks to the address that a socket is about to connect to.
func (s *Service) permit(address string, tenantBound bool) error {
	guard := dialguard.Guard{Who: "login methods", AllowLinkLocal: s.cfg.AllowLinkLocal, DenyLoopback: tenantBound}
	_, err := guard.Permit(address, func(to netip.AddrPort) bool { return s.cfg.IsServer != nil && s.cfg.IsServer(to) })
	return err
}
