package oidc

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
	"supercluster/internal/certs/pemtext"
)

const (
	// maxKeys limits the keys with which one token is tried, and those that ParseKeys accepts.
	maxKeys = 32
	// maxRSABits limits the cost of verifying a signature.
	maxRSABits = 8192
)

// Keys is a static set of public keys.
type Keys []jose.JSONWebKey

// keySet is a JWKS document. Its keys are decoded one by one, so that a key of an unknown type does
// not invalidate the others.
type keySet struct {
	Keys []json.RawMessage `json:"keys"`
}

// usable returns the keys that can verify tokens.
func (s keySet) usable() (keys Keys) {
	for _, text := range s.Keys {
		var k jose.JSONWebKey
		if k.UnmarshalJSON(text) == nil && signs(&k) {
			keys = append(keys, k)
		}
	}
	return keys
}

// signs reports whether tokens may be verified with a key.
func signs(k *jose.JSONWebKey) bool {
	if key, ok := k.Key.(*rsa.PublicKey); ok && key.N.BitLen() > maxRSABits {
		return false
	}
	return k.IsPublic() && (k.Use == "" || k.Use == "sig")
}

// ParseKeys parses a JWKS document, or public keys and certificates in PEM format. It rejects text
// that contains a private or symmetric key. Its errors name field and never quote the text.
func ParseKeys(field, text string) (Keys, error) {
	parse := parsePEM
	if text = strings.TrimSpace(textfile.Decode(text)); strings.HasPrefix(text, "{") {
		parse = parseJWKS
	}
	keys, err := parse(field, text)
	if err == nil && len(keys) == 0 {
		return nil, fault.Field(field, "contains no public signing key").WithHint("specify a JWKS document, or RSA, ECDSA or Ed25519 public keys in PEM format")
	}
	return keys, err
}

func secretKeyError(field string) error {
	return fault.Field(field, "contains a private or symmetric key").WithHint("specify only public keys; `openssl pkey -in FILE -pubout` prints the public key")
}

func tooManyKeysError(field string) error {
	return fault.Field(field, "has more than %d keys", maxKeys)
}

func parseJWKS(field, text string) (Keys, error) {
	var set keySet
	if json.Unmarshal([]byte(text), &set) != nil {
		return nil, fault.Field(field, "is not a valid JWKS document")
	}
	if len(set.Keys) > maxKeys {
		return nil, tooManyKeysError(field)
	}
	for _, key := range set.Keys {
		var secret struct{ D, K string }
		if json.Unmarshal(key, &secret) == nil && secret.D+secret.K != "" {
			return nil, secretKeyError(field)
		}
	}
	return set.usable(), nil
}

func parsePEM(field, text string) (keys Keys, err error) {
	if strings.Contains(text, "PRIVATE KEY") {
		return nil, secretKeyError(field)
	}
	if text, err = pemtext.Repair(text); err != nil {
		return nil, fault.Field(field, "is neither a JWKS document nor valid PEM text")
	}
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		k := jose.JSONWebKey{Key: publicKey(block)}
		if !signs(&k) {
			return nil, fault.Field(field, "PEM block %d is not an RSA key of at most %d bits, or an ECDSA or Ed25519 key", len(keys)+1, maxRSABits)
		}
		if keys = append(keys, k); len(keys) > maxKeys {
			return nil, tooManyKeysError(field)
		}
	}
	return keys, nil
}

// publicKey returns the key in a PEM block, or nil.
func publicKey(block *pem.Block) any {
	if key, err := x509.ParsePKIXPublicKey(block.Bytes); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PublicKey(block.Bytes); err == nil {
		return key
	}
	if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
		return certificate.PublicKey
	}
	return nil
}
