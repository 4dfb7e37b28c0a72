package access

import (
	"cmp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/policy"
)

// ForeignIssuers limits where the policies of other namespaces than the proxy's can make it connect to.
type ForeignIssuers struct {
	// Own is the namespace of the proxy.
	Own registry.NamespaceKey
	// URLs are the allowed values of `jwt.keys.url`, of `external.origin`, and of an issuer whose keys are discovered.
	URLs []string
}

// check fails if a policy needs a URL that is not allowed. Nil allows all.
func (f *ForeignIssuers) check(l *pb.BuiltinAccessLevel) error {
	p := l.GetCredentials().GetPolicy()
	in := registry.NamespaceOf(p.GetTenant(), p.GetNamespace())
	if tenant, namespace, ok := strings.Cut(l.GetOwner(), "/"); ok {
		in = registry.NamespaceOf(tenant, namespace)
	}
	if f == nil || in == f.Own {
		return nil
	}
	if origin := l.GetExternal().GetSettings().GetOrigin(); origin != "" && !slices.Contains(f.URLs, origin) {
		return fault.New(fault.Denied, "an access policy of namespace %s calls %s, which --foreign-issuers does not list", in.Namespace, origin)
	}
	urls := []string{p.GetLogin().GetIssuer()}
	if j := p.GetJwt(); !policy.ProxyVerifies(j) {
		urls = append(urls, cmp.Or(j.GetKeys().GetUrl(), j.GetIssuer()))
	}
	for _, url := range urls {
		if url != "" && !slices.Contains(f.URLs, url) {
			return fault.New(fault.Denied, "the access policy %s/%s needs keys from %s, which --foreign-issuers does not list",
				in.Namespace, p.GetName(), url)
		}
	}
	return nil
}
