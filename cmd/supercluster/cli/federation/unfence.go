package federation

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
)

func regionUnfenceCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "unfence", Short: "Lift the fence of a region that cannot finish healing, or that detected a clone",
		Long: `Lift the fence of a region. ` + "`supercluster federation status`" + ` shows whether the region is fenced, and why.

A restored or rebuilt region stays fenced until it has recovered its records from all its peers. If that is impossible,
this command accepts the loss. It shows the counts first, and asks on a terminal. Each peer keeps the records that the
region has lost, and lists them in ` + "`supercluster federation superseded`" + `.

Running proxies and other clients keep their state until then. They also do if the region reports region-empty or
region-unconfirmed. In each case, this command makes the region's data replace theirs.

If the region detected another running copy of itself, stop that copy first. Otherwise they fence each other again.

A restored group waits for its regions in the same way. --group lifts its fence.`,
		Example: "  supercluster region unfence --dry-run\n  supercluster region unfence", Args: cli.Args(0, 0),
	}
	dryRun := cmd.Flags().Bool("dry-run", false, "show what would be lost, and change nothing")
	group := cmd.Flags().Bool("group", false, "lift the fence of the restored group that stores the surviving namespaces")
	yes := cmd.Flags().Bool("yes", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var status *pb.GetFederationResponse
		err := a.Call(cmd, func(ctx context.Context, c *cli.Client) (err error) {
			status, err = c.Federation.GetFederation(ctx, &pb.GetFederationRequest{Group: *group})
			return err
		})
		switch {
		case fault.Is(err, fault.Denied) && !*dryRun && !*group: // unfencing has never required this permission
			a.Remark("warning: cannot show what would be lost: %v", err)
		case err != nil:
			return err
		case *dryRun:
			return printUnfencePlan(a, status, *group)
		}
		for _, line := range lossLines(status) {
			a.Remark("%s", fault.Visible(line))
		}
		if !*yes && (status.GetFence() != pb.Fence_FENCE_NONE || doubtLines(status) != nil) {
			if err := a.Confirm(cmd.Context(), "Lift the fence?"); err != nil {
				return err
			}
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			r, err := c.Federation.Unfence(ctx, &pb.UnfenceRequest{Group: *group})
			if err != nil {
				return err
			}
			if r.GetIncarnation() == 0 {
				return a.Print(r, func(t *cli.Table) { t.Note("accepted the data of this region; running clients now receive it") })
			}
			return a.Print(r, func(t *cli.Table) { t.Note("the fence is lifted; starting incarnation %d", r.GetIncarnation()) })
		})
	}
	return cmd
}

func printUnfencePlan(a *cli.App, status *pb.GetFederationResponse, group bool) error {
	if status.GetFence() == pb.Fence_FENCE_NONE && doubtLines(status) == nil {
		if group {
			return fault.New(fault.Conflict, "the group is not fenced")
		}
		return fault.New(fault.Conflict, "the region is not fenced")
	}
	return a.Print(&pb.UnfenceResponse{Recovery: status.GetRecovery()}, func(t *cli.Table) {
		for _, line := range lossLines(status) {
			t.Note("%s", fault.Visible(line))
		}
		t.Note("dry run: the fence stays")
	})
}

// doubtLines is lossLines for a region that holds its clients without a fence.
func doubtLines(status *pb.GetFederationResponse) []string {
	for _, p := range status.GetProblems() {
		if p.GetCode() == outdated.ProblemEmpty || p.GetCode() == outdated.ProblemUnconfirmed {
			return []string{p.GetSummary(), "Lifting the fence makes this region's data replace that of its running proxies and clients."}
		}
	}
	return nil
}

// lossLines describes what an operator accepts by lifting a fence.
func lossLines(status *pb.GetFederationResponse) []string {
	if status.GetFence() <= pb.Fence_FENCE_NONE {
		return doubtLines(status)
	}
	r, lines := status.GetRecovery(), []string{"fenced: " + status.GetFenceReason()}
	if r == nil {
		return lines
	}
	lines = append(lines,
		fmt.Sprintf("records recovered: %d", r.GetRestored()),
		fmt.Sprintf("records that peers have and that cannot be recovered: %d", r.GetUnrecovered()),
		"peers whose records cannot be counted: "+cmp.Or(strings.Join(r.GetAwaited(), ", "), "none"))
	for _, o := range r.GetObstacles() {
		lines = append(lines, "  "+o.GetSummary())
	}
	return append(lines,
		"Lifting the fence makes this region's data replace the copies in its peers.",
		"Each peer lists the records that it drops in `supercluster federation superseded`.",
		"Changes that were not recovered are undone: a policy or a secret can return to an older version,",
		"and deleted records, removed peers and withdrawn secrets can come back.")
}
