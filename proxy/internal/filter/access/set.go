// Package access applies access policies in the built-in proxy: rules, credentials and external authorization. Package
// auth verifies the credentials.
//
// A request that cannot be checked is rejected, unless its policy says otherwise. The proxy asks only for the consumers
// that its routes need, keeps them while no server is available, and drops them when a server rejects its credential.
// A Set is safe for concurrent use.
package access

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
)

// maxPending limits the requests that wait for one issuer. A proxy that starts under load has no keys yet, so all its
// requests wait for the first fetch.
const maxPending = 16_384

// Config configures the access policies of a proxy. The zero value is valid.
type Config struct {
	// Secrets are required for logins. Reloads, if set, delivers their replacements. Sending nil only waits until the last one is in use.
	Secrets *auth.Secrets
	Reloads <-chan *auth.Secrets
	// Issuers carries the requests to token issuers. The default is auth.IssuerTransport.
	Issuers http.RoundTripper
	// Foreign is nil if the policies of all namespaces can name any issuer.
	Foreign *ForeignIssuers
	// Now is the clock by which credentials expire.
	Now func() time.Time
}

// Set is the state that the access policies of all routes share.
type Set struct {
	reloads   <-chan *auth.Secrets
	foreign   *ForeignIssuers
	log       *slog.Logger
	services  services
	auth      *auth.Server
	consumers *follower
}

// New returns a Set. It starts nothing.
func New(env filter.Env, c Config) *Set {
	if c.Issuers == nil {
		c.Issuers = auth.IssuerTransport(nil)
	}
	s := &Set{reloads: c.Reloads, foreign: c.Foreign, log: env.Log, services: services{env.Clusters, originTransport()}}
	s.auth, _ = auth.New(auth.Config{ // only a meter can fail
		Secrets: c.Secrets, Issuers: c.Issuers, FetchService: s.services.fetchKeys, MaxPending: maxPending, Now: c.Now, Log: env.Log,
	})
	s.consumers = newFollower(env, s.auth)
	return s
}

// Run follows the consumers and the secrets until ctx ends.
func (s *Set) Run(ctx context.Context) error {
	defer s.auth.Close()
	defer s.services.origins.CloseIdleConnections()
	var parts sync.WaitGroup
	defer parts.Wait()
	parts.Go(func() { s.consumers.run(ctx) })
	for {
		select {
		case secrets := <-s.reloads:
			if secrets != nil {
				s.auth.SetSecrets(secrets)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// Settled waits briefly for the consumers that the current routes need.
func (s *Set) Settled(ctx context.Context) { s.consumers.settled(ctx) }

// Consumers returns those whose credentials the proxy knows.
func (s *Set) Consumers() []*pb.Consumer { return s.auth.Snapshot().GetUpdate().GetConsumers() }

// Check is a filter.Builder.
func (s *Set) Check(p *pb.BuiltinPolicies, scope *filter.Scope) (filter.Filter, error) {
	var levels []*level
	for _, m := range p.GetAccess().GetLevels() {
		if err := s.foreign.check(m); err != nil {
			// An error would reject the whole host, including the routes of other namespaces.
			s.log.Warn("a route responds with 503", "host", scope.Host, "error", err)
			return unverifiable(err), nil
		}
		l, err := s.compile(m, scope)
		if err != nil {
			return nil, err
		}
		levels = append(levels, l)
	}
	if len(levels) == 0 {
		return nil, nil
	}
	return func(r *message.Request, next filter.Next) *message.Response { return pass(levels, r, next) }, nil
}

func unverifiable(cause error) filter.Filter {
	return func(r *message.Request, _ filter.Next) *message.Response {
		return r.FailBecause(cause, r.Failure, http.StatusServiceUnavailable, "credentials cannot be verified")
	}
}

// pass takes a request through some policies, and then to next.
func pass(levels []*level, r *message.Request, next filter.Next) *message.Response {
	if len(levels) == 0 {
		return next(r)
	}
	d := levels[0].check(r)
	if d.rejection != nil {
		return d.rejection
	}
	res := pass(levels[1:], r, next)
	for _, e := range d.response {
		e.apply(&res.Header)
	}
	return res
}
