package resource

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// survivalStall is how long `apply` waits for a change of `survive` that makes no progress.
const survivalStall = 2 * time.Minute

// survivalFlags allow the changes that an outdated document would otherwise make by accident.
type survivalFlags struct{ memberChange, surviveNode bool }

func addSurvivalFlags(cmd *cobra.Command) *survivalFlags {
	f := &survivalFlags{}
	cmd.Flags().BoolVar(&f.memberChange, "allow-member-change", false, "let a namespace change the members of the group for all namespaces")
	cmd.Flags().BoolVar(&f.surviveNode, "allow-survive-node", false, "let a namespace that survives its region leave the group")
	return f
}

// checkSameMembers fails if two documents name different members, because all surviving namespaces of a region share one group.
func checkSameMembers(all []applied) error {
	var naming []*applied
	for i := range all {
		x := &all[i]
		n, _ := x.Message.(*pb.Namespace)
		if n.GetSurvive() != pb.Survive_SURVIVE_REGION || len(n.GetRegions()) == 0 && n.GetWitness() == "" {
			continue
		}
		for _, other := range naming {
			o := other.Message.(*pb.Namespace)
			both := len(n.GetRegions()) > 0 && len(o.GetRegions()) > 0
			if n.GetWitness() != o.GetWitness() || both && registry.DescribeMembers(n) != registry.DescribeMembers(o) {
				text := fmt.Sprintf("it has %s, but namespace %s has %s",
					registry.DescribeMembers(n), other.Name, registry.DescribeMembers(o))
				return fault.New(fault.Invalid, "%s", x.Problem(text)).
					WithHint("all surviving namespaces share one group; give them the same members, or name those in only one document")
			}
		}
		if len(naming) == 0 || len(naming) == 1 && len(n.GetRegions()) > 0 { // the others agree with these
			naming = append(naming, x)
		}
	}
	return nil
}

// takeSurvival moves the fields about survival out of the namespace documents, because no write of a namespace can change them.
// It checks the changes of the namespaces that exist.
func (r *applyRun) takeSurvival(ctx context.Context, all []applied) error {
	if err := checkSameMembers(all); err != nil {
		return err
	}
	for i := range all {
		x := &all[i]
		n, ok := x.Message.(*pb.Namespace)
		if !ok || n.GetSurvive() == pb.Survive_SURVIVE_UNSPECIFIED {
			continue
		}
		wanted := &pb.Namespace{Survive: n.GetSurvive(), Regions: n.GetRegions(), Witness: n.GetWitness()}
		n.Survive, n.Regions, n.Witness = pb.Survive_SURVIVE_UNSPECIFIED, nil, ""
		if err := r.checkSurvival(ctx, x, wanted); err != nil {
			return stopped(err, 0, len(all), *x)
		}
	}
	return nil
}

func (r *applyRun) checkSurvival(ctx context.Context, x *applied, wanted *pb.Namespace) error {
	ctx, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
	defer cancel()
	stored, err := storedResource(ctx, r.c, *x)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	if registry.HasSurvival(stored.GetResource().GetNamespace(), wanted) {
		return nil
	}
	x.survival = wanted
	// For a new namespace, the call only shows whether the caller may use it.
	req := r.survivalRequest(x)
	plan, failed := pb.NewMoveServiceClient(r.c.Conn).SetSurvival(ctx, req)
	switch {
	case err != nil && fault.Is(failed, fault.NotFound):
		return nil
	case failed != nil:
		return failed
	}
	if err := checkAllowed(stored.GetResource().GetNamespace(), req, plan); err != nil {
		return err
	}
	if err := CheckSafeReturn(ctx, r.c, req); err != nil {
		return err
	}
	r.a.Warn(x.Kind.Name(), x.Name, plan.GetProgress().GetWarnings())
	return nil
}

// survivalRequest returns the request for a dry run.
func (r *applyRun) survivalRequest(x *applied) *pb.SetSurvivalRequest {
	ref := x.Item().Ref
	return &pb.SetSurvivalRequest{
		Tenant: ref.Tenant, Namespace: ref.Name, DryRun: true,
		AllowMemberChange: r.allowed.memberChange, AllowSurviveNode: r.allowed.surviveNode,
		Survive: x.survival.GetSurvive(), Regions: x.survival.GetRegions(), Witness: x.survival.GetWitness(),
	}
}

// showSurvival completes the namespace of a document for a diff. Fields that the document omits keep their values.
func (x *applied) showSurvival(after, stored *pb.Namespace) {
	if after == nil {
		return
	}
	if x.survival != nil {
		stored = x.survival
	}
	if stored.GetSurvive() == pb.Survive_SURVIVE_REGION {
		after.Survive, after.Regions, after.Witness = stored.GetSurvive(), stored.GetRegions(), stored.GetWitness()
	}
}

// changeSurvival changes the settings after all documents are written, because that gives their records another home.
func (r *applyRun) changeSurvival(ctx context.Context) error {
	for _, x := range r.all {
		if x.survival == nil {
			continue
		}
		outcome := "survives the loss of a region"
		if x.survival.GetSurvive() == pb.Survive_SURVIVE_NODE {
			outcome = "no longer survives the loss of a region"
		}
		if r.dry {
			r.a.Say("namespace %s would be changed so that it %s", x.Name, outcome)
			continue
		}
		if err := r.setSurvival(ctx, x); err != nil {
			return addHint(err, "all documents were written, but `survive` of namespace "+x.Name+" was not confirmed; repeat the command")
		}
		r.a.Say("namespace %s %s", x.Name, outcome)
	}
	return nil
}

// setSurvival checks a change, federates the namespace if necessary, and waits for the change.
func (r *applyRun) setSurvival(ctx context.Context, x applied) error {
	req, seen, since := r.survivalRequest(&x), map[string]bool{}, time.Now()
	for {
		call, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
		resp, err := pb.NewMoveServiceClient(r.c.Conn).SetSurvival(call, req)
		progress := resp.GetProgress()
		if progress.GetDone() && req.GetDryRun() && req.GetSurvive() == pb.Survive_SURVIVE_REGION {
			err = FederateOnce(call, r.c, req.GetTenant(), req.GetNamespace())
		}
		cancel()
		req.Id = resp.GetId()
		switch {
		case err != nil:
			return err
		case progress.GetDone() && req.GetDryRun():
			req.DryRun = false
		case progress.GetDone():
			r.a.Warn(x.Kind.Name(), x.Name, progress.GetWarnings())
			return nil
		case !seen[progress.GetWaiting()]:
			seen[progress.GetWaiting()], since = true, time.Now()
		case time.Since(since) > survivalStall:
			return fault.New(fault.Deadline, "no progress for %s: %s", survivalStall, progress.GetWaiting())
		}
	}
}

// FederateOnce federates a namespace with this region as its home, unless it is federated.
func FederateOnce(ctx context.Context, c *cli.Client, tenant, namespace string) error {
	placed, err := c.Federation.ListPlacements(ctx, &pb.ListPlacementsRequest{Tenant: tenant})
	if err != nil || slices.ContainsFunc(placed.GetPlacements(), func(p *pb.Placement) bool { return p.GetNamespace() == namespace }) {
		return err
	}
	status, err := c.Federation.GetFederation(ctx, &pb.GetFederationRequest{})
	if err != nil {
		return err
	}
	placement := &pb.Placement{Tenant: tenant, Namespace: namespace, Home: status.GetRegion().GetId()}
	_, err = c.Federation.PutPlacement(ctx, &pb.PutPlacementRequest{Placement: placement})
	return err
}
