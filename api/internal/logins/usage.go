package logins

import (
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
)

const (
	// maxTenantBytes limits the tokens of a tenant, and separately the objects of all its realms.
	maxTenantBytes = 256 << 20
	// measureEvery is how much a node writes between two measurements. It does not see the writes of other
	// nodes meanwhile, so each node can exceed the limit by that much.
	measureEvery = maxTenantBytes / 32
	// measureWhenFull is the shortest time between two measurements at the limit.
	measureWhenFull = time.Second
)

// usage estimates the size of some records, because measuring it reads all of them.
type usage struct {
	mu              sync.Mutex
	measured, added int
	at              time.Time
}

// take adds to the size, and reports whether there was room.
func (u *usage) take(size int, now time.Time, measure func() int) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	fits := func() bool { return u.measured+u.added+size <= maxTenantBytes }
	if u.at.IsZero() || u.added >= measureEvery || !fits() && now.Sub(u.at) >= measureWhenFull {
		u.measured, u.added, u.at = measure(), 0, now
	}
	if !fits() {
		return false
	}
	u.added += size
	return true
}

// tenantUsage keeps tokens apart from objects, so that logins cannot prevent the change of a policy.
type tenantUsage struct{ tokens, objects usage }

func (s *Service) usageOf(r *Realm) *tenantUsage {
	tenant := struct {
		id      uint32
		inGroup bool
	}{r.tenant, r.store != s.cfg.Core}
	u, ok := s.usage.Load(tenant)
	if !ok {
		u, _ = s.usage.LoadOrStore(tenant, &tenantUsage{})
	}
	return u.(*tenantUsage)
}

// tenantPrefix starts the names of all realms of the tenant.
func (r *Realm) tenantPrefix() string { return fmt.Sprintf("%s%08x/", rbac.RealmPrefix, r.tenant) }

func (r *Realm) measureTokens() (size int) {
	for t := range r.policy.Granted(r.tenantPrefix()) {
		size += proto.Size(t.StoredToken)
	}
	return size
}

func (r *Realm) measureObjects() (size int) {
	for s := range r.policy.Settings(r.tenantPrefix()) {
		size += len(s.Value)
	}
	return size
}

// reserveTokens fails if the tenant has no room for its tokens to grow.
func (d *Draft) reserveTokens(growth int) error {
	if growth <= 0 || d.usage.tokens.take(growth, time.Now(), d.measureTokens) {
		return nil
	}
	return fault.New(fault.Exhausted, "the tokens and secret IDs of a tenant can have at most %s in total", fault.Size(maxTenantBytes)).
		WithHint("shorten their lifetimes or their metadata, or revoke some")
}

// reserveObjects fails if the tenant has no room for the objects of the draft.
func (d *Draft) reserveObjects() error {
	if d.growth <= 0 || d.usage.objects.take(d.growth, time.Now(), d.measureObjects) {
		return nil
	}
	return fault.New(fault.Exhausted, "the policies, login methods and roles of a tenant can have at most %s in total", fault.Size(maxTenantBytes))
}
