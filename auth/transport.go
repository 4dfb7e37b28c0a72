package auth

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"time"

	"supercluster/internal/security/dialguard"
)

// IssuerTransport returns a transport for Config.Issuers. Tenants specify the addresses of issuers, so it rejects
// link-local addresses and metadata services. If roots is nil, it trusts the CAs of the system.
func IssuerTransport(roots *x509.CertPool) *http.Transport {
	dialer := dialguard.Guard{Who: "requests to issuers"}.Dialer()
	dialer.Timeout = 5 * time.Second
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext,
		TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, TLSHandshakeTimeout: 5 * time.Second,
		MaxConnsPerHost: 32, MaxIdleConns: 256, IdleConnTimeout: 30 * time.Second, MaxResponseHeaderBytes: 64 << 10,
	}
}
