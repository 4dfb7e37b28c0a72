package authn

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/metadata"

	"supercluster/internal/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// Tokens authenticates callers by bearer token. Policy is required. It must not be copied.
type Tokens struct {
	// Policy returns the current policy of this node.
	Policy func() *rbac.Policy
	// CatchUp waits until Policy covers all acknowledged writes. It may be nil.
	CatchUp func(context.Context) error
	// JWT authenticates a bearer token that is a JWT. If it is nil, JWTs are rejected.
	JWT func(ctx context.Context, token string) (access.Principal, error)

	cache atomic.Pointer[principals]
}

// principals caches the compiled rights of tokens for one version of the roles and bindings.
type principals struct {
	policy  *rbac.Policy
	byToken sync.Map // *rbac.Token to *access.Principal
	size    atomic.Int64
}

const (
	// maxCached bounds the cache, which starts over when it is full.
	maxCached = 50_000
	// catchUpTimeout bounds the wait for a token that another node may just have created.
	catchUpTimeout = time.Second
)

// Authorization is the name of the header, and of the gRPC metadata key, that carries a token.
const Authorization = "authorization"

// Bearer returns the bearer token of a call, or "" if it has none.
func Bearer(ctx context.Context) (string, error) {
	values := metadata.ValueFromIncomingContext(ctx, Authorization)
	if len(values) == 0 {
		return "", nil
	}
	if len(values) > 1 {
		return "", fault.New(fault.Unauthenticated, "the request has more than one Authorization header")
	}
	scheme, token, _ := strings.Cut(values[0], " ")
	token = strings.TrimSpace(token)
	switch isBearer := strings.EqualFold(scheme, "Bearer"); {
	case isBearer && token != "":
		return token, nil
	case isBearer || strings.Contains(values[0], rbac.TokenPrefix):
		return "", fault.New(fault.Unauthenticated, "the Authorization header is malformed").WithHint("send `Authorization: Bearer TOKEN`")
	}
	return "", nil // another scheme, such as that of a reverse proxy
}

// Or returns a principal function that enforces a token if the call has one, and otherwise calls
// withoutToken. A token never adds to the permissions of a certificate: it replaces them.
func (t *Tokens) Or(withoutToken func(context.Context) (access.Principal, error)) func(context.Context) (access.Principal, error) {
	return func(ctx context.Context) (access.Principal, error) {
		token, err := Bearer(ctx)
		switch {
		case err != nil:
			return access.Principal{}, err
		case token == "":
			return withoutToken(ctx)
		}
		return t.Authenticate(ctx, token)
	}
}

// Authenticate returns the principal of a token. The error never contains the token.
func (t *Tokens) Authenticate(ctx context.Context, token string) (access.Principal, error) {
	policy := t.Policy()
	stored := policy.Lookup(token)
	if stored == nil {
		if t.JWT != nil && strings.Count(token, ".") == 2 {
			return t.JWT(ctx, token)
		}
		if err := rbac.CheckToken(token); err != nil {
			return access.Principal{}, err
		}
		if policy = t.latest(ctx); policy.Lookup(token) == nil {
			return access.Principal{}, unknownToken()
		}
		stored = policy.Lookup(token)
	}
	who := t.principal(policy, stored)
	switch {
	case who == nil:
		return access.Principal{}, unknownToken()
	case who.Credential.Expires != 0 && time.Now().UnixNano() >= who.Credential.Expires:
		return access.Principal{}, fault.New(fault.Unauthenticated, "the token of %q expired at %s", who.Name, stored.GetExpires().AsTime().Format(time.RFC3339)).
			WithHint("run `supercluster login`, or create a new token with `supercluster token create`")
	}
	return *who, nil
}

func unknownToken() error {
	return fault.New(fault.Unauthenticated, "the token is not valid in this region: it was revoked, has expired, or was issued by another region").
		WithHint("a token is only valid in the region that created it; run `supercluster login`, or create a new token with `supercluster token create`")
}

// latest returns the policy after a bounded wait for recent writes. A node without a leader uses
// the policy that it has.
func (t *Tokens) latest(ctx context.Context) *rbac.Policy {
	if t.CatchUp != nil {
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		_ = t.CatchUp(ctx)
	}
	return t.Policy()
}

// principal returns the principal of a token, or nil if its tenant was deleted.
func (t *Tokens) principal(policy *rbac.Policy, stored *rbac.Token) *access.Principal {
	cache := t.cache.Load()
	if cache == nil || !policy.SameRules(cache.policy) || cache.size.Load() >= maxCached {
		cache = &principals{policy: policy}
		t.cache.Store(cache)
	}
	if who, ok := cache.byToken.Load(stored); ok {
		return who.(*access.Principal)
	}
	who, ok := policy.Principal(stored)
	if !ok {
		return nil
	}
	cache.size.Add(1)
	cache.byToken.Store(stored, &who)
	return &who
}
