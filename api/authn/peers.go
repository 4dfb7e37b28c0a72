package authn

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// PeerCallers authenticates the callers whose requests other regions forward. Their region is trusted
// for their name and groups, and can limit a call. Only this region's bindings, and the shared ones
// that it accepts, grant permissions. It must not be copied.
type PeerCallers struct {
	// Region is the name of this region.
	Region string
	// MapRole evaluates the built-in bindings. If it is nil, all calls are rejected.
	MapRole RoleMapper
	// Shared returns the federated namespaces of a tenant that is shared with a member. It may be nil.
	Shared func(region [16]byte, tenant uint32) []string
	// InGroup is set in a group, which has no bindings or tokens. Its callers have only the grant of their region.
	InGroup bool
	// Policy returns the current policy of this node.
	Policy func() *rbac.Policy
	// CatchUp waits until Policy covers all acknowledged writes.
	CatchUp func(context.Context) error

	mu sync.Mutex
	// rights caches the compiled bindings of policy, by a hash of the caller and its scope.
	rights map[[sha256.Size]byte]*access.Rights
	policy *rbac.Policy
	size   int
}

// Limits on callers from other regions.
const (
	maxPeerName   = 2048
	maxPeerGroups = 1000
)

// Principal returns the caller of a forwarded call, named NAME@REGION.
func (p *PeerCallers) Principal(ctx context.Context, f *federation.ForwardedCall) (access.Principal, error) {
	if err := p.check(f); err != nil {
		return access.Principal{}, err
	}
	if p.InGroup && f.Removal == nil {
		return p.groupCaller(ctx, f)
	}
	if who, restricted, err := p.restrictedCaller(ctx, f); restricted || err != nil {
		return who, err
	}
	claimed := peerRole(f)
	who := access.Principal{Name: f.Principal + "@" + f.OriginName, Role: p.MapRole(f, claimed), Identity: PeerIdentity(f)}
	if who.Role == access.RoleAnonymous || who.Role < min(claimed, access.RoleOperator) {
		// The bindings decide, and another node may just have changed them.
		if err := p.CatchUp(ctx); err != nil {
			return access.Principal{}, err
		}
	}
	policy := p.Policy()
	if f.Scope != nil {
		var exists bool
		if who.Tenant, exists = policy.TenantName(f.Tenant); !exists || f.Tenant == rbac.RegionID {
			return access.Principal{}, fault.New(fault.NotFound, "the tenant requested by region %q no longer exists", f.OriginName)
		}
		who.Namespace = f.Scope.GetNamespace()
	}
	who.Rights = p.rightsOf(policy, f, &who, p.memberGrant(policy, f), nil)
	return who, nil
}

// check rejects a call whose caller this region cannot accept.
func (p *PeerCallers) check(f *federation.ForwardedCall) error {
	switch {
	case p.MapRole == nil:
		return fault.New(fault.Unsupported, "this region does not accept calls from other regions")
	case len(f.Principal) > maxPeerName || len(f.Groups) > maxPeerGroups:
		return fault.New(fault.Invalid, "a caller from another region can have a name of at most %d bytes and at most %d groups", maxPeerName, maxPeerGroups)
	}
	return nil
}

// peerRole returns the role that the origin claims for a call. It only limits the role from the lists.
func peerRole(f *federation.ForwardedCall) access.Role {
	claimed, _ := claimedRole(f.Role, f.Scope)
	if claimed == access.RoleAuthenticator { // ranks below a reader but can write instances, so it is valid only in its own region
		return access.RoleAnonymous
	}
	return claimed
}

// PeerIdentity returns the identity by which bindings select the caller of a forwarded call.
func PeerIdentity(f *federation.ForwardedCall) *pb.Identity {
	region := hex.EncodeToString(f.Origin[:])
	id := &pb.Identity{Name: f.Principal + "@" + f.OriginName}
	if token := f.Scope.GetToken(); token != nil {
		id.Shared, id.Forwarder = token, region
	}
	add := func(s *pb.RegionSubject) {
		id.Subjects = append(id.Subjects, &pb.Subject{Type: &pb.Subject_Region{Region: s}})
	}
	add(&pb.RegionSubject{Name: region, Caller: f.Principal})
	for _, group := range f.Groups {
		add(&pb.RegionSubject{Name: region, Group: group})
	}
	return id
}

// rightsOf caches rightsWith. ceiling is nil or that of the link to the origin.
func (p *PeerCallers) rightsOf(policy *rbac.Policy, f *federation.ForwardedCall, who *access.Principal, grant access.Source, ceiling *access.RuleSet) *access.Rights {
	key := sha256.Sum256(fmt.Appendf(nil, "%x %q %q %q %q %q %q %q %q %q %t", f.Origin, f.Principal, f.Groups, who.Tenant, who.Namespace, grant.Tenant, grant.Role, grant.Namespaces,
		f.Scope.GetToken().GetOrigin(), f.Scope.GetToken().GetAccessor(), ceiling != nil))
	p.mu.Lock()
	if !policy.SameRules(p.policy) || p.size >= maxCached {
		p.policy, p.rights, p.size = policy, map[[sha256.Size]byte]*access.Rights{}, 0
	}
	cache := p.rights // of this policy, even if another call replaces p.rights during the compilation
	rights := cache[key]
	p.mu.Unlock()
	if rights == nil {
		rights = rightsWith(policy, who, grant, ceiling)
		p.mu.Lock()
		cache[key] = rights
		p.size += rights.Size()
		p.mu.Unlock()
	}
	return rights
}

// confine limits roles to a tenant, and with a namespace to that namespace. An empty tenant keeps all.
func confine(sources []access.Source, tenant, namespace string) []access.Source {
	if tenant == "" {
		return sources
	}
	var kept []access.Source
	for _, s := range sources {
		if s.Tenant != tenant && s.Tenant != access.AllTenants {
			continue
		}
		if namespace != "" {
			if len(s.Namespaces) > 0 && !slices.Contains(s.Namespaces, namespace) {
				continue
			}
			s.Namespaces = []string{namespace}
		}
		s.Tenant = tenant
		kept = append(kept, s)
	}
	return kept
}

// Hint describes the binding that would admit the caller of a denied call.
func (p *PeerCallers) Hint(f *federation.ForwardedCall) string {
	if p.Policy().Restricts(f.Tenant, f.Scope.GetToken()) {
		return p.restrictedHint(f)
	}
	region, why := f.OriginName, ""
	if f.RuleName != f.OriginName {
		region = hex.EncodeToString(f.Origin[:])
		why = "; the region is identified by its ID because its name is ambiguous or has changed since it joined, or because a member introduced it"
	}
	role := "reader"
	if claimed := peerRole(f); claimed >= access.RoleOperator {
		role = "editor"
	} else if claimed == access.RoleProxy {
		role = "proxy"
	}
	tenant, _ := p.Policy().TenantName(f.Tenant)
	// The name differs for each caller and role, so that following one hint does not undo another.
	name := sha256.Sum256(fmt.Appendf(nil, "%x %q %s", f.Origin, f.Principal, role))
	hint := fmt.Sprintf("to allow this, an administrator of region %q can limit this binding with `namespaces` or a narrower role, and apply "+
		"`{kind: binding, tenant: %q, name: peer-%x, roles: [%s], subjects: [{region: {name: %q, caller: %q}}]}`",
		p.Region, tenant, name[:4], role, region, f.Principal)
	switch {
	case f.Scope == nil:
		hint += fmt.Sprintf(", or add `operators: [%q]` to the configuration of each of its servers, "+
			"or %q for all callers from region %q; use `readers` for read-only access", f.Principal+"@"+region, "*@"+region, f.OriginName)
	case f.Scope.GetNamespace() != "":
		hint = fmt.Sprintf("region %q limits this call to namespace %q, so anything beyond it requires a tenant-wide binding there; otherwise, %s",
			f.OriginName, f.Scope.GetNamespace(), hint)
	}
	return hint + why
}
