package federation

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// NamespaceReleaseCommand returns the `namespace release` command.
func NamespaceReleaseCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "release NAME", Short: "Begin an empty store in this region for a namespace that no longer survives its region",
		Long: `After --survive node, one region has the keys, leases, locks, secrets and logins of the namespace. The other regions
reject requests for them, so that their clients move on to the next server. This command ends that in one region, which
then has its own empty store for the namespace.

First point all clients that need the data at its region. Those that still call this one find no keys, and their locks
no longer exclude the others.`,
		Example: "  supercluster namespace release prod --dry-run\n  supercluster namespace release prod", Args: cli.Args(1, 1),
	}
	dryRun := cmd.Flags().Bool("dry-run", false, "show which region has the data, and change nothing")
	yes := cmd.Flags().Bool("yes", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if args[0] == "" {
			return fault.New(fault.Invalid, "the name of the namespace is empty")
		}
		var resp *pb.ReleaseNamespaceResponse
		call := func(dryRun bool) error {
			return a.Call(cmd, func(ctx context.Context, c *cli.Client) (err error) {
				req := &pb.ReleaseNamespaceRequest{Tenant: c.Tenant, Namespace: args[0], DryRun: dryRun}
				resp, err = pb.NewMoveServiceClient(c.Conn).ReleaseNamespace(ctx, req)
				return err
			})
		}
		if err := call(true); err != nil {
			return err
		}
		home := resp.GetHome()
		switch {
		case home == "":
			return a.Print(resp, func(t *cli.Table) { t.Note("this region already has its own store for namespace %s", args[0]) })
		case *dryRun:
			return a.Print(resp, func(t *cli.Table) {
				t.Note("region %s has the data of namespace %s, and this region would begin an empty store", home, args[0])
			})
		case !*yes:
			if err := a.Confirm(cmd.Context(), fmt.Sprintf("Region %s has the data. Begin an empty store here?", home)); err != nil {
				return err
			}
		}
		if err := call(false); err != nil {
			return err
		}
		return a.Print(resp, func(t *cli.Table) {
			t.Note("this region has its own store for namespace %s; the former data stays in region %s", args[0], home)
		})
	}
	return cmd
}

func replicaCommand(a *cli.App) *cobra.Command {
	const example = "  supercluster federation replica destroy 1799504400000000000"
	cmd := &cobra.Command{
		Use: "destroy ID", Short: "Delete a kept replica after reviewing its writes",
		Long: `Delete a replica that a server has kept because the group may have lost some of its writes. This ends the problem
survival-lost-writes of ` + "`federation status`" + `, which has the ID and the directory.

The replica can be the last copy of those writes. Save it first on its server, with
` + "`backup create --level local --data-dir DIR --config FILE --out DIR`" + `.
The command asks on a terminal, and otherwise needs --yes.`,
		Example: example, Args: cli.Args(1, 1),
	}
	cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := strconv.ParseInt(args[0], 10, 64)
		if err != nil {
			return fault.New(fault.Invalid, "%q is not the ID of a replica", args[0]).
				WithHint("`supercluster federation status` shows the ID")
		}
		var resp *pb.DestroyKeptReplicaResponse
		call := func(dryRun bool) error {
			return a.Call(cmd, func(ctx context.Context, c *cli.Client) (err error) {
				resp, err = pb.NewMoveServiceClient(c.Conn).DestroyKeptReplica(ctx, &pb.DestroyKeptReplicaRequest{Id: id, DryRun: dryRun})
				return err
			})
		}
		if err := call(true); err != nil {
			return err
		}
		what := fmt.Sprintf("%s on server %s of region %s", resp.GetDirectory(), resp.GetNode(), resp.GetRegion())
		if err := a.ConfirmDestruction(cmd, "destroy "+what); err != nil {
			return err
		}
		if err := call(false); err != nil {
			return err
		}
		return a.Print(resp, func(t *cli.Table) {
			if resp.GetPending() {
				t.Note("%s is marked as destroyed; that server deletes it when it next reaches the group", what)
			} else {
				t.Note("destroyed %s", what)
			}
		})
	}
	return cli.Group("replica", "Manage the replicas that servers have kept because the group has lost writes", example, cmd)
}
