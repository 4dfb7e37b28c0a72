package authn

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"sync"
	"sync/atomic"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// CertificatePrefix starts the name of a caller whose certificate is in no list. It keeps a name in a
// certificate from being taken for that of a token or a login.
const CertificatePrefix = "certificate:"

// WithBindings extends a result of Identify with the roles that bindings grant to the names in the
// certificate. A certificate that no binding selects is left as it is, and so are those of operators and
// authenticators. If a list limits the certificate to a tenant, bindings apply only there.
func WithBindings(listed func(context.Context) (access.Principal, error), policy func() *rbac.Policy) func(context.Context) (access.Principal, error) {
	var cache atomic.Pointer[boundCertificates]
	return func(ctx context.Context) (access.Principal, error) {
		who, err := listed(ctx)
		leaf := ClientCertificate(ctx)
		if err != nil || leaf == nil || who.Role == access.RoleOperator || who.Role == access.RoleAuthenticator {
			return who, err
		}
		now, bound := policy(), cache.Load()
		if bound == nil || !now.SameRules(bound.policy) || bound.size.Load() >= maxCached {
			bound = &boundCertificates{policy: now}
			cache.Store(bound)
		}
		return bound.principal(leaf, who), nil
	}
}

// boundCertificates caches the principals of certificates for one version of the roles and bindings.
type boundCertificates struct {
	policy     *rbac.Policy
	principals sync.Map // certificateKey to access.Principal
	size       atomic.Int64
}

type certificateKey struct {
	hash   [sha256.Size]byte
	listed access.Principal
}

func (b *boundCertificates) principal(leaf *x509.Certificate, who access.Principal) access.Principal {
	key := certificateKey{sha256.Sum256(leaf.Raw), who}
	if cached, ok := b.principals.Load(key); ok {
		return cached.(access.Principal)
	}
	bound := who
	if bound.Role == access.RoleAnonymous {
		bound.Name = CertificatePrefix + bound.Name
	}
	bound.Identity = &pb.Identity{Name: bound.Name, Subjects: certificateSubjects(leaf)}
	if bound.Rights = RightsOf(b.policy, &bound); len(bound.Rights.Sources()) > 0 {
		who = bound
	}
	b.size.Add(int64(4 + bound.Rights.Size()))
	b.principals.Store(key, who)
	return who
}

// certificateSubjects returns the subjects that select a certificate. As in the lists, the form of a name
// determines which type of subject alternative name it matches.
func certificateSubjects(leaf *x509.Certificate) (all []*pb.Subject) {
	eachName(leaf, func(kind access.NameKind, name string) {
		if e := access.ParseEntry(name, false); e.Matches(kind) {
			all = append(all, &pb.Subject{Type: &pb.Subject_Certificate{Certificate: name}})
		}
	})
	return all
}

// RightsOf compiles what the bindings grant to a caller, within the tenant and namespace that it is
// limited to.
func RightsOf(policy *rbac.Policy, who *access.Principal) *access.Rights {
	return access.NewRights(confine(policy.Sources(who.Identity), who.Tenant, who.Namespace))
}
