package federation

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

func channelPutCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "put NAME --class CLASS", Short: "Create a channel, or change its selectors and audience",
		Long: `Create a channel in this region, or update the channel with this name and class: which records it selects and which
regions can import it. A channel cannot be deleted; to retire one, give it a selector that matches nothing.

For each class, a region starts with a channel ` + "`all`" + ` that exports everything to every peer.

Classes: control, config, services, endpoints, summaries.
Kinds in selectors: service, instance, check, check-status, route, config, summary.` + cli.PatchHelp,
		Example: `  supercluster federation channel put all --class config --select config:shared/
  supercluster federation channel put partner --class services --select service:api- --select service=web --audience dc3`,
		Args: cli.Args(1, 1),
	}
	channel := &pb.Channel{}
	f := cmd.Flags()
	f.StringVar(&channel.Class, "class", "", "control, config, services, endpoints or summaries")
	f.StringVar(&channel.Projection, "form", "", "full or summary (default full, or summary for the class summaries)")
	f.StringSliceVar(&channel.Audience, "audience", nil, "regions that can import the channel, by name or ID (default every peer)")
	selects := selectFlag(cmd, "by default everything is selected")
	patch := cli.NewPatch(cmd, "selector or audience", map[string]string{"form": "projection", "audience": "audience", "select": "selector"})
	g := newGuard(a, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if channel.Class == "" {
			return fault.Field("--class", "is required").WithHint("use one of control, config, services, endpoints, summaries")
		}
		if channel.Selector, err = selectorOf(*selects); err != nil {
			return err
		}
		channel.Name = args[0]
		if channel.Projection == "" && channel.Class == "summaries" {
			channel.Projection = "summary"
		}
		request := &pb.PutChannelRequest{Channel: channel}
		find := func(ctx context.Context, c *cli.Client) error { return findChannel(ctx, c, patch, channel) }
		change := &pb.PreviewChangeRequest{Change: &pb.PreviewChangeRequest_PutChannel{PutChannel: request}}
		put := func(ctx context.Context, c *cli.Client) error {
			r, err := c.Federation.PutChannel(ctx, request)
			if err != nil {
				return err
			}
			warnOfSelector(ctx, a, c, channel.GetSelector())
			a.Warn("channel", channel.GetName(), g.unseen(r.GetWarnings()))
			return a.Print(r, func(t *cli.Table) {
				x := r.GetChannel()
				t.Note("channel %d, %s of class %s: selects %s, for %s", x.GetId(), x.GetName(), x.GetClass(),
					selectorText(x.GetSelector()), cmp.Or(strings.Join(x.GetAudience(), ", "), "every peer"))
			})
		}
		if err := g.run(change, find, put); channel.GetId() != 0 || !fault.Is(err, fault.Exists) {
			return err
		}
		// The channel was created meanwhile, as the leader of a new region does with `all`. Changing it needs another preview.
		return g.run(change, find, put)
	}
	return cmd
}

// findChannel gives a channel the ID of the one that has its name and class, if there is one, and the settings that no flag changes.
func findChannel(ctx context.Context, c *cli.Client, patch *cli.Patch, channel *pb.Channel) error {
	r, err := c.Federation.ListChannels(ctx, &pb.ListChannelsRequest{})
	if err != nil {
		return err
	}
	for _, s := range r.GetChannels() {
		if stored := s.GetChannel(); s.GetOwn() && stored.GetName() == channel.GetName() && stored.GetClass() == channel.GetClass() {
			channel.Id = stored.GetId()
			err := patch.Apply(stored, channel)
			channel.Projection, channel.Selector, channel.Audience = stored.GetProjection(), stored.GetSelector(), stored.GetAudience()
			return err
		}
	}
	return patch.Apply(&pb.Channel{}, channel) // this validates the flags
}

func importCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "import REGION", Short: "Select which of a region's records are visible in this region",
		Long: `Select which of a region's records are visible in this region. Everything that the region exports is stored regardless
of the selection, so a change takes effect without contacting that region. Without --select, all records are visible.`,
		Example: "  supercluster federation import dc2 --select service --select instance --select config:shared/\n  supercluster federation import dc2", Args: cli.Args(1, 1),
	}
	selects := selectFlag(cmd, "by default everything is visible")
	g := newGuard(a, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		terms, err := selectorOf(*selects)
		if err != nil {
			return err
		}
		request := &pb.PutImportRequest{Region: args[0], Selector: terms}
		change := &pb.PreviewChangeRequest{Change: &pb.PreviewChangeRequest_PutImport{PutImport: request}}
		return g.run(change, nil, func(ctx context.Context, c *cli.Client) error {
			r, err := c.Federation.PutImport(ctx, request)
			if err != nil {
				return err
			}
			a.Warn("region", args[0], g.unseen(r.GetWarnings()))
			return a.Print(r, func(t *cli.Table) { t.Note("visible from region %s: %s", args[0], selectorText(terms)) })
		})
	}
	return cmd
}
