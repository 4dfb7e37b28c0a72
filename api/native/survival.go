package native

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// checkPlacing rejects a change of a placement that would bypass a group. home is zero for a deletion.
func (api *API) checkPlacing(ctx context.Context, in registry.NamespaceKey, prefix string, home [16]byte) error {
	if api.cfg.Adopter == nil || !api.cfg.Views.View().PeersWithGroup() {
		return nil
	}
	if err := api.core.Reads.CatchUp(ctx); err != nil {
		return err
	}
	tenant, namespace, exists := api.cfg.Views.View().NamespaceIDs(in.Tenant, in.Namespace)
	if !exists { // the same file creates it, or the write fails
		return nil
	}
	space := adoption.Space{Tenant: tenant, Namespace: namespace}
	return api.cfg.Adopter.CheckPlacing(space, in.Namespace, strings.TrimPrefix(prefix, "/"), home)
}

// checkLeaving rejects the removal of a group that is in use or of its member, or with a tenant the end of their link.
func (api *API) checkLeaving(ctx context.Context, region [16]byte, tenant uint32) error {
	if v := api.cfg.Views.View(); api.cfg.Adopter == nil || !v.PeersWithGroup() && !ofGroup(v) {
		return nil
	}
	if err := api.core.Reads.CatchUp(ctx); err != nil {
		return err
	}
	return api.cfg.Adopter.CheckLeaving(region, tenant)
}

// withSurvival returns a namespace with the fields that follow from its home. They are not stored.
func (api *API) withSurvival(n *pb.Namespace) *pb.Namespace {
	v := api.cfg.Views.View()
	tenant, namespace, _ := v.NamespaceIDs(n.GetTenant(), n.GetName())
	group, ok := api.core.Reads.GroupOf(tenant, namespace)
	if !ok {
		return n
	}
	n = proto.CloneOf(n)
	n.Survive = pb.Survive_SURVIVE_REGION
	for _, id := range group.GetMembers() {
		name := id
		if member, known := v.RegionNamed(id); known && member.IsLocal() {
			name = v.CurrentName()
		} else if known {
			name = member.Name
		}
		if id == group.GetWitness() {
			n.Witness = name
		} else {
			n.Regions = append(n.Regions, name)
		}
	}
	slices.Sort(n.Regions)
	return n
}

// showSurvival is withSurvival for the current version of a resource of any kind.
func (api *API) showSurvival(r *pb.Resource) {
	if n := r.GetNamespace(); n != nil {
		r.Value = &pb.Resource_Namespace{Namespace: api.withSurvival(n)}
	}
}

// checkSurvival rejects the write of a namespace that asks for another setting. The change can take longer than a call.
func (api *API) checkSurvival(ctx context.Context, in *pb.Namespace) error {
	if in.GetSurvive() == pb.Survive_SURVIVE_UNSPECIFIED && len(in.GetRegions()) == 0 && in.GetWitness() == "" {
		return nil
	}
	ref := registry.RefTo(record.KindNamespace, in.GetTenant(), "", in.GetName())
	if !core.CallFrom(ctx).Principal.Allows(core.About(access.VerbCreate, ref)) { // the write is denied, and must reveal nothing
		return nil
	}
	if _, err := registry.Normal(ref.Kind, in); err != nil {
		return err
	}
	if registry.HasSurvival(api.withSurvival(&pb.Namespace{Tenant: ref.Tenant, Name: ref.Name}), in) {
		return nil
	}
	return fault.Field("namespace.survive", "differs from the current setting, and this call cannot change it").
		WithHint("use `supercluster apply`, `supercluster namespace federate --survive` or the call SetSurvival")
}
