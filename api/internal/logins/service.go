package logins

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"time"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/auth/oidc"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/sourcelimit"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// The APIs that have realms.
const (
	Vault  = "vault"
	Consul = "consul"
)

// Config holds the dependencies of a Service. Core, Views and Log are required.
type Config struct {
	Core  *core.Core
	Views core.Views
	// AllowLinkLocal allows login methods to connect to link-local addresses.
	AllowLinkLocal bool
	// IsServer, if set, reports the addresses of the region's servers, to which login methods must not connect.
	IsServer func(netip.AddrPort) bool
	// CheckToken may be nil.
	CheckToken TokenCheck
	// Failures returns the counter of failed authentications.
	Failures func() *authn.Failures
	Log      *slog.Logger
}

// Service reads and changes realms, and gives tokens their rights.
type Service struct {
	cfg       Config
	compilers map[string]Compiler
	evaluated cache[*Evaluated]
	inherited inheritedRights
	// providers has the keys of issuers, by whether their configuration is bound to a tenant.
	providers map[bool]*oidc.Providers
	keys      cache[oidc.Keys]
	clients   clients
	failures  *sourcelimit.Limiter[failureKey]
	// trusted has the addresses and scopes of Trust.
	trusted cache[struct{}]
	// usage has a *tenantUsage for each tenant that has changed a realm.
	usage sync.Map
}

// failureKey is the unit by which failed logins are limited.
type failureKey struct {
	source netip.Prefix
	scope  string
}

// failureBuckets is large, because an exhausted bucket also holds up the valid logins that share it.
const failureBuckets = 8192

// New returns a Service. Close ends the requests that its methods start.
func New(cfg Config) *Service {
	s := &Service{
		cfg: cfg, compilers: map[string]Compiler{},
		failures: sourcelimit.New[failureKey](failureBuckets, authn.FailuresPerSecond, authn.FailureBurst),
	}
	s.providers = map[bool]*oidc.Providers{false: s.newProviders(false), true: s.newProviders(true)}
	return s
}

// Close cancels the requests to issuers, and waits for them.
func (s *Service) Close() {
	for _, p := range s.providers {
		p.Close()
	}
	s.clients.close()
}

// Realm returns a realm as this node has it. Its namespace may not exist.
func (s *Service) Realm(api string, in registry.NamespaceKey) *Realm {
	store, err := s.cfg.Core.StoreOf(registry.NamespaceOf(in.Tenant, in.Namespace))
	if err != nil {
		return s.unavailable(api, in, err)
	}
	return s.realmOf(store, store.Reads.Current(), api, in)
}

// unavailable returns a realm that has nothing, because its store cannot be used.
func (s *Service) unavailable(api string, in registry.NamespaceKey, cause error) *Realm {
	v := s.cfg.Views.View()
	return &Realm{API: api, Name: registry.NamespaceOf(in.Tenant, in.Namespace), view: v, local: v, policy: v.Policy(), err: cause}
}

// Policy returns the access control records of the region, as this node has them.
func (s *Service) Policy() *rbac.Policy { return s.cfg.Views.View().Policy() }

// Latest returns a realm with every acknowledged change.
func (s *Service) Latest(ctx context.Context, api string, in registry.NamespaceKey) (r *Realm, err error) {
	err = core.WhileMoving(ctx, func() error {
		r, err = s.latest(ctx, api, in)
		return err
	})
	return r, err
}

func (s *Service) latest(ctx context.Context, api string, in registry.NamespaceKey) (*Realm, error) {
	store, err := s.cfg.Core.StoreOf(registry.NamespaceOf(in.Tenant, in.Namespace))
	if err == nil {
		err = store.Reads.CatchUp(ctx)
	}
	if err != nil {
		return nil, err
	}
	r := s.Realm(api, in)
	return r, r.check()
}

// Throttle rejects a login from an address that has had too many failures. With a scope, such as a role, only
// the failures in that scope count, so that one client behind a load balancer does not lock out the others.
func (s *Service) Throttle(ctx context.Context, scope ...string) error {
	if !s.Limited(ctx, scope...) {
		return nil
	}
	s.count(ctx, authn.ReasonLimited)
	return TooManyFailures()
}

// TooManyFailures returns the error of Throttle.
func TooManyFailures() error {
	return fault.New(fault.Busy, "too many failed logins from this address").WithRetryAfter(time.Second)
}

// Limited reports whether Throttle would reject a login.
func (s *Service) Limited(ctx context.Context, scope ...string) bool {
	return s.failures.Exhausted(failureOf(ctx, scope))
}

func failureOf(ctx context.Context, scope []string) failureKey {
	return failureKey{authn.Source(ctx), strings.Join(scope, "/")}
}

// Charge is Failed for a further scope of the same login.
func (s *Service) Charge(ctx context.Context, scope ...string) {
	s.failures.Allow(failureOf(ctx, scope))
}

// Trust remembers that the address of the caller has logged in with a scope, which must be unique in the region.
func (s *Service) Trust(ctx context.Context, r *Realm, scope string) {
	s.trusted.put(r.tenant, authn.Source(ctx).String()+" "+scope, struct{}{}, 10)
}

// Trusts reports whether this node remembers a call of Trust for the address of the caller.
func (s *Service) Trusts(ctx context.Context, scope string) bool {
	_, ok := s.trusted.get(authn.Source(ctx).String() + " " + scope)
	return ok
}

// Failed charges a failed login to the address of the caller.
func (s *Service) Failed(ctx context.Context, scope ...string) {
	s.Charge(ctx, scope...)
	s.Rejected(ctx)
}

// Rejected counts a credential that was not accepted.
func (s *Service) Rejected(ctx context.Context) { s.count(ctx, authn.ReasonUnknown) }

func (s *Service) count(ctx context.Context, why authn.Reason) {
	if s.cfg.Failures != nil {
		s.cfg.Failures().Count(ctx, why)
	}
}
