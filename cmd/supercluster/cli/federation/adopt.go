package federation

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

const adoptHelp = `

If the home is permanently lost, run the command with --adopt in the new home. Its replicated copies become its own
records, and clients can still read them. In any other region, the same command follows that adoption.`

func adoptFlag(cmd *cobra.Command) *bool {
	cmd.Flag("force").Usage += "; with --adopt, proceed even if the home is still reachable"
	return cmd.Flags().Bool("adopt", false, "take over the replicated records of a home that is permanently lost")
}

func adoptPlacement(ctx context.Context, a *cli.App, c *cli.Client, p *pb.Placement, force bool) error {
	r, err := pb.NewAdoptionServiceClient(c.Conn).Adopt(ctx, &pb.AdoptRequest{Placement: p, Force: force})
	if fault.Is(err, fault.Deadline) || fault.Is(err, fault.OutcomeUnknown) {
		return fault.New(fault.KindOf(err), "the adoption did not finish within --timeout").WithHint("the adoption may still be running; repeat the command to keep waiting")
	} else if err != nil {
		return err
	}
	return a.Print(r, func(t *cli.Table) {
		t.Note("%s; records adopted from %s: %d", homeText(r.GetPlacement()), r.GetFrom(), r.GetRecords())
		t.Notes = append(t.Notes, r.GetWarnings()...)
		t.Note("Regions that list you as an operator follow automatically. Run the same command in any region that `supercluster federation status` still reports as different.")
	})
}

func supersededCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "superseded [PREFIX]", Short: "List the records that an adoption or a recovery set aside, with the current records",
		Long: `List the records that an adoption or a recovery set aside, with the current records.

The list also has the keys and secrets that an older backup has brought back into a namespace that survives its region,
and the copies that an abandoned "region retire --move-data" has left here. Of those, --restore can write a key again.`,
		Example: "  supercluster federation superseded\n  supercluster federation superseded app/limit --restore\n" +
			"  supercluster federation superseded app/ --export | supercluster apply -f -\n  supercluster federation superseded --discard",
		Args: cli.Args(0, 1),
	}
	export := cmd.Flags().Bool("export", false, "print the records that were set aside as apply documents")
	discard := cmd.Flags().Bool("discard", false, "delete the records that this region has set aside")
	restore := cmd.Flags().Bool("restore", false, "apply the put or the deletion of the record whose name is PREFIX")
	kind, from := cmd.Flags().String("kind", "", "select only the changes of this kind"), cmd.Flags().String("from", "", "select only the changes of the region with this name")
	cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case *export && *discard:
			return fault.Field("--export", "cannot be used with --discard")
		case *restore && (*export || *discard || len(args) == 0):
			return fault.Field("--restore", "requires the name of a record, and cannot be used with --export or --discard")
		case *discard && *kind+*from != "":
			return fault.Field("--discard", "cannot be used with --kind or --from")
		case *discard:
			if err := a.ConfirmDestruction(cmd, "discard the superseded records of this region"); err != nil {
				return err
			}
		case cli.FlagIsSet(cmd, "yes"):
			return fault.Field("--yes", "requires --discard")
		}
		if _, err := registry.ResourceKind(cli.KindName(*kind)); *kind != "" && err != nil && !slices.Contains(dataKinds, *kind) {
			return err
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			service, prefix := pb.NewAdoptionServiceClient(c.Conn), cmp.Or(args...)
			if *discard {
				r, err := service.DiscardSuperseded(ctx, &pb.DiscardSupersededRequest{
					Tenant: c.Tenant, Namespace: c.Namespace, Prefix: prefix, RegionalData: true,
				})
				if err != nil {
					return err
				}
				return a.Print(r, func(t *cli.Table) {
					t.Note("discarded %s of this region", cli.CountText(r.GetDiscarded(), "superseded record"))
				})
			}
			r, err := listSuperseded(ctx, c, prefix)
			if err != nil {
				return err
			}
			listed := len(r.GetRecords())
			r.Records = slices.DeleteFunc(r.Records, func(s *pb.Superseded) bool {
				its, _ := subjectOf(s)
				return *kind != "" && its != cli.KindName(*kind) || *from != "" && s.GetRegion() != *from
			})
			if r.Data, err = listSupersededData(ctx, c, prefix, *kind, *from); err != nil {
				return err
			}
			if err := checkFrom(ctx, c, *from, r); err != nil {
				return err
			}
			switch r.Total -= uint64(listed - len(r.GetRecords())); {
			case *restore:
				return restoreSuperseded(ctx, a, c, r, prefix)
			case *export:
				return exportSuperseded(a, r)
			}
			r.Total += uint64(len(r.GetData()))
			return a.Print(r, func(t *cli.Table) { supersededTable(t, r) })
		})
	}
	return cmd
}

// listSuperseded reads all pages as one answer.
func listSuperseded(ctx context.Context, c *cli.Client, prefix string) (*pb.ListSupersededResponse, error) {
	var last *pb.ListSupersededResponse
	all, err := cli.Pages(func(token string) (_ []*pb.Superseded, next string, err error) {
		last, err = pb.NewAdoptionServiceClient(c.Conn).ListSuperseded(ctx, &pb.ListSupersededRequest{
			Tenant: c.Tenant, Namespace: c.Namespace, Prefix: prefix, PageToken: token, Deletions: true,
		})
		return last.GetRecords(), last.GetNextPageToken(), err
	})
	if err != nil {
		return nil, err
	}
	last.Records = all
	return last, nil
}

func exportSuperseded(a *cli.App, r *pb.ListSupersededResponse) error {
	if r.GetTotal() > uint64(len(r.GetRecords())) {
		return fault.New(fault.TooLarge, "%d records do not fit in one response", r.GetTotal()).WithHint("specify a longer prefix")
	}
	if r.GetTotal() == 0 {
		a.Remark("warning: no superseded records to export")
	}
	if len(r.GetData()) > 0 {
		a.Remark("warning: keys, secrets and logins are not exported (%d); restore a key with --restore", len(r.GetData()))
	}
	seen := map[[2]string]bool{}
	for _, s := range r.GetRecords() {
		its, name := subjectOf(s)
		if s.GetDeleted() {
			a.Remark("warning: the deletion of %s %s is not exported; apply it with --restore", its, name)
			continue
		}
		if seen[[2]string{its, name}] {
			a.Remark("warning: %s %s has several versions, and `apply` takes only one; select a region with --from, or edit the output", its, name)
		}
		seen[[2]string{its, name}] = true
		kind, m, _, _ := resource.Unwrap(s.GetKept())
		text, err := document.Describe(kind, m)
		if err != nil {
			return err
		}
		fmt.Fprintln(a.Out, "---")
		if err := a.PrintText(text); err != nil {
			return err
		}
	}
	return nil
}

func supersededTable(t *cli.Table, r *pb.ListSupersededResponse) {
	brief := func(r *pb.Resource) string {
		switch value := r.GetConfig().GetValue(); {
		case r == nil:
			return "(none)"
		case r.GetConfig() == nil || len(value) > 40:
			return "(see -o yaml)"
		default:
			return fmt.Sprintf("%q", value)
		}
	}
	t.Header = []string{"REGION", "KIND", "NAME", "IT HAD", "CURRENT"}
	for _, s := range r.GetRecords() {
		kind, name := subjectOf(s)
		had := brief(s.GetKept())
		if s.GetDeleted() {
			had = "(deleted)"
		}
		t.Add(s.GetRegion(), kind, name, had, brief(s.GetCurrent()))
	}
	addSupersededData(t, r.GetData())
	t.Note("%d of %d", len(r.GetRecords())+len(r.GetData()), r.GetTotal())
}
