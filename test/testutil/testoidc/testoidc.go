// Package testoidc signs JWTs for tests, and serves their keys as an OpenID Connect issuer does.
//
// Its functions panic on errors. An Issuer is safe for concurrent use.
package testoidc

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"supercluster/test/testutil/must"
)

// Audience is the default aud claim.
const Audience = "supercluster"

// Claims are the claims of a JWT.
type Claims map[string]any

// Issuer has one signing key.
type Issuer struct {
	URL string
	key jose.JSONWebKey
}

// New returns an issuer with a new key.
func New(url string) *Issuer {
	_, private, err := ed25519.GenerateKey(nil)
	return &Issuer{URL: url, key: jose.JSONWebKey{Key: must.Value(private, err), KeyID: rand.Text()}}
}

// Sign returns a JWT for the subject "ann" and Audience that is valid for a week. The given claims
// replace these defaults, and a nil value removes a claim.
func (i *Issuer) Sign(claims Claims) string {
	all := Claims{"iss": i.URL, "sub": "ann", "aud": Audience, "exp": time.Now().Add(7 * 24 * time.Hour).Unix()}
	maps.Copy(all, claims)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	return i.SignPayload(must.Value(json.Marshal(all)), nil)
}

// SignPayload signs any payload, with additional header parameters.
func (i *Issuer) SignPayload(payload []byte, header map[jose.HeaderKey]any) string {
	signer := must.Value(jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: i.key}, &jose.SignerOptions{ExtraHeaders: header}))
	return must.Value(must.Value(signer.Sign(payload)).CompactSerialize())
}

// PublicKey returns the public key as a JWK.
func (i *Issuer) PublicKey() jose.JSONWebKey { return i.key.Public() }

// JWKS returns the public key as a JWKS document.
func (i *Issuer) JWKS() string {
	return string(must.Value(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{i.PublicKey()}})))
}

// PEM returns the public key in PEM format.
func (i *Issuer) PEM() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must.Value(x509.MarshalPKIXPublicKey(i.PublicKey().Key))}))
}

// ServeHTTP serves the keys at /keys, and the discovery document at every other path.
func (i *Issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body := must.Value(json.Marshal(map[string]string{"issuer": i.URL, "jwks_uri": i.URL + "/keys"}))
	if r.URL.Path == "/keys" {
		if !strings.Contains(r.Header.Get("Accept"), "application/jwk-set+json") { // as in Kubernetes
			w.WriteHeader(http.StatusNotAcceptable)
			return
		}
		body = []byte(i.JWKS())
	}
	_, _ = w.Write(body)
}
