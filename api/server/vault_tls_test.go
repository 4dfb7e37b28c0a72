//go:build integration

package server

import (
	"crypto/tls"
	"net"
	"testing"

	"supercluster/test/testutil/testca"
)

func TestVault_TLSVersions(t *testing.T) {
	ca := testca.New()
	var current tls.Certificate
	reloading := &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{
			MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{current}, SessionTicketsDisabled: true,
			ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: ca.Pool(),
		}, nil
	}}
	vault, native := adjustedTLS(reloading, vaultTLS), adjustedTLS(reloading, onlyHTTP1)
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for name, tt := range map[string]struct {
		server   *tls.Config
		version  uint16
		suites   []uint16
		issuer   *testca.Authority
		accepted bool
	}{
		"1.3":                {server: vault, version: tls.VersionTLS13, accepted: true},
		"1.2":                {server: vault, version: tls.VersionTLS12, accepted: true},
		"client certificate": {server: vault, version: tls.VersionTLS12, issuer: ca, accepted: true},
		"another CA":         {server: vault, version: tls.VersionTLS12, issuer: testca.New()},
		"CBC":                {server: vault, version: tls.VersionTLS12, suites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA}},
		"1.1":                {server: vault, version: tls.VersionTLS11},
		"native API":         {server: native, version: tls.VersionTLS12},
	} {
		current = ca.Issue(testca.Names("127.0.0.1"))
		client := &tls.Config{RootCAs: ca.Pool(), MinVersion: tt.version, MaxVersion: tt.version, CipherSuites: tt.suites, NextProtos: []string{"h2", "http/1.1"}}
		if tt.issuer != nil {
			client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return new(tt.issuer.Issue()), nil }
		}
		served := make(chan struct{})
		go func() {
			defer close(served)
			if conn, err := l.Accept(); err == nil {
				_, _ = tls.Server(conn, tt.server).HandshakeContext(t.Context()), conn.Close() // the client sees the result
			}
		}()
		conn, err := (&tls.Dialer{Config: client}).DialContext(t.Context(), "tcp", l.Addr().String())
		if <-served; (err == nil) != tt.accepted {
			t.Errorf("%s: got %v, want accepted %v", name, err, tt.accepted)
		}
		if secure, ok := conn.(*tls.Conn); ok {
			if state := secure.ConnectionState(); state.NegotiatedProtocol != "http/1.1" || !state.PeerCertificates[0].Equal(current.Leaf) {
				t.Errorf("%s: got the protocol %q, or an earlier certificate", name, state.NegotiatedProtocol)
			}
			_ = conn.Close()
		}
	}
}
