package federation

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/internal/base/fault"
)

func retainedCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "retained [PREFIX]", Short: "List, export or discard policies that stay in force without their home",
		Long: `List the retained records of a namespace. When this region stops importing a policy that its home has not deleted, the
policy stays in force, together with the routes, gateways and service definitions that policies can act on.

To keep the records, import them again, adopt them with ` + "`namespace federate --adopt`" + `, or apply them in their new home.
--discard deletes them in this region, which allows the requests that they reject.`,
		Example: "  supercluster federation retained\n  supercluster federation retained --export | supercluster apply -f -\n  supercluster federation retained --region eu --discard",
		Args:    cli.Args(0, 1),
	}
	f := cmd.Flags()
	region := f.String("region", "", "only the records of this region, by name or ID; it can be a removed peer")
	export := f.Bool("export", false, "print the records as apply documents")
	discard := f.Bool("discard", false, "delete the records in this region")
	dryRun := f.Bool("dry-run", false, "with --discard, list the records without deleting them")
	cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *export && *discard {
			return fault.Field("--export", "cannot be used with --discard")
		}
		if !*discard {
			if err := cli.RejectFlags(cmd, "requires --discard", "dry-run", "yes"); err != nil {
				return err
			}
		}
		req := &pb.ListRetainedRequest{Prefix: cmp.Or(args...), Region: *region}
		if *discard && !*dryRun {
			return discardRetained(a, cmd, req)
		}
		all, err := listRetained(a, cmd, req)
		if err != nil {
			return err
		}
		if *export {
			return exportRetained(a, all)
		}
		return cli.PrintList(a, all, func(t *cli.Table) {
			t.Header = []string{"REGION", "KIND", "NAME", "REASON"}
			for _, r := range all {
				kind, _, name, _ := resource.Unwrap(r.GetResource())
				t.Add(r.GetRegion(), kind, name, r.GetReason())
			}
			t.Note("%d in total", len(all))
			if *dryRun {
				t.Note("dry run: nothing was changed")
			}
		})
	}
	return cmd
}

func listRetained(a *cli.App, cmd *cobra.Command, req *pb.ListRetainedRequest) (all []*pb.Retained, err error) {
	err = a.Call(cmd, func(ctx context.Context, c *cli.Client) (err error) {
		all, err = cli.Pages(func(token string) ([]*pb.Retained, string, error) {
			req.Tenant, req.Namespace, req.PageToken = c.Tenant, c.Namespace, token
			r, err := pb.NewRetentionServiceClient(c.Conn).ListRetained(ctx, req)
			return r.GetRecords(), r.GetNextPageToken(), err
		})
		return err
	})
	return all, err
}

func exportRetained(a *cli.App, all []*pb.Retained) error {
	if len(all) == 0 {
		a.Remark("warning: no retained records to export")
	}
	for _, r := range all {
		kind, m, _, _ := resource.Unwrap(r.GetResource())
		text, err := document.Describe(kind, m)
		if err != nil {
			return err
		}
		if err := a.PrintText(append([]byte("---\n"), text...)); err != nil {
			return err
		}
	}
	return nil
}

func discardRetained(a *cli.App, cmd *cobra.Command, req *pb.ListRetainedRequest) error {
	what := "the retained records"
	if !cli.FlagIsSet(cmd, "yes") && a.Interactive() {
		all, err := listRetained(a, cmd, req)
		if err != nil {
			return err
		}
		what = cli.CountText(uint64(len(all)), "retained record")
	}
	if err := a.ConfirmDestruction(cmd, "discard "+what+" and allow the requests that they reject"); err != nil {
		return err
	}
	return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		r, err := pb.NewRetentionServiceClient(c.Conn).DiscardRetained(ctx, &pb.DiscardRetainedRequest{
			Tenant: c.Tenant, Namespace: c.Namespace, Prefix: req.GetPrefix(), Region: req.GetRegion(),
		})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { t.Note("discarded %s", cli.CountText(r.GetDiscarded(), "retained record")) })
	})
}
