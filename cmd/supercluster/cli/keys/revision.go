package keys

import (
	"context"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// currentRevision returns the revision of the region, with every acknowledged write.
func currentRevision(ctx context.Context, c *cli.Client, tenant, namespace string) (uint64, error) {
	r, err := pb.NewKVServiceClient(c.Conn).ListKeys(ctx, &pb.ListKeysRequest{
		Tenant: tenant, Namespace: namespace, Range: &pb.KeyRange{Key: []byte{0}}, CountOnly: true,
	})
	return r.GetHeader().GetRevision(), err
}

// revisionOr returns the argument REVISION, or 0 if the flag that replaces it is given.
func revisionOr(args []string, flag string, given bool) (uint64, error) {
	switch {
	case given == (len(args) > 0):
		return 0, fault.New(fault.Invalid, "specify either REVISION or %s", flag)
	case given:
		return 0, nil
	default:
		return parseRevision(args[0])
	}
}

func compactCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "compact [REVISION]", Short: "Make the history of the namespace's keys before a revision unreadable",
		Long: `Make the history of the namespace's keys before a revision unreadable. Reads and watches of earlier revisions fail
afterwards. Other namespaces and other kinds keep their history. This frees no space; the region does that on its own.`,
		Example: "  supercluster kv compact 1200 -n staging\n  supercluster kv compact --current -t shop -n k8s", Args: cli.Args(0, 1),
	}
	message, current := cli.MessageFlag(cmd), cmd.Flags().Bool("current", false, "compact at the current revision of the region")
	cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		revision, err := revisionOr(args, "--current", *current)
		if err != nil {
			return err
		}
		if err := a.ConfirmDestruction(cmd, "discard the earlier history of the namespace's keys"); err != nil {
			return err
		}
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) (err error) {
			if *current {
				if revision, err = currentRevision(ctx, c, c.Tenant, c.Namespace); err != nil {
					return err
				}
			}
			r, err := pb.NewKVServiceClient(c.Writes).CompactKeys(ctx, &pb.CompactKeysRequest{Tenant: c.Tenant, Namespace: c.Namespace, Revision: revision, Options: options})
			if *current && fault.Is(err, fault.Compacted) {
				r := &pb.CompactKeysResponse{Header: &pb.WriteHeader{Revision: revision}}
				return a.Print(r, func(t *cli.Table) { t.Note("the keys are already compacted at revision %d", revision) })
			}
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) { t.Note("the oldest readable revision is now %d", revision) })
		})
	}
	return cmd
}

// revisionBefore returns the revision of the store that a request raises.
func revisionBefore(ctx context.Context, c *cli.Client, request *pb.AdvanceRevisionRequest) (uint64, error) {
	if request.GetNamespace() != "" {
		return currentRevision(ctx, c, request.GetTenant(), request.GetNamespace())
	}
	read := &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}
	r, err := pb.NewTenantServiceClient(c.Conn).ListTenants(ctx, &pb.ListTenantsRequest{PageSize: 1, Read: read})
	return r.GetHeader().GetRevision(), err
}

func advanceCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "advance-revision [REVISION]", Short: "Raise the revision of the region",
		Long: `Raise the revision of the region by a number, or to at least REVISION, so that later revisions and fencing tokens are higher
than any that clients have seen elsewhere. After a restore, use --by. All tenants share the revision, so this requires the
role admin in the whole region. It cannot be undone. With -n and a namespace that survives the loss of its region, this raises
the revision of its group instead.`,
		Example: "  supercluster kv advance-revision --by 1000000000\n  supercluster kv advance-revision 5000000", Args: cli.Args(0, 1),
	}
	message, by := cli.MessageFlag(cmd), cmd.Flags().Uint64("by", 0, "add this number to the current revision")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		relative := cmd.Flags().Changed("by")
		revision, err := revisionOr(args, "--by", relative)
		if err != nil {
			return err
		}
		if relative && (*by == 0 || *by > record.MaxRevision) {
			return fault.Field("--by", "must be between 1 and %d", uint64(record.MaxRevision))
		}
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			request := &pb.AdvanceRevisionRequest{Tenant: c.Tenant, Namespace: a.Flags.Namespace, Options: options}
			before, err := revisionBefore(ctx, c, request)
			if fault.Is(err, fault.Denied) {
				return fault.Wrap(fault.Denied, err, "permission denied: raising the revision requires the role admin in the whole region")
			} else if err != nil {
				return err
			}
			if relative {
				revision = before + *by
			}
			request.Revision = revision
			r, err := pb.NewKVServiceClient(c.Writes).AdvanceRevision(ctx, request)
			if err != nil {
				return err
			}
			now := r.GetHeader().GetRevision()
			if now <= before || now > revision {
				a.Remark("warning: nothing changed, because the region has already reached revision %d; to raise it further, use --by", min(revision, now))
				return a.Print(r, func(t *cli.Table) { t.Note("unchanged: the region is at revision %d", max(before, now)) })
			}
			return a.Print(r, func(t *cli.Table) { t.Note("raised from %d: the region is at revision %d", before, now) })
		})
	}
	return cmd
}
