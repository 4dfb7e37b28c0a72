package keys

import (
	"context"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

func compactCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "compact REVISION", Short: "Make the history of the namespace's keys before a revision unreadable",
		Long: `Make the history of the namespace's keys before a revision unreadable. Reads and watches of earlier revisions fail
afterwards. Other namespaces and other kinds keep their history. This frees no space; the region does that on its own.`,
		Example: "  supercluster kv compact 1200 -n staging", Args: cli.Args(1, 1),
	}
	message := cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		revision, err := parseRevision(args[0])
		if err != nil {
			return err
		}
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			r, err := pb.NewKVServiceClient(c.Writes).CompactKeys(ctx, &pb.CompactKeysRequest{Tenant: c.Tenant, Namespace: c.Namespace, Revision: revision, Options: options})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) { t.Note("the oldest readable revision is now %d", revision) })
		})
	}
	return cmd
}

func advanceCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "advance-revision REVISION", Short: "Raise the revision of the region",
		Long: `Raise the revision of the region to at least REVISION, so that later revisions and fencing tokens are higher than any that
clients have seen elsewhere. All tenants share the revision, so this requires the role admin in the whole region.
It cannot be undone.`,
		Example: "  supercluster kv advance-revision 5000000", Args: cli.Args(1, 1),
	}
	message := cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		revision, err := parseRevision(args[0])
		if err != nil {
			return err
		}
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			r, err := pb.NewKVServiceClient(c.Writes).AdvanceRevision(ctx, &pb.AdvanceRevisionRequest{Revision: revision, Options: options})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) { t.Note("the region is at revision %d", r.GetHeader().GetRevision()) })
		})
	}
	return cmd
}
