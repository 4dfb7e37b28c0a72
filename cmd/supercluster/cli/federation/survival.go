package federation

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/internal/base/fault"
)

const survivalHelp = `

With --survive region, the namespace moves to a group whose replicas run inside the servers of at least three regions.
The loss of one region then loses no write and needs no command, and keys, locks, secrets and logins are the same in all
of them. Existing data moves along while it is in use, but leases must end first.
Each write takes a round trip between regions. Run the command once, in one of those regions; --home leads while it is
healthy. Their servers need federation.host-group: true. If the command is interrupted, run it again. --survive node
moves the namespace back to --home, and the other regions reject its data until ` + "`namespace release`" + ` is run there.

For a namespace that survives already, other --regions or another --witness change the members of the group, and so those of
all its namespaces. The regions that leave need not respond.`

// survivalFlags are the flags of `namespace federate` that change what a namespace survives.
type survivalFlags struct {
	survive, witness *string
	regions          *[]string
}

func addSurvivalFlags(cmd *cobra.Command) survivalFlags {
	return survivalFlags{
		survive: cmd.Flags().String("survive", "", "the loss that costs no write: node or region (default: no change)"),
		regions: cmd.Flags().StringSlice("regions", nil, "with --survive region, the regions that store the namespace (default: all members)"),
		witness: cmd.Flags().String("witness", "", "with --survive region, a further region with one voter, which stores all data too"),
	}
}

// request returns nil if the flags do not ask for a change.
func (f survivalFlags) request(cmd *cobra.Command, namespace, home string) (*pb.SetSurvivalRequest, error) {
	req := &pb.SetSurvivalRequest{Namespace: namespace, Home: home, Regions: *f.regions, Witness: *f.witness}
	req.AllowMemberChange, req.AllowSurviveNode = true, true // the command names the change, and asks on a terminal
	req.Survive = map[string]pb.Survive{"node": pb.Survive_SURVIVE_NODE, "region": pb.Survive_SURVIVE_REGION}[*f.survive]
	switch {
	case req.GetSurvive() == pb.Survive_SURVIVE_UNSPECIFIED && cmd.Flags().Changed("survive"):
		return nil, fault.Field("--survive", "must be node or region, not %q", *f.survive)
	case req.GetSurvive() != pb.Survive_SURVIVE_REGION && (len(*f.regions) > 0 || *f.witness != ""):
		return nil, fault.New(fault.Invalid, "--regions and --witness require --survive region")
	case req.GetSurvive() == pb.Survive_SURVIVE_UNSPECIFIED && cmd.Flags().Changed("wait"):
		return nil, fault.New(fault.Invalid, "--wait requires --survive")
	case req.GetSurvive() == pb.Survive_SURVIVE_UNSPECIFIED:
		return nil, nil
	case cmd.Flags().Changed("adopt") || cmd.Flags().Changed("force"):
		return nil, fault.New(fault.Invalid, "--survive moves the records, and cannot be combined with --adopt or --force")
	}
	return req, nil
}

// setSurvival runs a change of the setting as an operation.
func setSurvival(o *operation, req *pb.SetSurvivalRequest) error {
	var last *pb.SetSurvivalResponse
	o.call = func(ctx context.Context, c *cli.Client, dryRun bool, _ *pb.MoveProgress) (_ *pb.MoveProgress, err error) {
		req.Tenant, req.DryRun, req.Id = c.Tenant, dryRun, last.GetId()
		if last == nil {
			if err := resource.CheckSafeReturn(ctx, c, req); err != nil {
				return nil, err
			}
		}
		if !dryRun && last.GetProgress().GetDone() && req.GetSurvive() == pb.Survive_SURVIVE_REGION {
			if err := resource.FederateOnce(ctx, c, cmp.Or(c.Tenant, "default"), req.GetNamespace()); err != nil {
				return nil, err
			}
		}
		last, err = pb.NewMoveServiceClient(c.Conn).SetSurvival(ctx, req)
		return last.GetProgress(), err
	}
	o.finish = func(_ *cli.Client, plan, result *pb.MoveProgress) error {
		if from := cmp.Or(plan.GetPlacements()...).GetFrom(); from != "" && len(result.GetPlacements()) > 0 {
			result.Placements[0].From = from // the server no longer knows it
		}
		result.Data, result.Warnings = plan.GetData(), append(plan.GetWarnings(), result.GetWarnings()...)
		return nil
	}
	o.notes = func(t *cli.Table, _ *pb.MoveProgress, done bool) {
		if req.GetSurvive() == pb.Survive_SURVIVE_NODE {
			if done {
				t.Note("namespace %s has its home in %s, and replicates asynchronously", req.GetNamespace(), last.GetHome())
			} else {
				t.Note("namespace %s would have its home in %s, and would replicate asynchronously", req.GetNamespace(), last.GetHome())
			}
			return
		}
		verb, regions := "would be", slices.Clone(last.GetRegions())
		if done {
			verb = "is"
		}
		if at := slices.Index(regions, last.GetWitness()); at >= 0 {
			regions[at] += " (witness)"
		}
		t.Note("namespace %s %s stored in %s, and survives the loss of any one of them", req.GetNamespace(), verb, strings.Join(regions, ", "))
		t.Note("%s leads while it is healthy", last.GetHome())
	}
	return o.run()
}

// choosesLeader reports whether `namespace federate` without --survive names the leader of a surviving namespace. If it names
// the group, it repeats the placement.
func choosesLeader(a *cli.App, cmd *cobra.Command, namespace, home string) (chooses bool, _ error) {
	if home == "" || cmd.Flags().Changed("adopt") || cmd.Flags().Changed("force") {
		return false, nil
	}
	err := a.Connect(func(c *cli.Client) error {
		ctx, cancel := context.WithTimeout(cmd.Context(), a.Flags.Timeout)
		defer cancel()
		if chooses = c.Survives(ctx, namespace); chooses {
			status, _ := c.Federation.GetFederation(ctx, &pb.GetFederationRequest{})
			chooses = home != status.GetGroup().GetName() && home != status.GetGroup().GetId()
		}
		return nil
	})
	return chooses, err
}
