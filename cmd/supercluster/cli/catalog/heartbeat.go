package catalog

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
)

func heartbeatCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "heartbeat SERVICE ID [CHECK]", Short: "Send a heartbeat for an instance with TTL checks, or set the status of an external check",
		Example: `  supercluster service heartbeat web 127.0.0.1-9001
  supercluster service heartbeat web 127.0.0.1-9001 --every 5s
  supercluster service heartbeat db db-1 external --health critical --output-text 'replication stopped'`,
		Args: cli.Args(2, 3),
	}
	health := cmd.Flags().String("health", "passing", "health to report: passing, warning or critical")
	output := cmd.Flags().String("output-text", "", "text to show with the health status")
	every := cmd.Flags().Duration("every", 0, "repeat at this interval until interrupted, even while no server is reachable")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		h, ok := pb.Health_value["HEALTH_"+strings.ToUpper(*health)]
		if !ok || h == 0 {
			return fault.Field("--health", "%q is not one of passing, warning, critical", *health)
		}
		target := &pb.HeartbeatTarget{Service: args[0], Instance: args[1], Check: cmp.Or(args[2:]...), Health: pb.Health(h), Output: *output}
		if *every == 0 {
			return a.Call(cmd, func(ctx context.Context, c *cli.Client) error { return sendHeartbeat(ctx, a, c, target) })
		}
		return a.Connect(func(c *cli.Client) error { return sendHeartbeats(cmd.Context(), a, c, target, *every) })
	}
	return cmd
}

// sendHeartbeats sends heartbeats until ctx ends. Only a target that was never found, or an error that
// waiting does not mend, ends it before.
func sendHeartbeats(ctx context.Context, a *cli.App, c *cli.Client, target *pb.HeartbeatTarget, every time.Duration) error {
	o, heard := a.NewOutage(c), false
	limit := a.Flags.Timeout
	if c.ServerCount > 1 { // a server that hangs must not use up the TTL
		limit = min(limit, max(every/2, time.Second))
	}
	for {
		one, cancel := context.WithTimeout(ctx, limit)
		err := sendHeartbeat(one, a, c, target)
		cancel()
		switch {
		case err == nil:
			heard = true
			if o.Reset(); !retry.Sleep(ctx, every) {
				return ctx.Err()
			}
		case heard && fault.Is(err, fault.NotFound), client.Temporary(err) && (heard || !fault.Is(err, fault.Unauthenticated)):
			if err := o.Wait(ctx, err); err != nil {
				return err
			}
		default:
			return err
		}
	}
}

func sendHeartbeat(ctx context.Context, a *cli.App, c *cli.Client, target *pb.HeartbeatTarget) error {
	target.Tenant, target.Namespace = c.Tenant, c.Namespace
	r, err := c.Registry.Heartbeat(ctx, &pb.HeartbeatRequest{Targets: []*pb.HeartbeatTarget{target}})
	if err != nil {
		return err
	}
	if len(r.GetUnknown()) > 0 {
		return fault.New(fault.NotFound, "%s/%s has no such TTL check", target.GetService(), target.GetInstance()).
			WithHint("register it with --check ttl:15s")
	}
	return a.Print(r, func(t *cli.Table) { t.Note("heard") })
}
