package streams

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// Call describes a stream that was admitted.
type Call struct {
	Caller *core.Caller
	Rule   *core.Rule
	// Version is the guard's version from before the caller was authenticated.
	Version Version
	// Abort unblocks the sends and receives of the stream. It must not block. It is called at most
	// once, and not after Close.
	Abort func(cause error)
}

// Stream is an open stream that a Guard watches.
type Stream struct {
	guard      *Guard
	call       Call
	credential access.Credential
	ctx        context.Context
	cancel     context.CancelCauseFunc

	// checked is Version.all of the last check that the stream passed.
	checked   atomic.Uint64
	principal atomic.Pointer[access.Principal]
	cause     atomic.Pointer[fault.Error]

	// mu is held during a check, and guards the fields below.
	mu sync.Mutex
	// version is that of the last check that the stream passed.
	version Version
	closed  bool
}

// nobody is the principal of a stream that was ended.
var nobody = &access.Principal{}

// Open starts to watch a stream, and makes its caller follow changes of its permissions. The caller
// of Open must call Close.
func (g *Guard) Open(ctx context.Context, call Call) *Stream {
	s := &Stream{guard: g, call: call, credential: call.Caller.Principal.Credential, version: call.Version}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	s.checked.Store(call.Version.all)
	s.principal.Store(&call.Caller.Principal)
	call.Caller.Latest = s.latest
	g.add(s)
	s.refresh() // a sweep may have run since the caller was authenticated
	return s
}

// Context returns a context that also ends when the caller loses access.
func (s *Stream) Context() context.Context { return s.ctx }

// Close stops watching the stream. It returns the reason if the guard ended the stream.
func (s *Stream) Close() error {
	s.guard.remove(s)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.cancel(nil)
	return s.Err()
}

// Err returns the reason for which the guard ended the stream, or nil.
func (s *Stream) Err() error {
	if cause := s.cause.Load(); cause != nil {
		return cause
	}
	return nil
}

// Verify returns an error if the current policy does not allow the stream. If nothing has changed,
// it takes no lock.
func (s *Stream) Verify() error {
	s.refresh()
	return s.Err()
}

func (s *Stream) latest() *access.Principal {
	s.refresh()
	return s.principal.Load()
}

func (s *Stream) refresh() {
	if s.checked.Load() == s.guard.observe().version.all && !s.expired() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.check(time.Now().Add(authenticateTimeout))
}

func (s *Stream) expired() bool {
	return s.credential.Expires != 0 && time.Now().UnixNano() >= s.credential.Expires
}

// check ends the stream unless the current policy allows it. The caller holds mu.
func (s *Stream) check(deadline time.Time) {
	if s.closed || s.cause.Load() != nil {
		return
	}
	now := s.guard.observe()
	why, err := s.checkCredential(now)
	if err == nil && s.affected(now) {
		why, err = s.checkPermissions(deadline)
	}
	if err != nil {
		s.end(why, err)
		return
	}
	s.version = now.version
	s.checked.Store(now.version.all)
}

// affected reports whether the caller must be authenticated again. Listing its roles costs much less
// than compiling them, and most changes concern few callers.
func (s *Stream) affected(now *observation) bool {
	p := s.principal.Load()
	switch {
	case s.version.rules == now.version.rules:
		return false
	case s.version.settings != now.version.settings || p.Identity == nil || p.Credential.Granted:
		return true
	}
	return !slices.EqualFunc(p.Rights.Sources(), now.policy.Sources(p.Identity), func(x *access.Source, y access.Source) bool {
		return sameSource(x, &y)
	})
}

// checkCredential does not authenticate again, because an unknown token would make each of its
// streams wait for the leader.
func (s *Stream) checkCredential(now *observation) (reason, error) {
	const hint = "run `supercluster login`, or create a new token with `supercluster token create`"
	name := s.call.Caller.Principal.Name
	if s.expired() {
		at := time.Unix(0, s.credential.Expires).UTC().Format(time.RFC3339)
		return expired, fault.New(fault.Unauthenticated, "the token of %q expired at %s", name, at).WithHint(hint)
	}
	if s.credential.Accessor == "" {
		return "", nil
	}
	if valid := s.guard.cfg.Valid; valid != nil && s.credential.Granted {
		if ok, err := valid(s.credential.Accessor); ok || err != nil {
			return unauthenticated, err
		}
		return revoked, fault.New(fault.Unauthenticated, "the token of %q was revoked", name).WithHint(hint)
	}
	token, exists := now.policy.TokenOf(s.call.Caller.Principal.Identity, s.credential.Accessor)
	if !exists {
		return revoked, fault.New(fault.Unauthenticated, "the token of %q was revoked", name).WithHint(hint)
	}
	if _, exists := now.policy.TenantName(token.GetTenantId()); !exists {
		return revoked, fault.New(fault.Unauthenticated, "the tenant of %q was deleted", name).WithHint(hint)
	}
	return "", nil
}

// checkPermissions authenticates the caller again. If its roles differ, it repeats the decisions of
// the call.
func (s *Stream) checkPermissions(deadline time.Time) (reason, error) {
	ctx, cancel := context.WithDeadline(context.WithoutCancel(s.ctx), deadline)
	defer cancel()
	p, err := s.guard.cfg.Principal(ctx)
	if fault.Is(err, fault.Busy) { // many streams of one client can exceed the limit on failures
		err = fault.New(fault.Unauthenticated, "the credential of %q is not valid any more", s.call.Caller.Principal.Name)
	}
	if err != nil {
		return unauthenticated, err
	}
	if sameRoles(&p, s.principal.Load()) {
		return "", nil
	}
	// A separate caller, so that these decisions are neither recorded nor charged.
	again := &core.Caller{Principal: p}
	decided, omitted := s.call.Caller.Decided()
	rule := s.call.Rule.Request(&p)
	for _, d := range append(slices.Clip(decided), core.Decided{Request: rule, Allowed: true}) {
		if d.Allowed && d.Shortened {
			omitted++
		} else if d.Allowed && !p.Allows(d.Request) {
			return denied, again.Decide(d.Request)
		}
	}
	if omitted > 0 && !p.Retains(s.principal.Load()) {
		return denied, fault.New(fault.Unavailable, "the roles of %q changed", p.Name).WithHint("open the stream again")
	}
	s.principal.Store(&again.Principal)
	return "", nil
}

func sameRoles(a, b *access.Principal) bool {
	return a.Name == b.Name && a.Role == b.Role && a.Tenant == b.Tenant && a.Namespace == b.Namespace &&
		slices.EqualFunc(a.Rights.Sources(), b.Rights.Sources(), sameSource)
}

func sameSource(x, y *access.Source) bool {
	return x.Rules == y.Rules && x.Tenant == y.Tenant && x.Binding == y.Binding && slices.Equal(x.Namespaces, y.Namespaces)
}

func (s *Stream) end(why reason, err error) {
	original, ok := fault.As(err)
	if !ok {
		original = fault.Wrap(fault.Unavailable, err, "cannot authenticate the caller again").WithHint("open the stream again")
	}
	cause := *original
	cause.Message = "the stream was closed: " + cause.Message
	if cause.Kind == fault.Unauthenticated && why == denied {
		why = unauthenticated
	}
	s.cause.Store(&cause)
	s.principal.Store(nobody)
	s.guard.count(s.ctx, why, 1)
	s.call.Abort(&cause)
	s.cancel(&cause)
}
