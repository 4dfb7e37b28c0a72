package oidc

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	josejson "github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"

	"supercluster/internal/base/fault"
)

// algorithms are the public-key algorithms. With HS256, anyone who can read the key could sign.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Algorithms returns the names of the supported signature algorithms.
func Algorithms() []string {
	names := make([]string, len(algorithms))
	for i, a := range algorithms {
		names[i] = string(a)
	}
	return names
}

// Token is a well-formed JWT whose signature has not been verified.
type Token struct{ signed *jose.JSONWebSignature }

// Parse parses a JWT in compact form. It rejects unsigned tokens and symmetric algorithms.
func Parse(token string) (Token, error) {
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return Token{}, fault.New(fault.Unauthenticated, "the token is not a JWT signed with a public-key algorithm")
	}
	return Token{signed}, nil
}

// UnverifiedClaims returns the claims without checking the signature. Use them only to select the
// rules to verify the token with.
func (t Token) UnverifiedClaims() []byte { return t.signed.UnsafePayloadWithoutVerification() }

// Type returns the typ header in lower case, without the optional prefix `application/`.
func (t Token) Type() string {
	typ, _ := t.signed.Signatures[0].Header.ExtraHeaders[jose.HeaderType].(string)
	return strings.TrimPrefix(strings.ToLower(typ), "application/")
}

// Rules are the requirements for a token.
type Rules struct {
	// Source has the required value of the iss claim, and locates the keys.
	Source Source
	// Keys, if not nil, are used instead of fetched keys.
	Keys Keys
	// Keep is how long fetched keys are used before they are fetched again.
	Keep time.Duration
	// Algorithms restricts the signature algorithms, unless it is empty.
	Algorithms []string
	// Audiences has the accepted values of the aud claim. If it is empty, the claim is not checked.
	Audiences []string
	ClockSkew time.Duration
}

// Verify checks a token against rules. A token for another audience gets an error of kind Denied,
// and any other invalid token one of kind Unauthenticated. All other kinds mean that the keys are
// unavailable.
//
// The claims are returned if the signature is valid, even with an error, so that a rejection can be
// attributed.
func (i *Providers) Verify(ctx context.Context, t Token, r *Rules, now time.Time) ([]byte, error) {
	return i.Prove(ctx, t, r, now, &Proof{})
}

// Prove is Verify that also fills in a proof, which is meaningful only if there is no error.
func (i *Providers) Prove(ctx context.Context, t Token, r *Rules, now time.Time, proof *Proof) ([]byte, error) {
	payload, err := i.verifySignature(ctx, t, r, proof)
	if err != nil {
		return nil, err
	}
	return payload, r.checkClaims(payload, now, proof)
}

// VerifySignature is Verify for a caller that checks all claims itself.
func (i *Providers) VerifySignature(ctx context.Context, t Token, r *Rules) ([]byte, error) {
	return i.verifySignature(ctx, t, r, &Proof{})
}

func (i *Providers) verifySignature(ctx context.Context, t Token, r *Rules, proof *Proof) ([]byte, error) {
	header, keys := t.signed.Signatures[0].Header, r.Keys
	if len(r.Algorithms) > 0 && !slices.Contains(r.Algorithms, header.Algorithm) {
		return nil, fault.New(fault.Unauthenticated, "the token is signed with %s, which is not allowed for its issuer", header.Algorithm)
	}
	if keys == nil {
		p, err := i.Get(ctx, r.Source, r.Keep, header.KeyID)
		if err != nil {
			return nil, err
		}
		keys, proof.version = p.keys, p.version
	}
	tried := 0
	for _, k := range keys {
		if header.KeyID != "" && k.KeyID != "" && k.KeyID != header.KeyID || k.Algorithm != "" && k.Algorithm != header.Algorithm {
			continue
		}
		if tried++; tried > maxKeys {
			return nil, fault.New(fault.Unauthenticated, "the token matches more than %d of the issuer's keys: it needs a unique key ID", maxKeys)
		}
		if payload, err := t.signed.Verify(k.Key); err == nil {
			return payload, nil
		}
	}
	return nil, fault.New(fault.Unauthenticated, "the token is not signed by any of the issuer's keys")
}

func (r *Rules) checkClaims(payload []byte, now time.Time, proof *Proof) error {
	var c jwt.Claims
	switch {
	case josejson.Unmarshal(payload, &c) != nil: // unlike encoding/json, it does not match EXP to exp
		return fault.New(fault.Unauthenticated, "the token has malformed claims")
	case c.Issuer != r.Source.Issuer:
		return fault.New(fault.Unauthenticated, "the token is from a different issuer")
	case c.Expiry == nil:
		return fault.New(fault.Unauthenticated, "the token has no exp claim")
	case now.Add(-r.ClockSkew).After(c.Expiry.Time()):
		return fault.New(fault.Unauthenticated, "the token has expired")
	case c.NotBefore != nil && now.Add(r.ClockSkew).Before(c.NotBefore.Time()):
		return fault.New(fault.Unauthenticated, "the token is not valid yet")
	case len(r.Audiences) > 0 && !slices.ContainsFunc(r.Audiences, c.Audience.Contains):
		return fault.New(fault.Denied, "the token is for a different audience")
	}
	proof.from, proof.until = c.NotBefore.Time().Add(-r.ClockSkew), c.Expiry.Time().Add(r.ClockSkew)
	return nil
}
