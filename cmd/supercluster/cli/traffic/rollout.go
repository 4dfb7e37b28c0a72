package traffic

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
)

// RolloutCommand returns the `rollout` command.
func RolloutCommand(a *cli.App) *cobra.Command {
	return cli.Group("rollout", "Monitor and control gradual rollouts of policies",
		"  supercluster rollout status\n  supercluster rollout stop waf shop", rolloutStatusCommand(a),
		rolloutControlCommand(a, "stop", pb.RolloutAction_ROLLOUT_ACTION_STOP, "Stop a rollout and return all proxies to the previous version of the policy", "all proxies receive the old version"),
		rolloutControlCommand(a, "promote", pb.RolloutAction_ROLLOUT_ACTION_PROMOTE, "Apply the new version of a policy to all proxies and regions immediately", "all proxies receive the new version"),
		rolloutControlCommand(a, "retry", pb.RolloutAction_ROLLOUT_ACTION_RETRY, "Retry a rollout that was rolled back or stopped", "the new version is rolling out"),
		rolloutControlCommand(a, "discard", pb.RolloutAction_ROLLOUT_ACTION_DISCARD, "Delete a rollout and its new version, leaving the policy unchanged", "the rollout is deleted"))
}

func rolloutStatusCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "status [KIND [NAME]]", Short: "Show the latest rollout of each policy",
		Long: `Show the latest rollout of each policy. A rollout starts when a policy with "rollout:" is written. The states are:

  running      some proxies have the new version and are being compared with the rest
  waiting      the step cannot pass or fail yet; the reason is shown below the table
  promoted     the new version has become the policy
  rolled-back  proxies rejected the new version, or it caused errors
  stopped      a user stopped the rollout

With --wait, the command succeeds once all rollouts are promoted. It fails if a rollout is rolled back, stopped or
replaced, or does not finish in time. With a name or --wait, the command queries the home of the policies; otherwise it
lists the rollouts of this region.`,
		Example: "  supercluster rollout status\n  supercluster apply -f waf.yaml && supercluster rollout status waf shop --wait 10m", Args: cli.Args(0, 2),
	}
	watch := cli.WatchFlag(cmd)
	wait := cmd.Flags().Duration("wait", 0, "maximum time to wait for the new version to be promoted; exits with 0 on promotion")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		args = append(slices.Clone(args), "", "")
		waits := cmd.Flags().Changed("wait") && !*watch // with --wait 0 the exit code tells the present state
		req := &pb.ListRolloutsRequest{Kind: args[0], Name: args[1]}
		if req.GetName() != "" || waits {
			req.Read = &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}
		}
		if waits {
			return a.Connect(func(c *cli.Client) error { return waitPromoted(cmd.Context(), a, c, req, *wait) })
		}
		return a.Poll(cmd, *watch, func(ctx context.Context, c *cli.Client) error {
			if req.GetRead() == nil && !cmd.Flags().Changed("level") && c.Survives(ctx, c.Namespace) { // only its group has all rollouts
				req.Read = &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}
			}
			all, err := listRollouts(ctx, c, req)
			if err != nil {
				return err
			}
			return printRollouts(a, all)
		})
	}
	return cmd
}

func listRollouts(ctx context.Context, c *cli.Client, req *pb.ListRolloutsRequest) ([]*pb.RolloutStatus, error) {
	req.Tenant, req.Namespace, req.PageSize = c.Tenant, c.Namespace, cli.PageSize
	return cli.Pages(func(token string) ([]*pb.RolloutStatus, string, error) {
		req.PageToken = token
		r, err := c.Rollouts.ListRollouts(ctx, req)
		return r.GetRollouts(), r.GetNextPageToken(), err
	})
}

// waitPromoted asks until no rollout runs, and prints the last answer. A rollout outlasts the restart of a server, and so does the wait.
func waitPromoted(ctx context.Context, a *cli.App, c *cli.Client, req *pb.ListRolloutsRequest, limit time.Duration) error {
	var running map[string]uint64
	o := a.NewOutage(c)
	for end := time.Now().Add(limit); ; {
		one, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
		all, err := listRollouts(one, c, req)
		cancel()
		late := !time.Now().Before(end)
		if err == nil {
			if running, err = stillRunning(running, all); err == nil && late && len(running) > 0 {
				err = fault.New(fault.Deadline, "timed out after %s: %s is still rolling out", limit, slices.Sorted(maps.Keys(running))[0]).
					WithHint("the rollout continues; end it with `supercluster rollout stop` or `promote`")
			}
			if err != nil || len(running) == 0 {
				return cmp.Or(printRollouts(a, all), err)
			}
		} else if running == nil || !o.Retry(ctx, err, end) {
			return err
		}
		if !retry.Sleep(ctx, min(waitEvery, time.Until(end))) {
			return ctx.Err()
		}
	}
}

// stillRunning returns the ids of the rollouts that run, by policy. It fails for one that will not be promoted.
func stillRunning(before map[string]uint64, all []*pb.RolloutStatus) (map[string]uint64, error) {
	running, known := map[string]uint64{}, map[string]uint64{}
	for _, x := range all {
		what := x.GetKind() + " " + x.GetName()
		switch known[what] = x.GetId(); x.GetState() {
		case pb.RolloutState_ROLLOUT_STATE_PROMOTED:
		case pb.RolloutState_ROLLOUT_STATE_RUNNING, pb.RolloutState_ROLLOUT_STATE_WAITING:
			running[what] = x.GetId()
		default:
			return nil, rolledBack(what, x.GetReason())
		}
	}
	for _, what := range slices.Sorted(maps.Keys(before)) {
		if known[what] != before[what] {
			return nil, fault.New(fault.Conflict, "the rollout of %s was replaced or deleted", what).WithHint("see the current version: supercluster get %s", what)
		}
	}
	return running, nil
}

func rolledBack(what, reason string) error {
	return fault.New(fault.Conflict, "the new version of %s was rolled back: %s", what, reason).
		WithHint("change the policy, or retry: supercluster rollout retry %s", what)
}

func printRollouts(a *cli.App, all []*pb.RolloutStatus) error {
	return cli.PrintList(a, all, func(t *cli.Table) {
		t.Header = []string{"KIND", "NAME", "STATE", "STEP", "PROXIES", "ERRORS NEW", "ERRORS OLD", "SINCE", "REVISION"}
		for _, x := range all {
			p, what := x.GetProgress(), x.GetKind()+" "+x.GetName()
			state := strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(x.GetState().String(), "ROLLOUT_STATE_")), "_", "-")
			t.Add(x.GetKind(), x.GetName(), state, fmt.Sprintf("%d of %d", x.GetStep(), len(x.GetSteps())), fmt.Sprintf("%d of %d", p.GetCanaries(), p.GetProxies()),
				errorShare(p.GetNewVersion()), errorShare(p.GetOldVersion()), cli.TimeText(x.GetSince()), revisionText(x))
			if x.GetReason() != "" {
				t.Note("%s: %s", what, x.GetReason())
			}
			if ids := p.GetCanaryIds(); len(ids) > 0 && x.GetState() != pb.RolloutState_ROLLOUT_STATE_PROMOTED {
				if more := int(p.GetCanaries()) - len(ids); more > 0 {
					ids = append(slices.Clone(ids), fmt.Sprintf("and %d more", more))
				}
				t.Note("%s: canaries: %s", what, strings.Join(ids, ", "))
			}
		}
		if len(all) == 0 {
			t.Note("no rollouts")
		}
	})
}

func revisionText(x *pb.RolloutStatus) string {
	if x.GetRevision() == 0 {
		return "-"
	}
	return fmt.Sprint(x.GetRevision())
}

func errorShare(c *pb.AnswerCounts) string {
	errors := c.GetRefused() + c.GetFailed()
	total := errors + c.GetSucceeded()
	if total == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f%% of %d", 100*float64(errors)/float64(total), total)
}
