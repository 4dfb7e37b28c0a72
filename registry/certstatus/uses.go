package certstatus

import (
	"supercluster/registry"
)

// Uses returns the gateways that name each certificate, whether or not it exists.
func Uses(v *registry.View) map[registry.Ref][]registry.GatewayKey {
	uses := map[registry.Ref][]registry.GatewayKey{}
	for tenant := range v.Tenants() {
		for namespace := range v.Namespaces(tenant.GetName()) {
			in := registry.NamespaceOf(tenant.GetName(), namespace.GetName())
			for g := range v.Gateways(in.Tenant, in.Namespace) {
				for _, name := range registry.CertificatesOf(g.Message) {
					ref := registry.CertificateRef(in, name)
					uses[ref] = append(uses[ref], registry.GatewayKey{NamespaceKey: in, Name: g.Message.GetName()})
				}
			}
		}
	}
	return uses
}
