package auth

import (
	"cmp"
	"context"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/oidc"
	"supercluster/registry"
)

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

// verify returns the claims of a token that a policy accepts.
func (s *Server) verify(ctx context.Context, j *pb.Jwt, token string, now time.Time) ([]byte, error) {
	parsed, err := oidc.Parse(token)
	if err != nil {
		return nil, err
	}
	return s.issuers.Verify(ctx, parsed, &oidc.Rules{
		Source:    oidc.Source{Issuer: j.GetIssuer(), URL: j.GetKeys().GetUrl()},
		Keep:      cmp.Or(j.GetKeys().GetKeep().AsDuration(), registry.DefaultKeepKeys),
		Audiences: j.GetAudiences(),
		ClockSkew: cmp.Or(j.GetClockSkew().AsDuration(), registry.DefaultClockSkew),
	}, now)
}
