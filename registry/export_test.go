package registry

// Serves reports whether a proxy of a tenant, by the name in its certificate, may be a gateway that has hosts of another tenant.
func (v *View) Serves(own, proxy, tenant string) bool {
	for in := range v.GatewaysServing(tenant, proxy) {
		if in.Tenant == own {
			return true
		}
	}
	return false
}
