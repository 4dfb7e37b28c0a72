package resource

import (
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// checkAllowed repeats a check that servers of release 0.5.0 do not make. plan is their response to a dry run.
func checkAllowed(stored *pb.Namespace, req *pb.SetSurvivalRequest, plan *pb.SetSurvivalResponse) error {
	if stored.GetSurvive() != pb.Survive_SURVIVE_REGION {
		return nil
	}
	if req.GetSurvive() == pb.Survive_SURVIVE_NODE {
		return registry.CheckSurviveNode(req)
	}
	after := &pb.Namespace{Survive: req.GetSurvive(), Regions: req.GetRegions(), Witness: req.GetWitness()}
	if len(plan.GetRegions()) > 0 { // the document can have IDs or former names
		after.Witness = plan.GetWitness()
		after.Regions = slices.DeleteFunc(slices.Clone(plan.GetRegions()), func(name string) bool { return name == plan.GetWitness() })
	}
	if registry.HasSurvival(stored, after) {
		return nil
	}
	return registry.CheckMemberChange(req, stored, after)
}

// CheckSafeReturn keeps a server of release 0.5.0 from turning `survive` off, because it leaves the secrets unreadable that have
// changed in the group.
func CheckSafeReturn(ctx context.Context, c *cli.Client, req *pb.SetSurvivalRequest) error {
	if req.GetSurvive() != pb.Survive_SURVIVE_NODE || !c.RunsPreviousRelease(ctx) {
		return nil
	}
	stored, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: record.KindNamespace.Name(), Tenant: req.GetTenant(), Name: req.GetNamespace(),
	})
	if err != nil || stored.GetResource().GetNamespace().GetSurvive() != pb.Survive_SURVIVE_REGION {
		return err
	}
	return fault.New(fault.Unsupported, "the server runs release 0.5.0, which can leave secrets unreadable when it turns `survive` off").
		WithHint("upgrade all regions of the group first")
}
