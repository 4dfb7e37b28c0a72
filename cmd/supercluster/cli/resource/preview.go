package resource

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

type call = func(context.Context, *cli.Client) error

// Preview shows the records that a request hides, and calls change unless this is a dry run or the
// user declines. prepare completes the request.
type Preview func(req *pb.PreviewChangeRequest, prepare, change call) error

// Previewer adds --dry-run and --yes to a command, and returns its Preview.
type Previewer func(*cli.App, *cobra.Command) Preview

// placementGuard previews the writes of a generic command if they are about a placement.
type placementGuard struct {
	a       *cli.App
	cmd     *cobra.Command
	preview Preview
	request pb.PreviewChangeRequest
}

func (p Previewer) guard(a *cli.App, cmd *cobra.Command) *placementGuard {
	g := &placementGuard{a: a, cmd: cmd}
	if p != nil {
		g.preview = p(a, cmd)
	}
	return g
}

// run takes the command that is running, which differs from g.cmd in the group of a kind.
func (g *placementGuard) run(cmd *cobra.Command, kind string, prepare, change call) error {
	if g.preview != nil {
		if cli.KindName(kind) == "placement" {
			return g.preview(&g.request, prepare, change)
		}
		flags := []string{"dry-run", "yes"}
		if g.cmd.Name() == "delete" && slices.Contains([]string{"tenant", "namespace", "secret"}, cli.KindName(kind)) {
			flags = flags[:1]
		}
		if err := cli.RejectFlags(g.cmd, "applies only to placements", flags...); err != nil {
			return err
		}
	}
	return g.a.Call(cmd, change)
}

func (g *placementGuard) put(p *pb.Placement, force bool) {
	g.request.Change = &pb.PreviewChangeRequest_PutPlacement{PutPlacement: &pb.PutPlacementRequest{Force: force, Placement: &pb.Placement{
		Tenant: p.GetTenant(), Namespace: p.GetNamespace(), Prefix: strings.TrimPrefix(p.GetPrefix(), "/"), Home: p.GetHome(),
	}}}
}

func (g *placementGuard) deletion(name string, force bool) call {
	return func(_ context.Context, c *cli.Client) error {
		g.request.Change = &pb.PreviewChangeRequest_DeletePlacement{DeletePlacement: &pb.DeletePlacementRequest{
			Tenant: c.Tenant, Namespace: c.Namespace, Prefix: strings.TrimPrefix(name, "/"), Force: force,
		}}
		return nil
	}
}

func (g *placementGuard) rollback(name string, to uint64, force bool) call {
	return func(ctx context.Context, c *cli.Client) error {
		versions, _, err := resourceHistory(ctx, c, "placement", name, 0)
		for _, v := range versions {
			if _, _, _, revision := Unwrap(v.GetResource()); revision == to && !v.GetDeleted() {
				g.put(v.GetResource().GetPlacement(), force)
				return nil
			}
		}
		switch {
		case !cli.FlagIsSet(g.cmd, "dry-run") && !fault.KindOf(err).Retryable():
			return nil // the rollback needs no permission to list, and reports its own errors
		case err != nil:
			return err
		}
		return fault.New(fault.NotFound, "placement %q has no retained version at revision %d", name, to).
			WithHint("`supercluster history placement` lists the versions")
	}
}
