package group

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// A group that was restored from a backup has forgotten the namespaces that joined it later. Their regions still hold them for the
// group, so no store serves them until an operator decides between an empty store and a later backup.

// hasForgotten reports whether this region holds a namespace for a change that the restored group does not know.
func (r *replica) hasForgotten(ns registry.NamespaceKey) bool {
	h := r.host
	all, err := r.load()
	if err != nil || r.history == 0 || all.of(ns).State != stateOff {
		return false
	}
	view := h.cfg.Views.View()
	tenant, namespace, exists := view.NamespaceIDs(ns.Tenant, ns.Namespace)
	return exists && view.Hold(ns) > max(all.of(ns).ID, adoption.RetirementHold) &&
		h.cfg.Federation.Homes().Home(tenant, namespace, "").Region == idOf(r.doc.GetId())
}

func errForgotten(ns registry.NamespaceKey) error {
	return fault.Wrap(fault.Unavailable, record.ErrHeld, "the group was restored from a backup that lacks namespace %q; nothing was changed",
		ns.Namespace).WithHint("`supercluster federation status` shows where its data is, and how to serve it again")
}

// forgottenProblems reports each namespace that the group has forgotten.
func (r *replica) forgottenProblems() (problems []*pb.FederationProblem) {
	h, view := r.host, r.host.cfg.Views.View()
	for tenant := range view.Tenants() {
		for ns := range view.Namespaces(tenant.GetName()) {
			if !r.hasForgotten(registry.NamespaceOf(tenant.GetName(), ns.GetName())) {
				continue
			}
			problems = append(problems, &pb.FederationProblem{
				Code: "survival-forgotten",
				Summary: fmt.Sprintf("namespace %s/%s is unavailable, because the group was restored from a backup that lacks it; %s; "+
					"restore the group from there, or run the command, which starts the namespace without its keys, secrets and logins",
					tenant.GetName(), ns.GetName(), h.whereLostDataIs()),
				Command: fmt.Sprintf("supercluster namespace federate %s --tenant %s --home %s --survive region",
					ns.GetName(), tenant.GetName(), h.name(cmp.Or(r.current().preferred, h.self))),
			})
		}
	}
	return problems
}

// whereLostDataIs names the newest replica that was kept after a restore, if there is one.
func (h *Host) whereLostDataIs() string {
	all := h.allKept()
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(all))) {
		if k := all[id]; k.Reason == lostByRestore && !k.Destroyed {
			return fmt.Sprintf("look for its data in a later backup, or in the kept replicas, of which the newest is %s on server %s of region %s",
				k.Dir, k.Node, h.name(k.Region))
		}
	}
	return "look for its data in a later backup, or in a replica from before the restore"
}
