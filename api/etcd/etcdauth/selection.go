package etcdauth

import (
	"cmp"
	"crypto/x509"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/valid"
)

var (
	defaultNamespace = registry.NamespaceOf("", "")
	// unselected stands for a namespace that a credential does not specify.
	unselected registry.NamespaceKey
)

// split separates TENANT/NAMESPACE/REST. A text without a slash specifies no namespace.
func split(text string) (in registry.NamespaceKey, rest string, ok bool) {
	tenant, rest, qualified := strings.Cut(text, "/")
	if !qualified {
		return unselected, text, true
	}
	namespace, rest, ok := strings.Cut(rest, "/")
	if !ok || !valid.IsLabel(tenant) || !valid.IsLabel(namespace) {
		return unselected, "", false
	}
	return registry.NamespaceKey{Tenant: tenant, Namespace: namespace}, rest, true
}

func join(in registry.NamespaceKey, rest string) string {
	return in.Tenant + "/" + in.Namespace + "/" + rest
}

// selectorSuffix ends the DNS name NAMESPACE.TENANT.etcd.internal, by which a certificate selects a namespace.
const selectorSuffix = ".etcd.internal"

// named returns the namespace that a certificate names, if any: in a DNS name, or else in a common name
// TENANT/NAMESPACE/NAME. leaf may be nil.
func named(leaf *x509.Certificate) (in registry.NamespaceKey, err error) {
	if leaf == nil {
		return unselected, nil
	}
	for _, name := range leaf.DNSNames {
		labels, ok := strings.CutSuffix(name, selectorSuffix)
		namespace, tenant, _ := strings.Cut(labels, ".")
		if !ok || !valid.IsLabel(tenant) || !valid.IsLabel(namespace) {
			continue // such as node1.etcd.internal
		}
		found := registry.NamespaceKey{Tenant: tenant, Namespace: namespace}
		if in != unselected && in != found {
			return unselected, errAmbiguous
		}
		in = found
	}
	common, _, _ := split(leaf.Subject.CommonName)
	return cmp.Or(in, common), nil
}

// granted returns the only namespace in which a principal has permissions on keys. A permission in a whole
// tenant or region stands for its default namespace, so that creating a namespace never changes the result.
// With regionOnly, the bindings of tenants do not count.
func granted(p *access.Principal, regionOnly bool) (in registry.NamespaceKey, err error) {
	if p.Role >= access.RoleReader {
		in = registry.NamespaceOf(p.Tenant, p.Namespace)
	}
	for _, s := range p.Rights.Sources() {
		if !s.Rules.Covers(access.KindKV) || regionOnly && s.Tenant != access.AllTenants {
			continue
		}
		for i := range max(len(s.Namespaces), 1) {
			found := defaultNamespace
			if s.Tenant != access.AllTenants {
				found.Tenant = s.Tenant
			}
			if len(s.Namespaces) > 0 {
				found.Namespace = s.Namespaces[i]
			}
			if in != unselected && in != found {
				return unselected, errAmbiguous
			}
			in = found
		}
	}
	return in, nil
}

// home returns the namespace of a principal that has no permissions on keys.
func home(p *access.Principal) registry.NamespaceKey {
	tenant := cmp.Or(p.Tenant, p.Identity.GetTenant())
	if tenant == access.AllTenants {
		tenant = ""
	}
	return registry.NamespaceOf(tenant, p.Namespace)
}

// errAmbiguous names no namespace, because it may be that of another tenant.
var errAmbiguous = fault.New(fault.Invalid, "the credential matches more than one namespace: "+
	"select one with the user name TENANT/NAMESPACE/NAME, or with one DNS name NAMESPACE.TENANT%s in the certificate", selectorSuffix)

// claimed returns the namespace of a certificate that names none. user is the user of the default namespace
// that has its common name, or nil.
//
// Any tenant can bind any certificate, so what the region's administrators have set up takes precedence.
// Among tenants, nothing shows which one owns the certificate. Choosing one would let it receive the keys of
// another, so several claims are an error.
func claimed(p *access.Principal, user *account) (registry.NamespaceKey, error) {
	in, err := granted(p, true)
	if err == nil && in == unselected && (user == nil || !user.RegionWide) {
		in, err = granted(p, false)
	}
	switch {
	case err != nil || user == nil:
		return in, err
	case in != unselected && in != defaultNamespace:
		return unselected, errAmbiguous
	default:
		return defaultNamespace, nil
	}
}

// mayEnter rejects a principal that names a namespace in which it has no permission. Otherwise, the calls
// that every authenticated caller may make would tell it about the namespaces of others.
func mayEnter(p *access.Principal, in registry.NamespaceKey) error {
	covers := func(s *access.Source) bool {
		return (s.Tenant == access.AllTenants || s.Tenant == in.Tenant) && (len(s.Namespaces) == 0 || slices.Contains(s.Namespaces, in.Namespace)) &&
			(s.Rules.Covers(access.KindKV) || s.Rules.Covers(access.KindLease) || s.Rules.Covers(access.KindEtcdUser))
	}
	if p.Role >= access.RoleReader || slices.ContainsFunc(p.Rights.Sources(), covers) {
		return nil
	}
	return fault.Deny(p.Name, "it has no permission on the keys of tenant %q, namespace %q", in.Tenant, in.Namespace)
}
