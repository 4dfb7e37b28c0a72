package oidc

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testoidc"
)

func TestParseKeys(t *testing.T) {
	other, id := testoidc.New(issuerURL), testoidc.New(issuerURL)
	token, err := Parse(id.Sign(nil))
	if err != nil {
		t.Fatal(err)
	}
	p := newProviders(t, Config{Transport: documents{}})
	for _, text := range []string{
		id.JWKS(), id.PEM(), other.PEM() + id.PEM(), "\ufeff" + id.JWKS() + "\r\n",
		"\ufeff" + strings.ReplaceAll(id.PEM(), "\n", "\r\n"), strings.TrimSpace(other.PEM()) + id.PEM(),
	} {
		keys, err := ParseKeys("keys", text)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		if _, err := p.Verify(t.Context(), token, &Rules{Source: Source{Issuer: issuerURL}, Keys: keys}, time.Now()); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
	for _, tt := range []struct{ text, want string }{
		{"", "no public signing key"},
		{`{"keys": []}`, "no public signing key"},
		{`{"keys": [`, "not a valid JWKS"},
		{`{"keys": [{"kty": "oct", "k": "hunter2"}]}`, "private or symmetric"},
		{strings.Replace(id.JWKS(), `"kty"`, `"d": "hunter2", "kty"`, 1), "private or symmetric"},
		{id.PEM() + strings.ReplaceAll(id.PEM(), "PUBLIC", "PRIVATE"), "private or symmetric"},
		{"-----BEGIN PUBLIC KEY-----\nhunter2=\n-----END PUBLIC KEY-----\n", "PEM block 1"},
		{strings.Repeat(id.PEM(), maxKeys+1), "more than 32 keys"},
	} {
		if _, err := ParseKeys("keys", tt.text); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.60q: %v, want %q", tt.text, err, tt.want)
		}
	}
}

// A damaged key file either fails or has usable keys, and a damaged token never has other claims.
func TestProperty_DamagedInput(t *testing.T) {
	id, random := testoidc.New(issuerURL), rand.New(rand.NewPCG(1, 2))
	damage := func(text string) string {
		at := random.IntN(len(text))
		return text[:at] + string(rune(random.IntN(128))) + text[min(len(text), at+random.IntN(3)):]
	}
	p, signed := newProviders(t, Config{Transport: documents{}}), id.Sign(nil)
	original, _ := Parse(signed)
	rules := &Rules{Source: Source{Issuer: issuerURL}, Keys: Keys{id.PublicKey()}}
	for range 500 {
		for _, text := range []string{damage(id.JWKS()), damage(id.PEM())} {
			if keys, err := ParseKeys("keys", text); (err == nil) != (len(keys) > 0) {
				t.Fatalf("%q: %d keys and error %v", text, len(keys), err)
			}
		}
		if token, err := Parse(damage(signed)); err == nil {
			if claims, err := p.Verify(t.Context(), token, rules, time.Now()); err == nil && string(claims) != string(original.UnverifiedClaims()) {
				t.Fatalf("accepted the claims %s", claims)
			}
		}
	}
}
