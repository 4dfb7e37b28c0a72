package xds

import (
	"maps"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/valid"
)

// withStandIns adds to some changes the destinations of the denies whose sources have other stand-ins than before.
func withStandIns(before, now *registry.View, c registry.Changes) registry.Changes {
	changed, tenants := map[registry.ServiceKey]bool{}, map[string]bool{}
	compare := func(k registry.ServiceKey) {
		if !slices.Equal(intention.StandIns(before, k), intention.StandIns(now, k)) {
			changed[k], tenants[k.Tenant] = true, true
		}
	}
	renamed := map[registry.NamespaceKey]bool{} // an identity stops being a stand-in when a service gets its name
	for k := range c.Services {
		compare(k)
		_, existed := before.Service(k)
		if _, exists := now.Service(k); exists != existed {
			renamed[k.In()] = true
		}
	}
	for in := range renamed {
		for _, k := range registry.BorrowingIn(now, in) {
			compare(k)
		}
	}
	targets := map[registry.TargetKey]struct{}{}
	for tenant := range tenants {
		for ns := range now.Namespaces(tenant) {
			in := registry.NamespaceOf(tenant, ns.GetName())
			for i := range now.Intentions(in) {
				if k, _, ok := intention.DeniedService(in, i); !ok || !changed[k] {
					continue
				}
				target := in.Target(pb.TargetKind_TARGET_KIND_SERVICE, i.Message.GetDestination())
				if !valid.IsLabel(target.Name) { // an unreadable destination stands for all
					target = in.Target(pb.TargetKind_TARGET_KIND_NAMESPACE, "")
				}
				targets[target] = struct{}{}
			}
		}
	}
	if len(targets) > 0 {
		maps.Copy(targets, c.Targets) // c shares its maps with the caller
		c.Targets = targets
	}
	return c
}
