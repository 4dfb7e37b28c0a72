//go:build full

package kms

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testvault"
)

func TestTransit_RealVault(t *testing.T) {
	v := testvault.Start(t)
	write := func(path string, data map[string]any) {
		_, err := v.Client.Logical().Write(path, data)
		must(t, err)
	}
	must(t, v.Client.Sys().Mount("transit", &api.MountInput{Type: "transit"}))
	write("transit/keys/sc", nil)
	must(t, v.Client.Sys().PutPolicy("sc", `path "transit/encrypt/*" {capabilities = ["update"]}`+"\n"+`path "transit/decrypt/*" {capabilities = ["update"]}`))
	newToken := func() string {
		s, err := v.Client.Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"sc"}, Period: "1h"})
		must(t, err)
		return s.Auth.ClientToken
	}
	cfg := Config{Address: v.URL, Key: "sc"}

	t.Run("a rotated key still decrypts", func(t *testing.T) {
		k := newTransit(t, cfg, "\ufeff"+newToken()+"\r\n")
		old := roundTrip(t, k)
		write("transit/keys/sc/rotate", nil)
		_, err := k.Decrypt(t.Context(), old)
		must(t, err)
		write("transit/keys/sc/config", map[string]any{"min_decryption_version": 2})
		_, err = k.Decrypt(t.Context(), old)
		wantError(t, err, "still has the version")
	})
	// hashicorp/vault#13130 and #23666: a new token needs a restart, and a revoked one stops the server.
	t.Run("a revoked token is replaced in the file", func(t *testing.T) {
		token := newToken()
		k := newTransit(t, cfg, token)
		roundTrip(t, k)
		must(t, v.Client.Auth().Token().RevokeTree(token))
		_, err := k.Encrypt(t.Context(), master)
		if wantError(t, err, "status 403"); strings.Contains(err.Error(), token) {
			t.Error("the error shows the token")
		}
		must(t, os.WriteFile(k.cfg.TokenFile, []byte(newToken()), 0o600))
		roundTrip(t, k)
	})
	// hashicorp/vault#14833: the token expires because renewal has stopped.
	t.Run("renewal continues after a failure", func(t *testing.T) {
		k := newTransit(t, cfg, "unknown")
		wantError(t, k.Renew(t.Context()), "status 403")
		token := newToken()
		must(t, os.WriteFile(k.cfg.TokenFile, []byte(token), 0o600))
		must(t, k.Renew(t.Context()))
		s, err := v.Client.Auth().Token().Lookup(token)
		must(t, err)
		if wait := time.Until(k.renewAt); s.Data["last_renewal"] == nil || wait > 20*time.Minute || wait < 10*time.Minute {
			t.Errorf("the last renewal is %v, and the next in %v", s.Data["last_renewal"], wait)
		}
		must(t, newTransit(t, cfg, testvault.Token).Renew(t.Context())) // it is not renewable
	})
	// hashicorp/vault#7176: the variables of the vault command change the seal.
	t.Run("the environment does not redirect it", func(t *testing.T) {
		decoy := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("VAULT_ADDR was used") }))
		defer decoy.Close()
		t.Setenv("VAULT_ADDR", decoy.URL)
		t.Setenv("VAULT_TOKEN", "other")
		t.Setenv("VAULT_TRANSIT_SEAL_KEY_NAME", "other")
		roundTrip(t, newTransit(t, cfg, newToken()))
		t.Setenv("VAULT_AGENT_ADDR", decoy.URL)
		_, err := New(cfg)
		wantError(t, err, "VAULT_AGENT_ADDR")
	})
	t.Run("wrong names", func(t *testing.T) {
		_, err := newTransit(t, Config{Address: v.URL, Key: "typo"}, newToken()).Encrypt(t.Context(), master)
		wantError(t, err, "the key must exist")
		_, err = newTransit(t, Config{Address: v.URL, Mount: "typo", Key: "sc"}, testvault.Token).Encrypt(t.Context(), master)
		wantError(t, err, "secrets.kms.mount")
	})
	t.Run("TLS", func(t *testing.T) {
		target, err := url.Parse(v.URL)
		must(t, err)
		front := httptest.NewUnstartedServer(httputil.NewSingleHostReverseProxy(target))
		front.Config.ErrorLog = log.New(io.Discard, "", 0)
		front.TLS = &tls.Config{MaxVersion: tls.VersionTLS12} // as in older versions of Vault
		front.StartTLS()
		defer front.Close()
		secure := Config{Address: front.URL, Key: "sc"}
		_, err = newTransit(t, secure, newToken()).Encrypt(t.Context(), master)
		wantError(t, err, "secrets.kms.ca")
		secure.CA = filepath.Join(t.TempDir(), "ca.pem")
		must(t, os.WriteFile(secure.CA, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}), 0o600))
		roundTrip(t, newTransit(t, secure, newToken()))
	})
	t.Run("hung, sealed and down", func(t *testing.T) {
		connected, token := newTransit(t, cfg, newToken()), newToken()
		roundTrip(t, connected)
		fails := func(limit time.Duration, text string) {
			for _, k := range []*Transit{connected, newTransit(t, cfg, token)} {
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				_, err := k.Encrypt(ctx, master)
				cancel()
				wantError(t, err, text)
			}
		}
		must(t, v.Process.Pause())
		fails(50*time.Millisecond, "did not respond in time")
		must(t, v.Process.Resume())
		must(t, v.Client.Sys().Seal())
		fails(time.Minute, "Vault is sealed")
		must(t, v.Process.Kill())
		must(t, procs.WaitUntil(t.Context(), "vault", func(context.Context) bool { return v.Process.Exited() }))
		fails(time.Minute, "cannot reach the KMS")
	})
}
