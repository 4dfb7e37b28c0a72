package group

import (
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// checkRollouts fails while a store runs a rollout in a namespace. Rollouts do not move with their policies.
func checkRollouts(v *registry.View, in registry.NamespaceKey) error {
	for r := range v.Rollouts(in) {
		if r.Running() && !r.IsCopy() {
			return fault.New(fault.Conflict, "the rollout of %s is in progress; wait for it, or end it with `supercluster rollout`", r.Policy())
		}
	}
	return nil
}

// checkGateways fails if a gateway serves the hosts of another tenant here, which it does only in its home.
func checkGateways(v *registry.View, in registry.NamespaceKey) error {
	for g := range v.Gateways(in.Tenant, in.Namespace) {
		for _, served := range registry.ServedNamespaces(in, g.Message) {
			if g.Origin == nil && served.Tenant != in.Tenant {
				return fault.New(fault.Conflict, "gateway %q serves another tenant, and would stop doing so in a group; move it to another namespace",
					g.Message.GetName())
			}
		}
	}
	return nil
}
