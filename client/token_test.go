package client_test

import (
	"crypto/tls"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
)

// New does not connect, so none of these addresses is contacted.
func TestNew_TokenRequiresTLSOutsideLoopback(t *testing.T) {
	for server, loopback := range map[string]bool{
		"127.0.0.1:1": true, "127.8.9.10:1": true, "[::1]:1": true, "localhost:1": true,
		"192.0.2.1:1": false, "0.0.0.0:1": false, ":1": false, "localhost.example:1": false, "127.0.0.1.example:1": false,
	} {
		for _, secure := range []*tls.Config{nil, {}} {
			c, err := client.New(client.Config{Servers: []string{down, server}, TLS: secure, Token: client.StaticToken("secret")})
			if err == nil {
				_ = c.Close()
			}
			if want := loopback || secure != nil; (err == nil) != want {
				t.Errorf("%s, TLS %v: error %v", server, secure != nil, err)
			}
		}
	}
}

func TestInvoke_InvalidTokenIsNotSent(t *testing.T) {
	address, stop := startServer()
	defer stop()
	for _, token := range []string{"", "secret\n", "Bearer secret", "secreté", strings.Repeat("secret", 10_000)} {
		c, err := client.New(client.Config{Servers: []string{address}, Token: client.StaticToken(token)})
		if err != nil {
			t.Fatal(err)
		}
		_, err = pb.NewTenantServiceClient(c).ListTenants(t.Context(), &pb.ListTenantsRequest{})
		if !fault.Is(err, fault.Invalid) || strings.Contains(err.Error(), "secret") {
			t.Errorf("token %.20q: error %v", token, err)
		}
		_ = c.Close()
	}
}
