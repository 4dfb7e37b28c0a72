package federation

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// maxCost is the greatest cost that can be set.
const maxCost = 10 * time.Second

func costCommand(a *cli.App) *cobra.Command {
	return cli.Group("cost", "Manage the costs of reaching other regions; clients fail over to the cheapest region that is up",
		"  supercluster region cost list\n  supercluster region cost set dc2 30ms\n  supercluster region cost unset dc2",
		costSetCommand(a), costUnsetCommand(a), costListCommand(a))
}

func costSetCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "set REGION COST", Short: "Override the measured round-trip time to another region with a fixed cost",
		Long: `Override the measured round-trip time from this region to another with a fixed cost between 0 and 10s. The cost
applies to all nodes and clients of this region until it is unset. Other regions set their own costs. The cost is used
only to rank regions.`,
		Example: "  supercluster region cost set dc2 30ms", Args: cli.Args(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			cost, err := time.ParseDuration(args[1])
			if err != nil || cost < 0 || cost > maxCost {
				return fault.New(fault.Invalid, "cost %q is not a duration between 0 and %s", args[1], maxCost).WithHint("specify a duration such as 30ms")
			}
			return setCost(a, cmd, args[0], durationpb.New(cost))
		},
	}
}

func costUnsetCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "unset REGION", Short: "Use the measured round-trip time as the cost again",
		Example: "  supercluster region cost unset dc2", Args: cli.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error { return setCost(a, cmd, args[0], nil) },
	}
}

func setCost(a *cli.App, cmd *cobra.Command, region string, cost *durationpb.Duration) error {
	return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		r, err := c.Federation.SetRegionCost(ctx, &pb.SetRegionCostRequest{Region: region, Cost: cost})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) {
			if cost == nil {
				t.Note("the cost of region %s is the measured round-trip time", region)
				return
			}
			t.Note("the cost of region %s is %s", region, cli.RoundDuration(cost.AsDuration()))
		})
	})
}

func costListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the measured and configured cost of each region, and how it is reached",
		Example: "  supercluster region cost list\n  supercluster region cost list --watch", Args: cli.Args(0, 0),
	}
	return a.PollCommand(cmd, func(ctx context.Context, c *cli.Client) error {
		s, err := c.Federation.GetFederation(ctx, &pb.GetFederationRequest{})
		if err != nil {
			return err
		}
		return cli.PrintList(a, s.GetReachability().GetRegions(), func(t *cli.Table) {
			t.Header = []string{"REGION", "COST", "SET", "ROUND-TRIP", "STATE", "FOR", "WHY"}
			for _, g := range s.GetReachability().GetRegions() {
				set := "-"
				if g.GetCostSet() {
					set = "yes"
				}
				t.Add(g.GetRegion(), cli.AgeText(g.GetCost()), set, cli.AgeText(g.GetRoundTrip()), reachText(g), cli.AgeText(g.GetFor()), cli.OrDash(g.GetWhy()))
			}
			if len(s.GetReachability().GetRegions()) == 0 {
				t.Note("no other regions")
			}
		})
	})
}
