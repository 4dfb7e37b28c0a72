package keys

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// LeaseCommand returns the `lease` command.
func LeaseCommand(a *cli.App) *cobra.Command {
	cmd := cli.Group("lease", "Manage leases, which delete their keys when they are not kept alive",
		"  id=$(supercluster lease grant 30s)\n  supercluster kv put workers/a 10.0.0.7 --lease $id\n  supercluster lease keep-alive $id",
		grantCommand(a), revokeCommand(a), keepAliveCommand(a), leaseGetCommand(a), leaseListCommand(a))
	cmd.Long = `Manage leases, which delete their keys when they are not kept alive.

Lease IDs are hex, as in etcdctl. In JSON and YAML output, they are decimal. See docs/guides/locks.md.`
	return cmd
}

// parseTTL parses a duration, or a number of seconds as etcdctl takes it.
func parseTTL(field, text string) (time.Duration, error) {
	duration := text
	if strings.Trim(text, "0123456789") == "" {
		duration += "s"
	}
	ttl, err := cli.ParseDays(duration)
	if err != nil || ttl < time.Second {
		return 0, fault.Field(field, "%q is not a duration of at least 1s, such as 30s, 5m or 7d", text)
	}
	return ttl, nil
}

// ttlValue is a duration flag that also accepts what parseTTL does.
type ttlValue struct{ pflag.Value }

func (v ttlValue) Set(text string) error {
	if ttl, err := parseTTL("TTL", text); err == nil {
		text = ttl.String()
	}
	return v.Value.Set(text)
}

func grantCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "grant TTL", Short: "Create a lease and print its ID",
		Long:    "Create a lease and print its ID. TTL is a duration of at least 1s, such as 30s, 5m or 7d, or a number of seconds.",
		Example: "  supercluster lease grant 30s\n  supercluster lease grant 1h --id c0ffee", Args: cli.Args(1, 1),
	}
	id := cmd.Flags().String("id", "", "ID of the lease, in hex (default a random ID)")
	keep, message := cmd.Flags().Bool("keep-keys", false, "detach the keys instead of deleting them when the lease ends"), cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ttl, err := parseTTL("TTL", args[0])
		request := &pb.GrantLeaseRequest{Ttl: durationpb.New(ttl), KeepKeys: *keep}
		if err == nil && cmd.Flags().Changed("id") {
			request.Id, err = parseLease("--id", *id)
		}
		if err != nil {
			return err
		}
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			request.Tenant, request.Namespace, request.Options = c.Tenant, c.Namespace, options
			r, err := pb.NewLeaseServiceClient(c.Writes).GrantLease(ctx, request)
			if err != nil {
				return err
			}
			return a.Print(r.GetLease(), func(t *cli.Table) { t.Note("%s", leaseText(r.GetLease().GetId())) })
		})
	}
	return cmd
}

func revokeCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "revoke ID", Short: "End a lease now, which deletes its keys and releases its locks",
		Example: "  supercluster lease revoke 694d77aa9e38260f", Args: cli.Args(1, 1),
	}
	message := cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := parseLease("ID", args[0])
		if err != nil {
			return err
		}
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			r, err := pb.NewLeaseServiceClient(c.Writes).RevokeLease(ctx, &pb.RevokeLeaseRequest{Tenant: c.Tenant, Namespace: c.Namespace, Id: id, Options: options})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) {
				t.Note("lease %s revoked, revision %d", leaseText(id), r.GetHeader().GetRevision())
			})
		})
	}
	return cmd
}

func leaseGetCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "get ID", Short: "Show a lease and its remaining time",
		Example: "  supercluster lease get 694d77aa9e38260f --keys", Args: cli.Args(1, 1),
	}
	keys := cmd.Flags().Bool("keys", false, "also list the attached keys")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := parseLease("ID", args[0])
		if err != nil {
			return err
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			r, err := pb.NewLeaseServiceClient(c.Conn).GetLease(ctx, &pb.GetLeaseRequest{Tenant: c.Tenant, Namespace: c.Namespace, Id: id, Keys: *keys})
			if err != nil {
				return err
			}
			return a.Print(r.GetLease(), func(t *cli.Table) {
				leaseTable(t, r.GetLease())
				for _, key := range r.GetLease().GetKeys() {
					t.Note("key: %s", new(notation).show(key))
				}
			})
		})
	}
	return cmd
}

func leaseListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the leases of a namespace", Example: "  supercluster lease list", Args: cli.Args(0, 0)}
	return a.PollCommand(cmd, func(ctx context.Context, c *cli.Client) error {
		request := &pb.ListLeasesRequest{Tenant: c.Tenant, Namespace: c.Namespace, PageSize: 10 * cli.PageSize}
		all, _, err := cli.ListAll(ctx, pb.NewLeaseServiceClient(c.Conn).ListLeases, request, (*pb.ListLeasesResponse).GetLeases)
		if err != nil {
			return err
		}
		return cli.PrintList(a, all, func(t *cli.Table) { leaseTable(t, all...) })
	})
}

func leaseTable(t *cli.Table, all ...*pb.Lease) {
	t.Header = []string{"ID", "TTL", "REMAINING", "KEYS", "OWNER"}
	for _, l := range all {
		keys := number(l.GetKeyCount())
		if l.GetKeepKeys() {
			keys += " (kept)"
		}
		ttl, remaining := l.GetTtl().AsDuration().String(), l.GetRemaining().AsDuration().Truncate(100*time.Millisecond).String()
		if l.GetSession().GetNoTtl() {
			ttl, remaining = "-", "-"
		}
		t.Add(leaseText(l.GetId()), ttl, remaining, keys, cli.OrDash(l.GetOwner()))
		noteSession(t, l.GetId(), l.GetSession())
	}
}
