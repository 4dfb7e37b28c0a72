package federation

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/federation/removal"
	"supercluster/internal/base/fault"
)

func peerRemoveCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove REGION", Short: "Remove a peer region and hide the records imported from it",
		Long: `Remove a peer region. Its servers are no longer trusted, and the records imported from it are hidden. If that region is
still running, also remove this region there. Peering again requires a new invitation. Its keys and the state of its Vault,
Consul and etcd APIs exist only there; ` + "`region retire --dry-run`" + ` in that region lists them.

With --everywhere, all other peers remove it too, and each of them authorizes the request. The region must no longer be a
home, so take it over first. The command fails if any peer refuses or is unreachable, and names it.
Repeat the command to finish.`,
		Example: "  supercluster region peer remove dc2\n  supercluster region peer remove dc2 --everywhere --dry-run", Args: cli.Args(1, 1),
	}
	g := newGuard(a, cmd)
	everywhere := cmd.Flags().Bool("everywhere", false, "remove the peer in all members of the federation")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if *everywhere {
			return g.removeEverywhere(args[0])
		}
		request := &pb.RemovePeerRequest{Region: args[0]}
		change := &pb.PreviewChangeRequest{Change: &pb.PreviewChangeRequest_RemovePeer{RemovePeer: request}}
		return g.run(change, nil, func(ctx context.Context, c *cli.Client) error {
			r, err := c.Federation.RemovePeer(ctx, request)
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) {
				t.Note("region %s is no longer a peer; remove this region there too", args[0])
				t.Notes = append(t.Notes, g.unseen(r.GetWarnings())...)
				if len(r.GetRemaining()) > 0 {
					t.Note("it is still a peer of %s; to remove it there, run: supercluster region peer remove %s --everywhere",
						strings.Join(r.GetRemaining(), ", "), args[0])
				}
			})
		})
	}
	return cmd
}

func (g *guard) removeEverywhere(name string) error {
	if !*g.dryRun && !*g.yes && g.a.Interactive() {
		preview, err := g.requestRemoval(name, true)
		if err != nil {
			return err
		}
		for _, m := range preview.GetMembers() {
			g.a.Remark("%s: %s", m.GetRegion(), m.GetState())
			removalDetails(m, g.a.Remark)
		}
		if err := g.a.Confirm(g.cmd.Context(), "Continue?"); err != nil {
			return err
		}
	}
	r, err := g.requestRemoval(name, *g.dryRun)
	if err != nil {
		return err
	}
	err = g.a.Print(r, func(t *cli.Table) {
		t.Header = []string{"REGION", "RESULT"}
		for _, m := range r.GetMembers() {
			t.Add(m.GetRegion(), m.GetState())
			removalDetails(m, t.Note)
		}
		if *g.dryRun {
			t.Note("dry run: nothing was changed")
		} else if r.GetComplete() {
			t.Note("region %s is no longer a peer of any member", name)
		}
	})
	if err != nil || r.GetComplete() {
		return err
	}
	return incompleteRemoval(name, r, *g.dryRun)
}

func (g *guard) requestRemoval(region string, dryRun bool) (r *pb.RemovePeerEverywhereResponse, err error) {
	err = g.a.Call(g.cmd, func(ctx context.Context, c *cli.Client) (err error) {
		r, err = c.Federation.RemovePeerEverywhere(ctx, &pb.RemovePeerEverywhereRequest{Region: region, DryRun: dryRun})
		return err
	})
	return r, err
}

func removalDetails(m *pb.PeerRemoval, say func(string, ...any)) {
	if m.GetReason() != "" {
		say("%s: %s", m.GetRegion(), m.GetReason())
	}
	for _, warning := range m.GetWarnings() {
		say("%s: %s", m.GetRegion(), warning)
	}
}

// incompleteRemoval names the members that keep the peer. The error is temporary if a retry alone can succeed.
func incompleteRemoval(name string, r *pb.RemovePeerEverywhereResponse, dryRun bool) error {
	kind, verb := fault.Unavailable, "is still"
	if dryRun {
		verb = "would remain"
	}
	var left []string
	for _, m := range r.GetMembers() {
		if removal.Succeeded(m.GetState()) {
			continue
		}
		left = append(left, fmt.Sprintf("%s (%s)", m.GetRegion(), m.GetState()))
		if m.GetState() != removal.Unreachable {
			kind = fault.Conflict
		}
	}
	return fault.New(kind, "region %s %s a peer of %s", name, verb, strings.Join(left, ", ")).
		WithHint("resolve the causes and repeat this command, or run it there without --everywhere")
}
