package resource

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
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
