package policy

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// Limits of Envoy's JSON parser and of its cryptography library.
const (
	maxJWKSDepth                   = 32
	minModulusBits, maxModulusBits = 512, 16384
)

// jwk is one key of a JWKS document.
type jwk map[string]any

// checkJWKS rejects a document that Envoy cannot load, and one with a private or damaged key.
// Envoy skips the keys that it does not support, as long as one key remains.
func checkJWKS(field, text string) error {
	keys, err := parseJWKS(text)
	if err != nil {
		return fault.Field(field, "is not valid JSON: %v", err)
	}
	for i, k := range keys {
		if k["d"] != nil || k.text("kty") == "oct" {
			return fault.Field(field, "contains a private key").WithHint("remove the key and rotate it, because anyone who can read this policy can see it")
		}
		if !k.complete() {
			return fault.Field(field, "keys[%d] is not a valid RSA, EC or OKP public key", i).WithHint("copy the document from the issuer again")
		}
	}
	if len(keys) == 0 {
		return fault.Field(field, "contains no public key").WithHint(`for example, {"keys": [{"kty": "RSA", "kid": "1", "n": "...", "e": "AQAB"}]}`)
	}
	if skipped := SkippedKeys(text); len(skipped) == len(keys) {
		return fault.Field(field, "contains no key that Envoy can load: %s", skipped[0]).
			WithHint("use an RSA, P-256, P-384, P-521 or Ed25519 signing key, exactly as the issuer publishes it")
	}
	return nil
}

// SkippedKeys describes each key of a JWKS document that Envoy cannot load.
func SkippedKeys(text string) (all []string) {
	keys, _ := parseJWKS(text) // an invalid document has no keys
	for i, k := range keys {
		if problem := k.problem(); problem != "" {
			all = append(all, fmt.Sprintf("keys[%d] %s", i, problem))
		}
	}
	return all
}

// parseJWKS reads a document as a protobuf Struct, as Envoy does. Unlike encoding/json, that tells
// `Keys` from `keys`, and rejects repeated names and unpaired surrogates.
func parseJWKS(text string) (keys []jwk, err error) {
	if err := json.Unmarshal([]byte(text), new(map[string]any)); err != nil {
		return nil, err
	}
	set := &structpb.Struct{}
	if err := (protojson.UnmarshalOptions{RecursionLimit: maxJWKSDepth}).Unmarshal([]byte(text), set); err != nil {
		return nil, err
	}
	for _, k := range set.GetFields()["keys"].GetListValue().GetValues() {
		keys = append(keys, k.GetStructValue().AsMap())
	}
	return keys, nil
}

func (k jwk) text(name string) string {
	value, _ := k[name].(string)
	return value
}

// bytes decodes a base64url member that has either full padding or none. It returns nil for any
// other value.
func (k jwk) bytes(name string) []byte {
	encoding := base64.RawURLEncoding
	if strings.Contains(k.text(name), "=") {
		encoding = base64.URLEncoding
	}
	value, err := encoding.DecodeString(k.text(name))
	if err != nil {
		return nil
	}
	return value
}

// complete reports whether a key has the members that its type requires.
func (k jwk) complete() bool {
	has := func(name string) bool { return len(k.bytes(name)) > 0 }
	switch k.text("kty") {
	case "RSA":
		return has("n") && has("e")
	case "EC":
		return has("x") && has("y") && k["crv"] != nil
	case "OKP":
		return has("x") && k["crv"] != nil
	}
	return false
}

// problem returns the reason why Envoy cannot load a key, or "" if it can.
func (k jwk) problem() string {
	switch alg := k.text("alg"); {
	case k.text("kty") == "RSA":
		return k.rsaProblem()
	case k.text("kty") == "EC":
		return k.ecProblem()
	case k.text("crv") != "Ed25519":
		return "uses the unsupported curve " + valid.Quote(k.text("crv"))
	case alg != "" && alg != "EdDSA":
		return fmt.Sprintf("has alg %s instead of EdDSA", valid.Quote(alg))
	case len(k.bytes("x")) != ed25519.PublicKeySize:
		return fmt.Sprintf("has an x of %d bytes instead of %d", len(k.bytes("x")), ed25519.PublicKeySize)
	}
	return ""
}

func (k jwk) rsaProblem() string {
	n, e := new(big.Int).SetBytes(k.bytes("n")), new(big.Int).SetBytes(k.bytes("e"))
	switch alg := k.text("alg"); {
	case alg != "" && !strings.HasPrefix(alg, "RS") && !strings.HasPrefix(alg, "PS"):
		return fmt.Sprintf("has alg %s, which is not an RSA signature algorithm", valid.Quote(alg))
	case !e.IsInt64() || e.Int64() != 3 && e.Int64() != 65537:
		return "has an exponent other than 3 or 65537"
	case n.BitLen() < minModulusBits || n.BitLen() > maxModulusBits:
		return fmt.Sprintf("has a modulus of %d bits, outside the range %d to %d", n.BitLen(), minModulusBits, maxModulusBits)
	case n.Bit(0) == 0:
		return "has an even modulus"
	}
	return ""
}

func (k jwk) ecProblem() string {
	c, known := map[string]struct {
		curve ecdh.Curve
		alg   string
		size  int
	}{"P-256": {ecdh.P256(), "ES256", 32}, "P-384": {ecdh.P384(), "ES384", 48}, "P-521": {ecdh.P521(), "ES512", 66}}[k.text("crv")]
	if !known {
		return "uses the unsupported curve " + valid.Quote(k.text("crv"))
	}
	if alg := k.text("alg"); alg != "" && alg != c.alg {
		return fmt.Sprintf("has alg %s instead of %s", valid.Quote(alg), c.alg)
	}
	point := []byte{4} // uncompressed
	for _, name := range []string{"x", "y"} {
		if v := new(big.Int).SetBytes(k.bytes(name)); v.BitLen() <= 8*c.size {
			point = append(point, v.FillBytes(make([]byte, c.size))...)
		}
	}
	if _, err := c.curve.NewPublicKey(point); err != nil {
		return "is not a point on its curve"
	}
	return ""
}
