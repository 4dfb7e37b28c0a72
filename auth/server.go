package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth/oidc"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// Config configures a Server. A zero field means its default.
type Config struct {
	// Secrets are what logins need; nil: they are answered 503.
	Secrets *Secrets
	// Issuers carries the requests to issuers, whose URLs tenants choose.
	Issuers http.RoundTripper
	// FetchService fetches the keys of `jwt.keys.service` for Policy.Check.
	FetchService func(ctx context.Context, from oidc.Service, limit int) ([]byte, error)
	// MaxPending limits the requests that wait for one issuer. The default is 128.
	MaxPending int
	// AtOnce is how many passwords are hashed at a time; default one for every two processors, which leaves the others to keys and tokens.
	AtOnce int
	Now    func() time.Time
	Log    *slog.Logger
	Meter  metric.Meter
}

// Server answers proxies.
type Server struct {
	authv3.UnimplementedAuthorizationServer

	cfg       Config
	secrets   atomic.Pointer[Secrets]
	consumers consumers
	passwords *passwords
	tokens    tokenCache
	issuers   *oidc.Providers
	checked   metric.Float64Histogram
	logged    *rate.Limiter // strangers cause the lines
}

// New creates a Server. Close ends what its calls began.
func New(cfg Config) (*Server, error) {
	if cfg.AtOnce <= 0 {
		cfg.AtOnce = max(1, runtime.GOMAXPROCS(0)/2)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	if cfg.Meter == nil {
		cfg.Meter = noop.Meter{}
	}
	issuers := oidc.NewProviders(oidc.Config{Transport: cfg.Issuers, FetchService: cfg.FetchService, MaxPending: cfg.MaxPending, Now: cfg.Now, OnError: func(issuer string, err error) {
		cfg.Log.Warn("auth: cannot fetch the keys of an issuer", "issuer", issuer, "error", err)
	}})
	s := &Server{cfg: cfg, passwords: newPasswords(cfg.AtOnce), issuers: issuers, logged: rate.NewLimiter(1, 10)}
	s.secrets.Store(cfg.Secrets)
	var errs [3]error
	s.checked, errs[0] = cfg.Meter.Float64Histogram("supercluster.auth.duration", metric.WithUnit("s"),
		metric.WithDescription("Time that proxies waited for a credential check, by tenant and status."),
		metric.WithExplicitBucketBoundaries(.0001, .001, .01, .1, .5, 2))
	_, errs[1] = cfg.Meter.Int64ObservableGauge("supercluster.auth.consumers", metric.WithDescription("Consumers that have credentials."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error { o.Observe(s.consumers.count()); return nil }))
	_, errs[2] = cfg.Meter.Int64ObservableGauge("supercluster.auth.following", metric.WithDescription("1 while consumer changes are being received from a server, otherwise 0."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			o.Observe(s.consumers.following.Load())
			return nil
		}))
	return s, errors.Join(errs[:]...)
}

// Register adds the service to a gRPC server.
func (s *Server) Register(g *grpc.Server) { authv3.RegisterAuthorizationServer(g, s) }

// SetSecrets replaces Config.Secrets for the requests that arrive from now on.
func (s *Server) SetSecrets(secrets *Secrets) { s.secrets.Store(secrets) }

// Close ends the requests to issuers and waits for them.
func (s *Server) Close() { s.issuers.Close() }

func (s *Server) decide(ctx context.Context, r *request) *Verdict {
	v, err := s.answer(ctx, r)
	if err != nil {
		return s.refusal(r, err)
	}
	return v
}

// answer tries the kinds of credentials that the policy takes, the cheapest first. Each returns nil, nil for a request without its kind.
func (s *Server) answer(ctx context.Context, r *request) (*Verdict, error) {
	if name := r.repeated(); name != "" {
		return nil, fault.New(fault.Invalid, "the request has more than one %s header", name)
	}
	var refused error
	for _, try := range []func(context.Context, *request) (*Verdict, error){s.byKey, s.byToken, s.byPassword, s.bySession} {
		answer, err := try(ctx, r)
		if answer != nil {
			return answer, nil
		}
		if err != nil && (refused == nil || fault.Is(refused, fault.Unauthenticated)) {
			refused = err
		}
	}
	switch {
	case refused != nil:
		return nil, refused
	case r.credential(r.proxyToken) != "":
		return nil, fault.New(fault.Unauthenticated, "the token is not valid")
	case r.policy.GetLogin() != nil && r.navigates():
		return s.beginLogin(ctx, r)
	case r.policy.GetApiKey() != nil:
		return nil, fault.New(fault.Unauthenticated, "credentials are missing: send the API key in the %s header, not in the URL", r.policy.GetApiKey().GetHeader())
	default:
		return nil, fault.New(fault.Unauthenticated, "credentials are missing")
	}
}

// refusal turns an error into an answer. A client learns what is wrong with its request, and nothing about failures on our side.
func (s *Server) refusal(r *request, err error) *Verdict {
	e, _ := fault.As(err)
	switch fault.KindOf(err) {
	case fault.Unauthenticated:
		return reply(http.StatusUnauthorized, e.Message, r.challenges()...)
	case fault.Denied:
		return reply(http.StatusForbidden, e.Message, r.tokenError(invalidToken)...)
	case fault.Invalid:
		return reply(http.StatusBadRequest, e.Message, r.tokenError(invalidRequest)...)
	}
	if s.logged.Allow() {
		s.cfg.Log.Warn("auth: cannot verify credentials", "policy", r.policyName(), "error", err)
	}
	v := reply(http.StatusServiceUnavailable, "credentials cannot be verified at the moment", "retry-after", "1")
	v.Cause = fmt.Errorf("access policy %s cannot verify credentials: %w", r.policyName(), err)
	return v
}

func (s *Server) byKey(_ context.Context, r *request) (*Verdict, error) {
	header := r.policy.GetApiKey().GetHeader()
	key := r.credential(header)
	if key == "" {
		return nil, nil
	}
	hash := registry.HashKey(key)
	c, err := s.consumers.find(credential{in: r.namespace(), keyHash: hash})
	if err != nil {
		return nil, err
	}
	if c == nil || !slices.ContainsFunc(c.GetKeys(), func(k *pb.ConsumerKey) bool {
		return k.GetHash() == hash && (k.GetExpires() == nil || r.now.Before(k.GetExpires().AsTime()))
	}) {
		return nil, fault.New(fault.Unauthenticated, "the key is not valid")
	}
	return r.admitConsumer(c, header), nil
}
