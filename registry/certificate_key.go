package registry

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"strings"

	"supercluster/internal/fault"
)

// minRSABits is the smallest RSA key that Envoy loads.
const minRSABits = 2048

// servable rejects a server certificate that Envoy does not load.
func servable(c *x509.Certificate) error {
	const field = "certificate.chain"
	const keys = "issue a certificate with an RSA key of at least 2048 bits, or an ECDSA key on P-256, P-384 or P-521"
	switch key := c.PublicKey.(type) {
	case *rsa.PublicKey:
		if key.N.BitLen() < minRSABits {
			return fault.Field(field, "has an RSA key of %d bits, which Envoy cannot load", key.N.BitLen()).WithHint(keys)
		}
	case *ecdsa.PublicKey:
		if curve := key.Params(); curve.BitSize < 256 {
			return fault.Field(field, "has an ECDSA key on %s, which Envoy cannot load", curve.Name).WithHint(keys)
		}
	case ed25519.PublicKey:
	default:
		return fault.Field(field, "has a key type that Envoy cannot load").WithHint(keys)
	}
	if c.Subject.CommonName == "" && len(c.DNSNames)+len(c.IPAddresses)+len(c.URIs)+len(c.EmailAddresses) == 0 {
		return fault.Field(field, "has neither a common name nor a subject alternative name, so Envoy cannot load it").
			WithHint("issue a certificate for the hosts that it serves")
	}
	for _, extension := range c.Extensions {
		if extension.Id.Equal(asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 24}) { // TLS Feature, RFC 7633
			return fault.Field(field, "requires OCSP stapling (Must-Staple), and Envoy cannot load it without an OCSP response").
				WithHint("issue a certificate without the Must-Staple extension")
		}
	}
	return nil
}

// fitsKey rejects a key that is not that of the first certificate. No error shows any part of it.
func fitsKey(chain, key string) error {
	const field = "certificate.key"
	found := false
	for block, rest := pem.Decode([]byte(key)); block != nil; block, rest = pem.Decode(rest) {
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
			return fault.Field(field, "is encrypted with a passphrase, so proxies cannot use it").
				WithHint("remove the passphrase with `openssl pkey -in KEY -out PLAIN`; the region encrypts keys before storing them")
		case block.Type == "OPENSSH PRIVATE KEY":
			return fault.Field(field, "is an SSH key").WithHint("provide the private key that the certificate was issued for")
		}
		found = found || strings.HasSuffix(block.Type, "PRIVATE KEY")
	}
	if !found {
		return fault.Field(field, "contains no private key in PEM format").WithHint("provide the contents of the key file, including its BEGIN and END lines")
	}
	n := 1
	for block, rest := pem.Decode([]byte(chain)); block != nil; block, rest = pem.Decode(rest) {
		switch _, err := tls.X509KeyPair(pem.EncodeToMemory(block), []byte(key)); {
		case err == nil && n == 1:
			return nil
		case err == nil:
			return fault.Field("certificate.chain", "is in the wrong order: the key belongs to certificate %d", n).
				WithHint("put the server's certificate first, followed by its issuers")
		case n == maxKeyTrials:
			rest = nil
		}
		n++
	}
	return fault.Field(field, "does not match the first certificate in `chain`, or is not a valid PEM private key").
		WithHint("for a matching pair, `openssl pkey -in KEY -pubout` and `openssl x509 -in CHAIN -noout -pubkey` print the same public key")
}

// maxKeyTrials limits the certificates of a chain that a key is compared with, since each
// comparison parses the key again.
const maxKeyTrials = 5
