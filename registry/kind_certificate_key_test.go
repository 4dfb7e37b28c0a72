package registry

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/test/testutil/testca"
)

func selfSigned[K crypto.Signer](key K, err error) string {
	if err != nil {
		panic(err)
	}
	template := &x509.Certificate{DNSNames: []string{"shop.example"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestCertificate_ThatEnvoyCannotServe(t *testing.T) {
	leaf, key := texts(t)
	other, _ := texts(t)
	stapled, _ := texts(t, testca.Option(func(c *x509.Certificate) {
		c.ExtraExtensions = []pkix.Extension{{Id: asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 24}, Value: []byte{0x30, 3, 2, 1, 5}}}
	}))
	for want, m := range map[string]*pb.TLSCertificate{
		"RSA key of 1024 bits":         {Chain: selfSigned(rsa.GenerateKey(rand.Reader, 1024))},
		"ECDSA key on P-224":           {Chain: selfSigned(ecdsa.GenerateKey(elliptic.P224(), rand.Reader))},
		"Must-Staple":                  {Chain: stapled},
		"key belongs to certificate 2": {Chain: other + leaf, Key: key},
		"contains no private key":      {Chain: leaf, Key: "/etc/tls/shop.key"},
		"block 2 is not valid base64":  {Chain: leaf + strings.Replace(other, "\nMII", "\nMI", 1) + other, Key: key},
	} {
		if err := normalCertificate(m); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for _, chain := range []string{selfSigned(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), nil), selfSigned(ecdsa.GenerateKey(elliptic.P521(), rand.Reader))} {
		if err := normalCertificate(&pb.TLSCertificate{Chain: chain}); err != nil {
			t.Errorf("a key that Envoy serves is rejected: %v", err)
		}
	}
}

// `openssl ecparam -genkey` writes the curve before the key, and HAProxy keeps the certificate there.
func TestCertificate_KeyAfterOtherBlocks(t *testing.T) {
	leaf, key := texts(t)
	for _, before := range []string{"-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n", leaf} {
		if err := normalCertificate(&pb.TLSCertificate{Chain: leaf, Key: before + key}); err != nil {
			t.Error(err)
		}
	}
}

func TestPEM_AsEditorsSaveIt(t *testing.T) {
	leaf, key := texts(t)
	issuer, _ := texts(t)
	for name, save := range map[string]func(string) string{
		"byte order mark":  func(s string) string { return "\ufeff" + s },
		"no final newline": strings.TrimSpace,
		"CR line ends":     func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"folded by YAML":   func(s string) string { return strings.ReplaceAll(s, "\n", " ") },
	} {
		m := &pb.TLSCertificate{Chain: save(leaf) + save(issuer), Key: save(key)}
		if err := normalCertificate(m); err != nil || m.GetChain() != leaf+issuer || strings.TrimSpace(m.GetKey()) != strings.TrimSpace(key) {
			t.Errorf("%s: %v, chain %q", name, err, m.GetChain())
		}
		backend := &pb.BackendTLS{Ca: save(leaf) + save(issuer)}
		if err := policy.NormalizeTLS("tls", backend); err != nil || backend.GetCa() != leaf+issuer {
			t.Errorf("%s: %v, ca %q", name, err, backend.GetCa())
		}
	}
}
