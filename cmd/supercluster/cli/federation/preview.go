package federation

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/internal/base/fault"
)

const previewHelp = `

The command first shows how many records it hides, and asks for confirmation on a terminal. Policies, and the records
that they act on, are retained: they stay in force until you adopt, replace or discard them. See ` + "`federation retained`."

// guard previews a change that can hide records, and asks before it is made.
type guard struct {
	a           *cli.App
	cmd         *cobra.Command
	dryRun, yes *bool
	shown       []string
}

func newGuard(a *cli.App, cmd *cobra.Command) *guard {
	cmd.Long += previewHelp
	return &guard{
		a: a, cmd: cmd,
		dryRun: cmd.Flags().Bool("dry-run", false, "show the affected records without changing anything"),
		yes:    cmd.Flags().Bool("yes", false, "do not ask for confirmation"),
	}
}

// PreviewPlacements is the resource.Previewer of the commands that work on every kind.
func PreviewPlacements(a *cli.App, cmd *cobra.Command) resource.Preview {
	long := cmd.Long
	g := newGuard(a, cmd)
	cmd.Long = long + "\n\nFor a placement, the command first shows how many records it hides, and asks for confirmation on a terminal."
	for _, name := range []string{"dry-run", "yes"} {
		cmd.Flag(name).Usage += " (placements only)"
	}
	return g.run
}

// step is one call to the server.
type step = func(ctx context.Context, c *cli.Client) error

// run previews a request, and then calls change unless this is a dry run or the user declines.
// prepare completes the request, and can be nil.
func (g *guard) run(req *pb.PreviewChangeRequest, prepare, change step) error {
	var r *pb.PreviewChangeResponse
	var unavailable error
	if err := g.a.Call(g.cmd, func(ctx context.Context, c *cli.Client) (err error) {
		if prepare != nil {
			if err := prepare(ctx, c); err != nil {
				return err
			}
		}
		r, err = pb.NewRetentionServiceClient(c.Conn).PreviewChange(ctx, req)
		if *g.dryRun || fault.KindOf(err).Retryable() || ctx.Err() != nil {
			return err
		}
		unavailable = err // the change may still be possible, and otherwise reports its own error
		return nil
	}); err != nil {
		return err
	}
	rejected := r.GetRequiresForce() && !req.GetPutPlacement().GetForce() && !req.GetDeletePlacement().GetForce()
	if *g.dryRun {
		return g.a.Print(r, func(t *cli.Table) { dryRunNotes(t, r, rejected) })
	}
	if !rejected {
		if err := g.confirm(req, r, unavailable); err != nil {
			return err
		}
	}
	return g.a.Call(g.cmd, change)
}

// hides reports whether a request is meant to take records away.
func hides(req *pb.PreviewChangeRequest) bool {
	channel := req.GetPutChannel().GetChannel()
	return req.GetRemovePeer() != nil || req.GetLinkTenant().GetRemove() || req.GetPutPlacement().GetForce() || req.GetDeletePlacement().GetForce() ||
		len(req.GetPutImport().GetSelector())+len(channel.GetSelector())+len(channel.GetAudience()) > 0
}

func (g *guard) confirm(req *pb.PreviewChangeRequest, r *pb.PreviewChangeResponse, unavailable error) error {
	if *g.yes || !g.a.Interactive() {
		if len(r.GetAffected()) > 0 && g.a.Flags.Output == cli.OutputTable {
			g.show(r, g.a.Say)
		}
		return nil
	}
	g.show(r, g.a.Remark)
	switch {
	case len(g.shown) == 0 && !hides(req):
		return nil
	case fault.Is(unavailable, fault.Denied):
		g.a.Remark("warning: counting the affected records requires the permission `list federation`")
	case unavailable != nil:
		return unavailable
	case len(g.shown) == 0:
		g.a.Remark(nothingHidden)
	}
	return g.a.Confirm(g.cmd.Context(), "Continue?")
}

const nothingHidden = "no config entries, service definitions, routes or policies are hidden"

func (g *guard) show(r *pb.PreviewChangeResponse, say func(string, ...any)) {
	g.shown = r.GetWarnings()
	for _, line := range g.shown {
		say("%s", line)
	}
}

// unseen returns the warnings that the preview has not shown.
func (g *guard) unseen(warnings []string) []string {
	return slices.DeleteFunc(slices.Clone(warnings), func(w string) bool { return slices.Contains(g.shown, w) })
}

func dryRunNotes(t *cli.Table, r *pb.PreviewChangeResponse, rejected bool) {
	for _, line := range r.GetWarnings() {
		t.Note("%s", line)
	}
	if len(r.GetWarnings()) == 0 {
		t.Note(nothingHidden)
	}
	if rejected {
		t.Note("the change requires --force")
	}
	t.Note("dry run: nothing was changed")
}
