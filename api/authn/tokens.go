package authn

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// Tokens authenticates callers by bearer token. Policy is required. It must not be copied.
type Tokens struct {
	// Policy returns the current policy of this node.
	Policy func() *rbac.Policy
	// CatchUp waits until Policy covers all acknowledged writes. It may be nil.
	CatchUp func(context.Context) error
	// ElectionTimeout extends the wait for CatchUp. Zero means the default.
	ElectionTimeout time.Duration
	// JWT authenticates a bearer token that is a JWT. If it is nil, JWTs are rejected.
	JWT func(ctx context.Context, token string) (access.Principal, error)
	// Check can reject a stored token. It may be nil.
	Check func(*rbac.Policy, *rbac.Token) error
	// Locate finds a token that may be in the group. With latest, it includes every acknowledged one. It may be nil.
	Locate func(ctx context.Context, token string, latest bool) (*rbac.Policy, *rbac.Token, error)
	// Failures may be nil.
	Failures *Failures

	cache  atomic.Pointer[principals]
	limits failureLimits
}

// principals caches the compiled rights of tokens for one version of the roles and bindings.
type principals struct {
	policy  *rbac.Policy
	byToken sync.Map // *rbac.Token to *access.Principal
	size    atomic.Int64
}

const (
	// maxCached bounds a cache of rights, in the units of access.Rights.Size. A full cache starts over.
	maxCached = 1_000_000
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
			return access.Principal{}, t.reject(ctx, ReasonMalformed, err)
		case token == "":
			return withoutToken(ctx)
		}
		client := clientOf(ctx)
		if inPlainText(client) {
			return access.Principal{}, t.reject(ctx, ReasonPlaintext, fault.New(fault.Unauthenticated, "a token is accepted only over TLS or on loopback").
				WithHint("connect with TLS, and replace this token, because it was sent unencrypted"))
		}
		who, err := t.Authenticate(ctx, token)
		if probation, ok := client.AuthInfo.(*Probation); ok && err == nil {
			probation.end()
		}
		return who, err
	}
}

// clientOf returns the connection of a call, which is empty for a call from within the process.
func clientOf(ctx context.Context) *peer.Peer {
	if client, ok := peer.FromContext(ctx); ok {
		return client
	}
	return &peer.Peer{}
}

// inPlainText reports whether a call crossed a network without TLS.
func inPlainText(client *peer.Peer) bool {
	if client.AuthInfo != nil && client.AuthInfo.AuthType() == (credentials.TLSInfo{}).AuthType() {
		return false
	}
	ip := addressOf(client.Addr)
	return ip.IsValid() && !ip.IsLoopback()
}

// Authenticate returns the principal of a token. The error never contains the token.
func (t *Tokens) Authenticate(ctx context.Context, token string) (access.Principal, error) {
	isJWT := t.JWT != nil && strings.Count(token, ".") == 2
	switch policy, stored, err := t.lookup(ctx, token, false); {
	case err != nil && !isJWT:
		return access.Principal{}, err
	case err == nil && stored != nil:
		return t.admit(ctx, policy, stored)
	}
	if isJWT {
		who, err := t.JWT(ctx, token)
		if fault.Is(err, fault.Unauthenticated) {
			err = t.reject(ctx, reasonJWT, err)
		}
		return who, err
	}
	if err := rbac.CheckToken(token); err != nil && !rbac.IsUUID(token) {
		return access.Principal{}, t.reject(ctx, ReasonMalformed, err)
	}
	return t.authenticateRecent(ctx, token)
}

// lookup returns the record of a token, or nil, and the policy that decides on it.
func (t *Tokens) lookup(ctx context.Context, token string, latest bool) (*rbac.Policy, *rbac.Token, error) {
	policy := t.Policy()
	if stored := policy.Lookup(token); t.Locate == nil || stored != nil && stored.IsRegional() {
		return policy, stored, nil
	}
	return t.Locate(ctx, token, latest)
}

// authenticateRecent authenticates a token that this node does not know, but that another node may just have
// created. Only a failure is charged, so the requests of an address take turns to wait for recent writes: the failures
// of the first ones then stop the others. A node without a leader uses the policy that it has.
func (t *Tokens) authenticateRecent(ctx context.Context, token string) (access.Principal, error) {
	source := Source(ctx)
	if t.limits.exhausted(source) {
		return access.Principal{}, t.limited(ctx)
	}
	bounded, cancel := context.WithTimeout(ctx, election.Timeout(t.ElectionTimeout).Extend(catchUpTimeout, 0.5))
	defer cancel()
	select {
	case <-bounded.Done():
	case t.limits.turnsOf(source) <- struct{}{}:
		defer func() { <-t.limits.turnsOf(source) }() // after the charge
		switch {
		case t.CatchUp == nil || t.Policy().Lookup(token) != nil: // an earlier turn has brought it
		case t.limits.exhausted(source):
			return access.Principal{}, t.limited(ctx)
		default:
			_ = t.CatchUp(bounded)
		}
	}
	policy, stored, err := t.lookup(ctx, token, false)
	if err == nil && stored == nil {
		policy, stored, err = t.lookup(bounded, token, true)
	}
	if err != nil && t.limits.allow(source) {
		return access.Principal{}, fault.Wrap(fault.Unavailable, err, "this server does not know the token, and cannot ask the group for it").
			WithHint("try again, or use another region").WithRetryAfter(time.Second)
	} else if err != nil {
		return access.Principal{}, t.limited(ctx)
	}
	return t.admit(ctx, policy, stored)
}

// admit returns the principal of a stored token, which may be nil, and records a failure.
func (t *Tokens) admit(ctx context.Context, policy *rbac.Policy, stored *rbac.Token) (access.Principal, error) {
	who, reason, err := t.accept(policy, stored)
	if err != nil {
		return who, t.reject(ctx, reason, err)
	}
	if t.Check == nil {
		return who, nil
	}
	switch err := t.Check(policy, stored); {
	case err == nil:
		return who, nil
	case fault.Is(err, fault.Unauthenticated):
		return access.Principal{}, t.reject(ctx, ReasonUnknown, err)
	default:
		return access.Principal{}, &SuspendedError{Principal: who, cause: err}
	}
}

// SuspendedError is the error for a valid token that Tokens.Check rejects for a time.
type SuspendedError struct {
	Principal access.Principal
	cause     error
}

func (e *SuspendedError) Error() string { return e.cause.Error() }

// Unwrap returns the error of the check.
func (e *SuspendedError) Unwrap() error { return e.cause }

// limited rejects an unknown token from an address that has had too many failures.
func (t *Tokens) limited(ctx context.Context) error {
	t.Failures.Count(ctx, ReasonLimited)
	return tooManyFailures(unknownToken())
}

// LocalToken returns the record of a caller's token, if this region has issued it. The accessor alone does not
// identify it, because other regions choose the accessors of the tokens that they share.
func LocalToken(policy *rbac.Policy, who *access.Principal) (*rbac.Token, bool) {
	t, ok := policy.Token(who.Credential.Accessor)
	if !ok || t.GetShared().GetOrigin() != who.Identity.GetShared().GetOrigin() {
		return nil, false
	}
	return t, true
}

// ExpiredToken is the cause of the error for a token that has expired. Name is the token's caller.
type ExpiredToken struct{ Name string }

func (ExpiredToken) Error() string { return "expired token" }

// accept returns the principal of a stored token, which may be nil, or why the token is not valid.
func (t *Tokens) accept(policy *rbac.Policy, stored *rbac.Token) (access.Principal, Reason, error) {
	var who *access.Principal
	if stored != nil {
		who = t.principal(policy, stored)
	}
	switch {
	case who == nil:
		return access.Principal{}, ReasonUnknown, unknownToken()
	case who.Credential.Expires != 0 && time.Now().UnixNano() >= who.Credential.Expires:
		return access.Principal{}, reasonExpired, fault.Wrap(fault.Unauthenticated, ExpiredToken{who.Name},
			"the token of %q expired at %s", who.Name, stored.GetExpires().AsTime().Format(time.RFC3339)).
			WithHint("run `supercluster login`, or create a new token with `supercluster token create`")
	}
	return *who, "", nil
}

// reject records a failed authentication, and returns the error for the caller.
func (t *Tokens) reject(ctx context.Context, reason Reason, cause error) error {
	if !t.limits.allow(Source(ctx)) {
		reason, cause = ReasonLimited, tooManyFailures(cause)
	}
	t.Failures.Count(ctx, reason)
	return cause
}

func unknownToken() error {
	return fault.New(fault.Unauthenticated, "the token is not valid in this region: it was revoked, has expired, or was issued by another region").
		WithHint("a token is only valid in the region that created it, and in those that it names if their tenant link accepts it; " +
			"run `supercluster login`, or create a new token with `supercluster token create`")
}

// principal returns the principal of a token, or nil if its tenant was deleted.
func (t *Tokens) principal(policy *rbac.Policy, stored *rbac.Token) *access.Principal {
	if stored.GetGrant() != nil { // it has no rights here, and there are too many to cache
		who := rbac.GrantedPrincipal(stored)
		return &who
	}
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
	cache.size.Add(int64(who.Rights.Size()))
	cache.byToken.Store(stored, &who)
	return &who
}
