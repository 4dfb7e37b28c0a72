package resource

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/secretspec"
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

// checkOmissions rejects the documents that omit a stored protection, which a server of release 0.5.0 would remove.
func (r *applyRun) checkOmissions(ctx context.Context, all []applied) error {
	omitting := slices.DeleteFunc(slices.Clone(all), func(x applied) bool { return !registry.OmitsProtection(x.Message) })
	call, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
	defer cancel()
	if len(omitting) == 0 || !r.c.RunsPreviousRelease(call) {
		return nil
	}
	for _, x := range omitting {
		call, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
		err := checkOmission(call, r.c, x)
		cancel()
		if err != nil {
			return stopped(err, 0, len(all), x)
		}
	}
	return nil
}

// checkOmission compares one document with the stored record. A caller who may not read that still replaces it.
func checkOmission(ctx context.Context, c *cli.Client, x applied) error {
	got, err := storedResource(ctx, c, x)
	if fault.Is(err, fault.NotFound) || fault.Is(err, fault.Denied) {
		return nil
	}
	if err != nil {
		return err
	}
	written := registry.ResourceOf(x.Kind, x.Message)
	route := got.GetResource().GetService().GetMetadata()[registry.RouteMark]
	if route != "" && route == written.GetService().GetMetadata()[registry.RouteMark] { // the URLs in `to` state whether it has TLS
		return nil
	}
	if err := registry.KeepVersions(got.GetResource().GetSecret(), x.Message); err != nil {
		return err
	}
	dropSmallLimits(got.GetResource().GetSecret())
	harmless := slices.Concat(removalsOf(written), removalsOf(registry.Replacement(got.GetResource())))
	for _, field := range removalsOf(registry.Replacement(written)) {
		if !slices.ContainsFunc(harmless, func(name string) bool { return strings.HasPrefix(field+".", name+".") }) {
			return fault.Field(x.Kind.Name()+"."+field, "is omitted, so the write would remove it").
				WithHint("copy it from `supercluster get %s %s`; if the removal is intended, add `remove: [%s]`",
					x.Kind.Name(), x.Item().Name, field)
		}
	}
	return nil
}

// dropSmallLimits clears the settings of a secret whose defaults keep at least as much.
func dropSmallLimits(s *pb.Secret) {
	if s != nil && s.GetMaxVersions() <= secretspec.DefaultMaxVersions {
		s.MaxVersions = 0
	}
	if s.GetRotation() != nil && s.GetRotation().GetOverlap().AsDuration() <= secretspec.DefaultOverlap {
		s.Rotation.Overlap = nil
	}
}

func removalsOf(r *pb.Resource) []string {
	return slices.Concat(r.GetService().GetRemove(), r.GetSecret().GetRemove())
}

// checkPutOmission is checkOmissions for the document of `put`.
func checkPutOmission(ctx context.Context, c *cli.Client, kind string, m proto.Message) error {
	if !registry.OmitsProtection(m) || !c.RunsPreviousRelease(ctx) {
		return nil
	}
	return checkOmission(ctx, c, applied{Kind: record.KindNamed(kind), Message: m})
}
