package kms

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var master = []byte("thirty-two bytes of a master key")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

func newTransit(t *testing.T, cfg Config, token string) *Transit {
	t.Helper()
	cfg.TokenFile = filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(cfg.TokenFile, []byte(token), 0o600))
	k, err := New(cfg)
	must(t, err)
	t.Cleanup(k.Close)
	return k
}

func roundTrip(t *testing.T, k *Transit) []byte {
	t.Helper()
	encrypted, err := k.Encrypt(t.Context(), master)
	must(t, err)
	if plain, err := k.Decrypt(t.Context(), encrypted); err != nil || !bytes.Equal(plain, master) {
		t.Fatalf("decrypted %q, %v", plain, err)
	}
	return encrypted
}

func TestTokenFile(t *testing.T) {
	for _, content := range []string{"", "\n", `"s.canary"`, "VAULT_TOKEN s.canary", "file:///canary", "\xff\x00canary"} {
		err := newTransit(t, Config{}, content).CheckFiles()
		if wantError(t, err, "does not contain a token"); strings.Contains(err.Error(), "canary") {
			t.Errorf("the error shows the file: %v", err)
		}
	}
	k := newTransit(t, Config{}, "s.token")
	must(t, os.Chmod(k.cfg.TokenFile, 0o644))
	wantError(t, k.CheckFiles(), "chmod 600")
}
