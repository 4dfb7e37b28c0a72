package traffic

import (
	"context"
	"fmt"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/spf13/cobra"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/internal/base/fault"
)

const promoteHelp = `Apply the new version of a policy to all proxies and regions immediately. On a terminal, the command shows the changes,
author and message of that version, and asks first. Otherwise, a version that somebody else wrote requires --if-revision.`

func rolloutControlCommand(a *cli.App, verb string, action pb.RolloutAction, short, result string) *cobra.Command {
	cmd := &cobra.Command{
		Use: verb + " KIND NAME", Short: short, Args: cli.Args(2, 2),
		Example: "  supercluster rollout " + verb + " waf shop --if-revision 12 -m 'ticket 4711'",
	}
	message := cli.MessageFlag(cmd)
	expect := cmd.Flags().Uint64("if-revision", 0, "fail unless the new version has this revision, as shown by rollout status")
	yes := true
	if action == pb.RolloutAction_ROLLOUT_ACTION_PROMOTE {
		cmd.Long = promoteHelp
		cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		req := &pb.ControlRolloutRequest{Kind: args[0], Name: args[1], Action: action, ExpectRevision: *expect}
		switch {
		case *expect != 0:
			err = a.Call(cmd, func(ctx context.Context, c *cli.Client) error { return requireRevisions(ctx, c, req) })
		case !yes && a.Interactive():
			req.ExpectRevision, err = confirmPromotion(a, cmd, req)
		}
		if err != nil {
			return err
		}
		return a.CallToWrite(cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			req.Tenant, req.Namespace, req.Options = c.Tenant, c.Namespace, options
			r, err := c.Rollouts.ControlRollout(ctx, req)
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) { t.Note("%s %s: %s", cli.KindName(args[0]), args[1], result) })
		})
	}
	return cmd
}

// lastRollout reads the rollout of a policy from its home. It returns nil if there is none.
func lastRollout(ctx context.Context, c *cli.Client, of *pb.ControlRolloutRequest) (*pb.RolloutStatus, error) {
	home := &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}
	all, err := listRollouts(ctx, c, &pb.ListRolloutsRequest{Kind: of.GetKind(), Name: of.GetName(), Read: home})
	if err != nil || len(all) == 0 {
		return nil, err
	}
	return all[0], nil
}

// confirmPromotion shows the new version, and returns its revision if the user accepts it.
func confirmPromotion(a *cli.App, cmd *cobra.Command, req *pb.ControlRolloutRequest) (uint64, error) {
	var r *pb.RolloutStatus
	err := a.Call(cmd, func(ctx context.Context, c *cli.Client) (err error) {
		if r, err = lastRollout(ctx, c, req); err != nil {
			return err
		}
		if r == nil {
			return fault.New(fault.NotFound, "%s %s has no rollout", req.GetKind(), req.GetName()).
				WithHint("list them: supercluster rollout status")
		}
		return showCandidate(ctx, a, c, r)
	})
	if err != nil {
		return 0, err
	}
	return r.GetRevision(), a.Confirm(cmd.Context(), "Send this version to all proxies?")
}

// showCandidate prints the author and the message of a new version, and how it differs from the stored policy.
func showCandidate(ctx context.Context, a *cli.App, c *cli.Client, r *pb.RolloutStatus) error {
	stored, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: r.GetKind(), Tenant: c.Tenant, Namespace: c.Namespace, Name: r.GetName(),
		Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME},
	})
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	var texts [2][]byte
	for i, version := range []*pb.Resource{stored.GetResource(), r.GetCandidate()} {
		if version == nil {
			continue
		}
		kind, m, _, _ := resource.Unwrap(version)
		if texts[i], err = document.Describe(kind, m); err != nil {
			return err
		}
	}
	_, err = fmt.Fprintf(a.Err, "Revision: %s\nAuthor:   %s\nMessage:  %s\n%s", revisionText(r),
		fault.Visible(cli.OrDash(r.GetCandidate().GetAuthor())), fault.Visible(cli.OrDash(r.GetCandidate().GetMessage())),
		diff.Diff("current", texts[0], "new", texts[1]))
	return err
}
