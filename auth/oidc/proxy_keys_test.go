package oidc

import (
	"bytes"
	"crypto/ecdh"
	"encoding/base64"
	"fmt"
	"testing"
)

// lenientKeys has a key with padding, coordinates of the wrong size and a damaged certificate, and two unusable keys.
func lenientKeys(t testing.TB) []byte {
	key, err := ecdh.P521().NewPrivateKey(append(make([]byte, 65), 1)) // its x starts with a zero
	if err != nil {
		t.Fatal(err)
	}
	point, encode := key.PublicKey().Bytes()[1:], base64.URLEncoding.EncodeToString
	return fmt.Appendf(nil, `{"keys": [{"kty": "EC", "crv": "P-521", "x": %q, "y": %q, "x5c": ["?"]}, {"kty": "oct", "k": "YQ"}, 1]}`,
		encode(bytes.TrimLeft(point[:66], "\x00")), encode(append([]byte{0}, point[66:]...)))
}

func TestParseProxyKeys(t *testing.T) {
	if keys, skipped, err := ParseProxyKeys(lenientKeys(t)); len(keys) != 1 || skipped != 2 || err != nil {
		t.Errorf("%d keys, %d skipped, %v", len(keys), skipped, err)
	}
}

func FuzzParseProxyKeys(f *testing.F) {
	f.Add(lenientKeys(f))
	f.Add([]byte(`{"keys": []}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if keys, _, _ := ParseProxyKeys(text); keys == nil { // nil would enable discovery
			t.Errorf("got %v", keys)
		}
	})
}
