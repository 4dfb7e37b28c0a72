package secrets

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

func adoptCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "adopt [NAME]", Short: "Turn a read-only copy from another region into a secret of this region",
		Long: `Turn a read-only copy from another region into a secret of this region, for example because its home is lost.
The secret keeps its readable versions, and no longer follows its home. It has no rotation settings and no regions.
To keep those and have the other regions follow, use ` + "`supercluster region adopt`.",
		Example: "  supercluster secret adopt db/main\n  supercluster secret adopt --from dc1", Args: cli.Args(0, 1), ValidArgsFunction: completeName(a),
	}
	from := cmd.Flags().String("from", "", "adopt every copy in the namespace whose home has this name or ID")
	message := cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if (len(args) == 0) == (*from == "") {
			return fault.New(fault.Invalid, "specify either NAME or --from")
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) (err error) {
			var all []*pb.Secret
			if *from != "" {
				all, err = AdoptFrom(ctx, c, *from, *message, false)
			} else {
				all, err = adopt(ctx, c, args, *message, false)
			}
			if err != nil {
				return err
			}
			return cli.PrintList(a, all, func(t *cli.Table) {
				for _, m := range all {
					t.Note("%s adopted at version %d", m.GetName(), m.GetStatus().GetVersion())
				}
			})
		})
	}
	return cmd
}

// AdoptFrom adopts every copy from a region in the namespace of the client. With takeOver, the secrets keep
// their regions and their paused rotation.
func AdoptFrom(ctx context.Context, c *cli.Client, home, message string, takeOver bool) ([]*pb.Secret, error) {
	names, err := copiesFrom(ctx, c, home)
	if err != nil {
		return nil, err
	}
	return adopt(ctx, c, names, message, takeOver)
}

func adopt(ctx context.Context, c *cli.Client, names []string, message string, takeOver bool) (all []*pb.Secret, err error) {
	for _, name := range names {
		r, err := putPart(ctx, c, &pb.PutSecretRequest{Name: name, Adopt: true, TakeOver: takeOver}, message)
		if err != nil {
			return nil, err
		}
		all = append(all, r.GetSecret())
	}
	return all, nil
}

// copiesFrom lists the names of the copies from a region.
func copiesFrom(ctx context.Context, c *cli.Client, home string) (names []string, err error) {
	req := &pb.ListResourcesRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Read: c.Read, PageSize: cli.PageSize}
	resources, _, err := cli.ListAll(ctx, c.Resources.ListResources, req, (*pb.ListResourcesResponse).GetResources)
	if err != nil {
		return nil, err
	}
	// A copy has only one name of its home. A caller who may not list the peers must use that one.
	peers, _ := c.Federation.ListPeers(ctx, &pb.ListPeersRequest{})
	id := home
	for _, p := range peers.GetPeers() {
		if r := p.GetRegion(); r.GetName() == home || id == home && slices.Contains(r.GetAliases(), home) {
			id = r.GetId()
		}
	}
	for _, r := range resources {
		if status := r.GetSecret().GetStatus(); status.GetHome() == home || status.GetHomeId() == id {
			names = append(names, r.GetSecret().GetName())
		}
	}
	if len(names) == 0 {
		return nil, fault.New(fault.NotFound, "the namespace has no copy from region %q", home).WithHint("`supercluster secret list` shows the home of each copy")
	}
	return names, nil
}
