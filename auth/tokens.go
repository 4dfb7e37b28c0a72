package auth

import (
	"cmp"
	"context"
	"crypto/rsa"
	"slices"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/go-jose/go-jose/v4"
	josejson "github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/registry"
)

// algorithms have public keys. With HS256 whoever can read the keys could sign.
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA}

// maxRSABits bounds what a signature costs to verify.
const maxRSABits = 8192

// signs reports whether tokens may be verified with a key.
func signs(k *jose.JSONWebKey) bool {
	if key, ok := k.Key.(*rsa.PublicKey); ok && key.N.BitLen() > maxRSABits {
		return false
	}
	return k.IsPublic() && (k.Use == "" || k.Use == "sig")
}

func (s *Server) byToken(ctx context.Context, r *request) (*authv3.CheckResponse, error) {
	j := r.policy.GetJwt()
	token := r.credential(cmp.Or(j.GetHeader(), authorization))
	if j == nil || token == "" {
		return nil, nil
	}
	payload, err := s.verify(ctx, j, token, r.now)
	if err != nil {
		return nil, err
	}
	return r.admitClaims(payload)
}

// verify returns the claims of a valid token. Keys and URLs within the token are ignored.
func (s *Server) verify(ctx context.Context, j *pb.Jwt, token string, now time.Time) ([]byte, error) {
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return nil, fault.New(fault.Unauthenticated, "the token is not a JWT signed with a public-key algorithm")
	}
	header, keep := signed.Signatures[0].Header, cmp.Or(j.GetKeys().GetKeep().AsDuration(), registry.DefaultKeepKeys)
	p, err := s.issuers.provider(ctx, source{j.GetIssuer(), j.GetKeys().GetUrl()}, keep, header.KeyID)
	if err != nil {
		return nil, err
	}
	for _, k := range p.keys {
		if header.KeyID != "" && k.KeyID != "" && k.KeyID != header.KeyID || k.Algorithm != "" && k.Algorithm != header.Algorithm {
			continue
		}
		if payload, err := signed.Verify(k.Key); err == nil {
			return payload, checkClaims(j, payload, now)
		}
	}
	return nil, fault.New(fault.Unauthenticated, "the token is not signed by any of the issuer's keys")
}

func checkClaims(j *pb.Jwt, payload []byte, now time.Time) error {
	var c jwt.Claims
	skew := cmp.Or(j.GetClockSkew().AsDuration(), registry.DefaultClockSkew)
	switch {
	case josejson.Unmarshal(payload, &c) != nil: // unlike encoding/json it does not take EXP for exp
		return fault.New(fault.Unauthenticated, "the token has malformed claims")
	case c.Issuer != j.GetIssuer():
		return fault.New(fault.Unauthenticated, "the token is from a different issuer")
	case c.Expiry == nil || now.Add(-skew).After(c.Expiry.Time()):
		return fault.New(fault.Unauthenticated, "the token has expired or has no exp claim")
	case c.NotBefore != nil && now.Add(skew).Before(c.NotBefore.Time()):
		return fault.New(fault.Unauthenticated, "the token is not valid yet")
	case len(j.GetAudiences()) > 0 && !slices.ContainsFunc(j.GetAudiences(), c.Audience.Contains):
		return fault.New(fault.Denied, "the token is for a different audience")
	}
	return nil
}
