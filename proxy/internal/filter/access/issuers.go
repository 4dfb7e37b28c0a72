package access

import (
	"cmp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/policy"
)

// ForeignIssuers limits where the policies of other namespaces than the proxy's can make it connect to.
type ForeignIssuers struct {
	// Own is the namespace of the proxy.
	Own registry.NamespaceKey
	// URLs are the allowed values of `jwt.keys.url`, and of an issuer whose keys are discovered.
	URLs []string
}

// check fails if a policy needs a URL that is not allowed. Nil allows all.
func (f *ForeignIssuers) check(p *pb.Access) error {
	if f == nil || registry.NamespaceOf(p.GetTenant(), p.GetNamespace()) == f.Own {
		return nil
	}
	urls := []string{p.GetLogin().GetIssuer()}
	if j := p.GetJwt(); !policy.ProxyVerifies(j) {
		urls = append(urls, cmp.Or(j.GetKeys().GetUrl(), j.GetIssuer()))
	}
	for _, url := range urls {
		if url != "" && !slices.Contains(f.URLs, url) {
			return fault.New(fault.Denied, "the access policy %s/%s needs keys from %s, which --foreign-issuers does not list", p.GetNamespace(), p.GetName(), url)
		}
	}
	return nil
}
