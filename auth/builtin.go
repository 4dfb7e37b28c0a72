package auth

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth/oidc"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
)

// Policy verifies the credentials of one access policy for a proxy in this process.
type Policy struct {
	server *Server
	check  *pb.AuthCheck
	tokens *tokenRules // nil without jwt
	// proxyToken is the header of the tokens that Envoy would verify itself, before any other credentials.
	proxyToken string
}

// Compile prepares a policy. keysCluster is the cluster of `jwt.keys.service`, which requires Config.FetchService.
func (s *Server) Compile(check *pb.AuthCheck, keysCluster string) *Policy {
	p, j := &Policy{server: s, check: check}, check.GetPolicy().GetJwt()
	if j == nil {
		return p
	}
	rules := rulesOf(j)
	if k := j.GetKeys(); k.GetService() != "" {
		rules.Source.Service = oidc.Service{Cluster: keysCluster, Host: cmp.Or(k.GetHost(), k.GetService()), Path: cmp.Or(k.GetPath(), "/.well-known/jwks.json")}
	}
	if policy.ProxyVerifies(j) {
		p.proxyToken = cmp.Or(j.GetHeader(), authorization)
	}
	p.tokens = &tokenRules{id: sha256.Sum256(fmt.Appendf(nil, "%#v %s", *rules, j.GetJwks())), get: sync.OnceValue(func() *oidc.Rules {
		if j.GetJwks() != "" {
			rules.Keys = s.inlineKeys(j)
		}
		return rules
	})}
	return p
}

func (s *Server) inlineKeys(j *pb.Jwt) oidc.Keys {
	keys, skipped, err := oidc.ParseProxyKeys([]byte(j.GetJwks()))
	if (skipped > 0 || err != nil) && s.logged.Allow() {
		s.cfg.Log.Warn("auth: some keys in jwks cannot verify tokens", "issuer", j.GetIssuer(), "usable", len(keys), "skipped", skipped)
	}
	return keys
}

// Check says who sent a request, or how to answer it. It uses ctx only if it has to wait.
func (p *Policy) Check(ctx context.Context, in Request) *Verdict {
	s := p.server
	r := &request{check: p.check, policy: p.check.GetPolicy(), http: in, now: s.cfg.Now(), secrets: s.secrets.Load(), proxyToken: p.proxyToken, tokens: p.tokens}
	if p.proxyToken != "" && r.repeated() == "" {
		v, err := s.verifyToken(ctx, r)
		switch {
		case v != nil:
			return v
		case err == nil || policy.TakesConsumers(r.policy): // the request may have other credentials
		case fault.Is(err, fault.Unavailable):
			return s.refusal(r, fault.New(fault.Unauthenticated, "the keys of the issuer cannot be fetched"))
		default:
			return s.refusal(r, err)
		}
	}
	v := s.decide(ctx, r)
	if v.Status == http.StatusUnauthorized && !policy.TakesClaims(r.policy) {
		if _, err := s.consumers.find(credential{in: r.namespace()}); err != nil { // no credentials would help
			return s.refusal(r, err)
		}
	}
	return v
}
