package ca

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testio"
)

var now = time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)

var (
	regionA = [16]byte{0xa, 15: 1}
	regionB = [16]byte{0xb, 15: 2}
)

// makeIdentity makes an identity in a folder of its own.
func makeIdentity(t *testing.T, name string, region [16]byte, at time.Time) (*Identity, Paths) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "identity")
	id, err := Init(dir, Options{Name: name, RegionID: region, Now: at})
	if err != nil {
		t.Fatal(err)
	}
	return id, In(dir)
}

func makeIssuer(t *testing.T, id *Identity, server string, clock func() time.Time) *Issuer {
	t.Helper()
	i, err := NewIssuer(IssuerConfig{Identity: id, Server: server, Now: clock})
	if err != nil {
		t.Fatal(err)
	}
	return i
}

func at(moment time.Time) func() time.Time { return func() time.Time { return moment } }

// wantFault demands an error of a kind with a text.
func wantFault(t *testing.T, err error, kind fault.Kind, text string) {
	t.Helper()
	if !fault.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("error = %v, want one of kind %v with %q", err, kind, text)
	}
}

func put(t *testing.T, path string, data []byte, mode os.FileMode) {
	t.Helper()
	if err := os.WriteFile(path, data, mode); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
}

func get(t *testing.T, path string) []byte {
	t.Helper()
	return testio.ReadFile(t, path)
}

func keyPEM(t *testing.T, key any) []byte {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

func newECDSA(t *testing.T, curve elliptic.Curve) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func newEd25519(t *testing.T) ed25519.PrivateKey {
	t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func newRSA(t *testing.T) *rsa.PrivateKey {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	return key
}
