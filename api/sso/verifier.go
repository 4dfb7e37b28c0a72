package sso

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth/oidc"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

const (
	maxJWT = 32 << 10
	// refreshEvery is how often Run looks for keys that are about to become outdated.
	refreshEvery = 30 * time.Second
)

// Config holds the dependencies of a Verifier. Only Policy is required.
type Config struct {
	// Policy returns the current policy of this node.
	Policy func() *rbac.Policy
	// Transport carries the requests to issuers that have no CA of their own.
	Transport http.RoundTripper
	Log       *slog.Logger
	Meter     metric.Meter
}

// Verifier verifies JWTs with the issuers of a region.
type Verifier struct {
	policy    func() *rbac.Policy
	providers *oidc.Providers
	latest    atomic.Pointer[snapshot]
	logins    metric.Int64Counter
}

// snapshot is a policy and its decoded issuers.
type snapshot struct {
	policy  *rbac.Policy
	issuers *issuerSet
}

// NewVerifier returns a Verifier. It starts nothing.
func NewVerifier(cfg Config) (*Verifier, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Meter == nil {
		cfg.Meter = noop.Meter{}
	}
	failures, failuresErr := cfg.Meter.Int64Counter("supercluster.sso.key_fetch_failures",
		metric.WithDescription("Failed attempts to fetch the keys of an issuer. The log names the issuer."))
	logins, loginsErr := cfg.Meter.Int64Counter("supercluster.sso.logins",
		metric.WithDescription("Login attempts, by result: allowed, denied or error."))
	if err := errors.Join(failuresErr, loginsErr); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the single sign-on metrics")
	}
	failures.Add(context.Background(), 0)
	for _, result := range []string{"allowed", "denied", "error"} {
		logins.Add(context.Background(), 0, withResult(result))
	}
	v := &Verifier{policy: cfg.Policy, logins: logins}
	v.providers = oidc.NewProviders(oidc.Config{Transport: cfg.Transport, OnError: func(issuer string, err error) {
		failures.Add(context.Background(), 1)
		cfg.Log.Warn("cannot fetch the keys of an issuer", "issuer", issuer, "error", err)
	}})
	v.latest.Store(&snapshot{issuers: &issuerSet{}})
	return v, nil
}

func withResult(result string) metric.AddOption {
	return metric.WithAttributes(attribute.String("result", result))
}

// Run keeps the keys of all issuers up to date, so that this node has recent keys when a provider
// goes down, and calls do not wait for a refresh.
func (v *Verifier) Run(ctx context.Context) error {
	defer v.providers.Close()
	ticker := time.NewTicker(refreshEvery)
	defer ticker.Stop()
	for {
		set := v.issuers(v.policy())
		set.accepted.sweep(time.Now())
		for _, i := range set.all {
			if i.rules != nil && i.rules.Keys == nil {
				v.providers.Prefetch(i.rules.Source, keepKeys-refreshEvery)
			}
		}
		if !lifecycle.Await(ctx, ticker.C) {
			return nil
		}
	}
}

// issuers returns the issuers of a policy.
func (v *Verifier) issuers(policy *rbac.Policy) *issuerSet {
	last := v.latest.Load()
	if last.policy == policy {
		return last.issuers
	}
	next := &snapshot{policy, last.issuers.update(policy)}
	v.latest.CompareAndSwap(last, next)
	return next.issuers
}

// Authenticate returns the principal of a JWT that a call sends as its bearer token. The result of
// the verification is cached until the JWT expires or an issuer changes, but no longer than the
// keys are, so that withdrawing a key takes effect.
func (v *Verifier) Authenticate(ctx context.Context, jwt string) (access.Principal, error) {
	policy, now, hash := v.policy(), time.Now(), sha256.Sum256([]byte(jwt))
	set := v.issuers(policy)
	entry, found := set.accepted.get(hash, policy, now)
	if !found {
		got, err := v.verify(ctx, set, jwt, "")
		if err != nil {
			return access.Principal{}, err
		}
		entry = cached{
			identity: got.identity, expires: got.expires, until: now.Add(keepKeys),
			generation: entry.generation,
		}
	}
	if !now.Before(entry.expires) {
		return access.Principal{}, rejected("the JWT of %q has expired", entry.identity.GetName()).WithHint("get a new JWT from the issuer")
	}
	if entry.rights == nil {
		entry.rights = policy.Rights(entry.identity)
		entry.bytes = len(jwt) + entryOverhead + 100*entry.rights.Size()
		set.accepted.put(hash, entry)
	}
	return access.Principal{
		Name: entry.identity.GetName(), Identity: entry.identity, Rights: entry.rights,
		Credential: access.Credential{Expires: entry.expires.UnixNano()},
	}, nil
}

// verified describes a JWT with a valid signature.
type verified struct {
	issuer   *issuer
	identity *pb.Identity
	expires  time.Time
}

// verify checks a JWT with the named issuer or, without a name, with each issuer that has the URL
// in its iss claim. Even with an error, the result has the identity if the signature is valid.
func (v *Verifier) verify(ctx context.Context, set *issuerSet, jwt, name string) (result verified, err error) {
	if len(jwt) > maxJWT {
		return result, fault.Oversized("jwt", "a JWT", len(jwt), maxJWT)
	}
	token, err := oidc.Parse(jwt)
	if err != nil {
		return result, err
	}
	c := parseClaims(token.UnverifiedClaims())
	if c == nil {
		return result, rejected("the JWT has malformed claims")
	}
	url, accepted := c.text("iss"), false
	for _, i := range set.candidates(name, url, c.texts("aud")) {
		switch got, problem := v.verifyWith(ctx, i, token, c); {
		case problem == nil && accepted:
			return result, rejected("both issuer %s and issuer %s accept the JWT", result.issuer.GetName(), i.GetName()).
				WithHint("select one with `supercluster login --issuer`, or give the issuers different audiences")
		case problem == nil:
			result, err, accepted = got, nil, true
		case !accepted && result.issuer == nil && (err == nil || got.issuer != nil || fault.Is(problem, fault.Unavailable)):
			result, err = got, problem // an issuer that signed the JWT has the most useful error
		}
	}
	if !accepted && err == nil {
		err = unknownIssuer(name, url)
	}
	return result, err
}

// candidates returns the issuers with a URL, and with the name unless it is empty. If some of them
// accept one of the audiences, it omits the others, whose errors would be misleading.
func (s *issuerSet) candidates(name, url string, audiences []string) []*issuer {
	var matching, others []*issuer
	for _, i := range s.all {
		switch {
		case i.rules == nil || i.GetUrl() != url || name != "" && i.GetName() != name:
		case slices.ContainsFunc(i.GetAudiences(), func(a string) bool { return slices.Contains(audiences, a) }):
			matching = append(matching, i)
		default:
			others = append(others, i)
		}
	}
	if len(matching) == 0 {
		return others
	}
	return matching
}

func unknownIssuer(name, url string) error {
	err := rejected("no issuer of this region has the URL %.200q in the iss claim of the JWT", url)
	if name != "" {
		err = rejected("this region has no issuer %s with the URL %.200q in the iss claim of the JWT", valid.Quote(name), url)
	}
	return err.WithHint("an administrator can list the issuers with `supercluster issuer list`; the URL must match exactly")
}

// verifyWith checks a JWT with one issuer. c holds the claims of the token.
func (v *Verifier) verifyWith(ctx context.Context, i *issuer, token oidc.Token, c claims) (verified, error) {
	payload, err := v.providers.Verify(ctx, token, i.rules, time.Now())
	switch {
	case fault.Is(err, fault.Denied) && c.find("aud") == nil:
		err = rejected("the JWT has no audience").WithHint("request a JWT for an audience of issuer %s", i.GetName())
	case fault.Is(err, fault.Denied):
		err = rejected("the JWT is for the audience %.200q, which issuer %s does not accept", strings.Join(c.texts("aud"), ", "), i.GetName()).
			WithHint("request a JWT for an audience of the issuer")
	case err != nil && !fault.Is(err, fault.Unauthenticated):
		err = fault.Wrap(fault.Unavailable, err, "cannot verify the JWT: this node cannot fetch the keys of issuer %s, and has none from the last 24 hours", i.GetName()).
			WithHint("check the provider; the server log has the cause, and API tokens keep working")
	}
	if payload == nil {
		return verified{}, err
	}
	identity, identityErr := identityOf(i.Issuer, c)
	return verified{i, identity, c.expires()}, cmp.Or(err, checkPurpose(token.Type(), c), checkParty(i.Issuer, c), checkClaims(i.Issuer, c), identityErr)
}
