//go:build integration

package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testvault"
)

func TestVault_TLS(t *testing.T) {
	region := newFakeRegion(t)
	n := newTLSNode(t, region, &fakeViews{r: region})
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var sealed atomic.Bool
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- n.server.RunVault(ctx, l, func(context.Context) bool { return sealed.Load() }) }()
	defer func() {
		if cancel(); <-ended != nil {
			t.Error("RunVault failed")
		}
	}()
	t.Run("vault command", func(t *testing.T) {
		ca := filepath.Join(t.TempDir(), "ca")
		testca.Write(ca, n.ca.Certificate)
		cmd := exec.CommandContext(ctx, testvault.Program(t), "token", "lookup")
		cmd.Env = []string{"HOME=" + t.TempDir(), "VAULT_ADDR=https://" + l.Addr().String(), "VAULT_CACERT=" + ca + ".pem", "VAULT_TOKEN=" + n.token}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	})
	// The operator's certificate must not count as a credential.
	dialer := &tls.Dialer{Config: &tls.Config{RootCAs: n.ca.Pool(), Certificates: []tls.Certificate{n.ca.Issue(testca.Names("op"))}, MinVersion: tls.VersionTLS13}}
	for _, tt := range []struct {
		request, token string
		// announced is the length of a body that is never sent.
		announced, status int
		want              string
		sealed, keepAlive bool
	}{
		{request: "GET /v1/auth/token/lookup-self", token: n.token, status: 200, want: `"ttl":315360000`, keepAlive: true},
		{request: "GET /v1/auth/token/lookup-self", status: 403, want: "missing client token"},
		{request: "GET /v1/auth/token/lookup-self", token: DevVaultToken, status: 403, want: "permission denied"},
		{request: "PUT /v1/secret/data/a", announced: 1000, status: 403, want: "permission denied"},
		{request: "PUT /v1/secret/data/a", token: "wrong", announced: 1 << 20, status: 403, want: "permission denied"},
		{request: "PUT /v1/secret/data/a", token: n.token, announced: 9 << 20, status: 413, want: "8 MiB"},
		{request: "GET /v1/sys/mounts?token=" + n.token, status: 400, want: "must not be sent in a URL"},
		{request: "GET /v1/sys/health", status: 200, want: `"sealed":false`},
		{request: "GET /v1/sys/health", sealed: true, status: 503, want: `"sealed":true`},
		{request: "GET /v1/sys/health?sealedcode=299", sealed: true, status: 299, want: `"sealed":true`},
		{request: "GET /v1/sys/seal-status", sealed: true, status: 200, want: `"sealed":true`},
	} {
		sealed.Store(tt.sealed)
		conn, err := dialer.DialContext(ctx, "tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: localhost\r\nX-Vault-Token: %s\r\nContent-Length: %d\r\n\r\n", tt.request, tt.token, tt.announced)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != tt.status || !strings.Contains(string(text), tt.want) || resp.Close == tt.keepAlive {
			t.Errorf("%+v: got %d %s, closed %v: %v", tt, resp.StatusCode, text, resp.Close, err)
		}
		_, _ = resp.Body.Close(), conn.Close()
	}
}
