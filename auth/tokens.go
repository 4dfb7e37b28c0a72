package auth

import (
	"cmp"
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth/oidc"
	"supercluster/registry/policy"
)

func (s *Server) byToken(ctx context.Context, r *request) (*Verdict, error) {
	if r.policy.GetJwt() == nil || r.proxyToken != "" {
		return nil, nil
	}
	return s.verifyToken(ctx, r)
}

// verifyToken returns nil, nil for a request without a token.
func (s *Server) verifyToken(ctx context.Context, r *request) (*Verdict, error) {
	j := r.policy.GetJwt()
	token := r.credential(cmp.Or(j.GetHeader(), authorization))
	if token == "" {
		return nil, nil
	}
	if r.tokens == nil {
		v, _, err := s.admitToken(ctx, rulesOf(j), token, r.now)
		return v, err
	}
	key, rules := tokenKey{r.tokens.id, token}, r.tokens.get()
	if t := s.tokens.get(key); t != nil && s.issuers.Holds(&t.proof, rules, r.now) {
		return t.verdict, nil
	}
	v, proof, err := s.admitToken(ctx, rules, token, r.now)
	if err == nil {
		s.tokens.put(key, proof, v)
	}
	return v, err
}

func (s *Server) admitToken(ctx context.Context, rules *oidc.Rules, token string, now time.Time) (*Verdict, oidc.Proof, error) {
	payload, proof, err := s.verify(ctx, rules, token, now)
	if err != nil {
		return nil, proof, err
	}
	v, err := admitClaims(payload)
	return v, proof, err
}

// verify returns the claims of a token that the rules accept.
func (s *Server) verify(ctx context.Context, rules *oidc.Rules, token string, now time.Time) (payload []byte, proof oidc.Proof, err error) {
	parsed, err := oidc.Parse(token)
	if err == nil {
		payload, err = s.issuers.Prove(ctx, parsed, rules, now, &proof)
	}
	return payload, proof, err
}

func rulesOf(j *pb.Jwt) *oidc.Rules {
	return &oidc.Rules{
		Source:    oidc.Source{Issuer: j.GetIssuer(), URL: j.GetKeys().GetUrl()},
		Keep:      cmp.Or(j.GetKeys().GetKeep().AsDuration(), policy.DefaultKeepKeys),
		Audiences: j.GetAudiences(),
		ClockSkew: cmp.Or(j.GetClockSkew().AsDuration(), policy.DefaultClockSkew),
	}
}
