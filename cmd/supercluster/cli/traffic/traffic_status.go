package traffic

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
)

// waitEvery is how often --wait asks.
const waitEvery = 250 * time.Millisecond

func trafficStatusCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "status [KIND [NAME]]", Short: "Show whether routes, gateways and policies have reached all proxies and gRPC clients",
		Long: `Show whether routes, gateways, certificates, service definitions and policies have reached all connected proxies and
gRPC clients. The states are:

  accepted        the resource affects no connected client
  applied         every affected client has the latest version
  pending         some clients have not acknowledged it yet, or a sidecar that must enforce it is not connected
  rejected        some clients rejected it; the reason is shown below the table
  target-missing  the policy's target does not exist
  conflict        another policy for the same target wins: two regions wrote one concurrently
  ended           the fault has expired
  rolling-out     some proxies have a new version of the policy; see "rollout status"
  rolled-back     the latest version of the policy was rolled back; APPLIED counts the previous version

With --wait, the command succeeds once nothing is pending. It fails if a resource is rejected, rolled back or in
conflict, or is not applied in time.`,
		Example: "  supercluster traffic status\n  supercluster traffic status resilience web\n" +
			"  supercluster apply -f shop.yaml && supercluster traffic status route shop --wait 30s", Args: cli.Args(0, 2),
	}
	watch := cli.WatchFlag(cmd)
	wait := cmd.Flags().Duration("wait", 0, "maximum time to wait until every client is up to date; exits with 0 when they are")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		req := &pb.ListTrafficStatusRequest{}
		if len(args) > 0 {
			req.Kind = args[0]
		}
		if len(args) > 1 {
			req.Name = args[1]
		}
		if *wait > 0 {
			return waitApplied(cmd.Context(), a, req, *wait)
		}
		return a.Poll(cmd, *watch, func(ctx context.Context, c *cli.Client) error {
			r, err := trafficStatus(ctx, c, req)
			if err != nil {
				return err
			}
			return printStatuses(a, r, req.GetName() != "")
		})
	}
	return cmd
}

// trafficStatus asks for all pages.
func trafficStatus(ctx context.Context, c *cli.Client, req *pb.ListTrafficStatusRequest) (*pb.ListTrafficStatusResponse, error) {
	all := &pb.ListTrafficStatusResponse{}
	req.Tenant, req.Namespace, req.PageSize = c.Tenant, c.Namespace, cli.PageSize
	var err error
	all.Statuses, err = cli.Pages(func(token string) ([]*pb.TrafficStatus, string, error) {
		req.PageToken = token
		r, err := c.Proxies.ListTrafficStatus(ctx, req)
		all.SilentNodes = r.GetSilentNodes()
		return r.GetStatuses(), r.GetNextPageToken(), err
	})
	return all, err
}

// waitApplied asks until nothing is pending, and prints the last answer.
func waitApplied(ctx context.Context, a *cli.App, req *pb.ListTrafficStatusRequest, limit time.Duration) error {
	return a.Connect(func(c *cli.Client) error {
		o, answered := a.NewOutage(c), false
		for end := time.Now().Add(limit); ; {
			one, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
			r, err := trafficStatus(one, c, req)
			cancel()
			if err != nil {
				if answered && o.Retry(ctx, err, end) {
					continue
				}
				return err
			}
			answered = true
			pending, err := waitingFor(r, req.GetName() != "")
			if err == nil && pending != "" {
				if time.Now().Before(end) {
					if !retry.Sleep(ctx, min(waitEvery, time.Until(end))) {
						return ctx.Err()
					}
					continue
				}
				err = fault.New(fault.Deadline, "after %s %s", limit, pending)
			}
			if printed := printStatuses(a, r, req.GetName() != ""); printed != nil {
				return printed
			}
			return err
		}
	})
}

// waitingFor says what is to be waited for; empty: nothing. It fails for what waiting does not change. A fault that is over matters only to
// who asks for it.
func waitingFor(r *pb.ListTrafficStatusResponse, named bool) (pending string, err error) {
	for _, x := range r.GetStatuses() {
		what := x.GetKind() + " " + x.GetName()
		switch x.GetState() {
		case pb.TrafficState_TRAFFIC_STATE_REJECTED:
			return "", fault.New(fault.Conflict, "%s was rejected by %s: %s", what, x.GetRejections()[0].GetProxy(), x.GetRejections()[0].GetReason())
		case pb.TrafficState_TRAFFIC_STATE_CONFLICT:
			return "", fault.New(fault.Conflict, "%s conflicts with %s, which takes precedence", what, x.GetConflicts()[0])
		case pb.TrafficState_TRAFFIC_STATE_ENDED:
			if named {
				return "", fault.New(fault.Conflict, "%s has expired", what)
			}
		case pb.TrafficState_TRAFFIC_STATE_TARGET_MISSING:
			pending = what + " has no target"
		case pb.TrafficState_TRAFFIC_STATE_ROLLED_BACK:
			return "", rolledBack(what, x.GetRollout())
		case pb.TrafficState_TRAFFIC_STATE_PENDING, pb.TrafficState_TRAFFIC_STATE_ROLLING_OUT:
			pending = fmt.Sprintf("%s is applied to %d of %d clients", what, x.GetApplied(), x.GetClients())
			if missing := x.GetUnconfirmed(); len(missing) > 0 {
				pending += "; not confirmed by " + strings.Join(missing, ", ")
			}
		}
	}
	if silent := r.GetSilentNodes(); pending == "" && len(silent) > 0 {
		pending = "these nodes are not responding: " + strings.Join(silent, ", ")
	}
	return pending, nil
}

func printStatuses(a *cli.App, r *pb.ListTrafficStatusResponse, named bool) error {
	return cli.PrintList(a, r.GetStatuses(), func(t *cli.Table) {
		t.Header = []string{"KIND", "NAME", "STATE", "APPLIED"}
		for _, x := range r.GetStatuses() {
			what := x.GetKind() + " " + x.GetName()
			t.Add(x.GetKind(), x.GetName(), stateText(x.GetState()), fmt.Sprintf("%d of %d", x.GetApplied(), x.GetClients()))
			if x.GetRollout() != "" {
				t.Note("%s: %s", what, x.GetRollout())
			}
			if len(x.GetConflicts()) > 0 {
				t.Note("%s: another policy has the same target, and the first by name takes precedence: %s", what, strings.Join(x.GetConflicts(), ", "))
			}
			for _, w := range x.GetRejections() {
				t.Note("%s: %s", what, trafficRejectionText(w))
				if w.GetHeldBack() {
					t.Note("%s", heldBackText(w))
				}
			}
			for _, instance := range x.GetUnconfirmed() {
				t.Note("%s: instance %s is healthy, but its sidecar or gRPC server is not connected and may enforce earlier rules", what, instance)
			}
			if named {
				for _, w := range x.GetWarnings() {
					t.Note("%s: %s", what, w)
				}
			}
		}
		for _, node := range r.GetSilentNodes() {
			t.Note("node %s is not responding: its clients are not counted", node)
		}
		if len(r.GetStatuses()) == 0 {
			t.Note("no resources that configure proxies")
		}
	})
}

func stateText(s pb.TrafficState) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(s.String(), "TRAFFIC_STATE_")), "_", "-")
}

// trafficRejectionText describes a rejection. One without a time is something that the proxy lacks.
func trafficRejectionText(r *pb.TrafficRejection) string {
	reason := strings.Join(strings.Fields(r.GetReason()), " ")
	if r.GetTime() == nil {
		return r.GetProxy() + " cannot apply it: " + reason
	}
	return r.GetProxy() + " has been rejecting " + strings.TrimSpace(r.GetType()+" "+r.GetResource()) + " since " + cli.TimeText(r.GetTime()) + ": " + reason
}
