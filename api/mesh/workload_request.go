package mesh

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
)

// The sizes of RSA keys that Envoy and gRPC accept in a handshake.
const minRSABits, maxRSABits = 2048, 4096

// requestedKey returns the public key of a certificate signing request, after checking that the sender has
// the private key. The subject and the extensions of the request are ignored.
func requestedKey(text string) (crypto.PublicKey, error) {
	const hint = "create one with `openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=workload -keyout key.pem`"
	if strings.Contains(text, "PRIVATE KEY-----") {
		return nil, fault.Field("csr", "contains a private key").WithHint("send only the request, and replace the key")
	}
	block, rest := pem.Decode([]byte(textfile.Decode(text)))
	switch {
	case block == nil || block.Type != "CERTIFICATE REQUEST" && block.Type != "NEW CERTIFICATE REQUEST":
		return nil, fault.Field("csr", "is not a certificate signing request in PEM format").WithHint(hint)
	case bytes.Contains(rest, []byte("-----BEGIN")):
		return nil, fault.Field("csr", "has more than one PEM block")
	}
	request, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, fault.Field("csr", "cannot be parsed as a certificate signing request").WithHint(hint)
	}
	if !supportedKey(request.PublicKey) {
		return nil, fault.Field("csr", "must have an ECDSA key on P-256 or P-384, or an RSA key of %d to %d bits", minRSABits, maxRSABits).WithHint(hint)
	}
	if err := request.CheckSignature(); err != nil {
		return nil, fault.Field("csr", "is not signed by its own key: %v", err)
	}
	return request.PublicKey, nil
}

func supportedKey(public crypto.PublicKey) bool {
	switch key := public.(type) {
	case *ecdsa.PublicKey:
		return key.Curve == elliptic.P256() || key.Curve == elliptic.P384()
	case *rsa.PublicKey:
		return key.N.BitLen() >= minRSABits && key.N.BitLen() <= maxRSABits
	}
	return false
}
