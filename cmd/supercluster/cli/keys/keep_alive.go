package keys

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
)

func keepAliveCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "keep-alive ID...", Short: "Renew leases until interrupted",
		Long: `Renew leases three times per TTL, until interrupted or until one of them has ended. While no server responds, the
command keeps trying. It does not revoke the leases when it exits.`,
		Example: "  supercluster lease keep-alive 694d77aa9e38260f\n  supercluster lease keep-alive --once 694d77aa9e38260f", Args: cli.Args(1, -1),
	}
	once := cmd.Flags().Bool("once", false, "renew once and exit")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		request := &pb.KeepAliveLeasesRequest{}
		for _, text := range args {
			id, err := parseLease("ID", text)
			if err != nil {
				return err
			}
			request.Ids = append(request.Ids, id)
		}
		return a.Connect(func(c *cli.Client) error {
			request.Tenant, request.Namespace = c.Tenant, c.Namespace
			ttl, err := renew(cmd.Context(), a, c, request, a.Flags.Timeout)
			if err != nil || *once {
				return err
			}
			return keepAlive(cmd.Context(), a, c, request, ttl)
		})
	}
	return cmd
}

// keepAlive renews leases that have just been renewed, until one ends or ctx does.
func keepAlive(ctx context.Context, a *cli.App, c *cli.Client, request *pb.KeepAliveLeasesRequest, ttl time.Duration) error {
	outage := a.NewOutage(c)
	outage.Reset()
	for next := time.Now().Add(ttl / 3); retry.Sleep(ctx, time.Until(next)); {
		sent := time.Now()
		// A server that hangs must leave time to try the others.
		switch _, err := renew(ctx, a, c, request, min(a.Flags.Timeout, max(ttl/6, time.Second/2))); {
		case err == nil:
			outage.Reset()
			next = sent.Add(ttl / 3)
		case !client.Temporary(err) && ctx.Err() == nil:
			return err
		default:
			if err := outage.Wait(ctx, err); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// renew sends one keep-alive, prints the result, and returns the shortest TTL.
func renew(ctx context.Context, a *cli.App, c *cli.Client, request *pb.KeepAliveLeasesRequest, timeout time.Duration) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r, err := pb.NewLeaseServiceClient(c.Conn).KeepAliveLeases(ctx, request)
	switch ttl := r.GetTtl().AsDuration(); {
	case err != nil:
		return 0, err
	case len(r.GetEnded()) > 0:
		return 0, fault.New(fault.NotFound, "lease %s does not exist", leaseText(r.GetEnded()[0])).
			WithHint("it has expired, was revoked, or was never granted in this tenant and namespace; check -t and -n")
	case a.Flags.Output != cli.OutputTable:
		return ttl, a.PrintLine(r)
	default:
		a.Say("renewed %s for %s", cli.CountText(len(request.GetIds()), "lease"), ttl)
		return ttl, a.OutputError()
	}
}
