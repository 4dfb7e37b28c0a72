package federation

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/secrets"
	"supercluster/federation/adoption"
	"supercluster/internal/base/fault"
)

func regionAdoptCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "adopt REGION", Short: "Take over all homes of a lost region",
		Long: `Make this region the home of everything whose home was a lost region, from the newest copy in any region. It also
adopts the secrets of which it has a copy. They keep their regions, and their rotation waits for ` + "`secret resume`" + `.
Shared tokens, roles and bindings keep working as NAME@REGION, and are revoked or changed here from then on.
The state of the Vault, Consul and etcd APIs does not arrive: mounts, transit keys, policies, login roles, tokens and keys.
To keep it through the loss of a region, use ` + "`namespace federate NAME --survive region`" + ` beforehand.

The command fails while the region is heard and can commit. It requires the votes of a majority of the regions or --force,
so with two regions it always requires --force. If the lost region returns, it follows, and the changes that only it
had appear in ` + "`federation superseded`.",
		Example: "  supercluster region adopt dc1 --dry-run\n  supercluster region adopt dc1", Args: cli.Args(1, 1),
	}
	force, o := cmd.Flags().Bool("force", false, "proceed without a majority of the regions, or with a partial copy"), newOperation(a, cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		o.call = func(ctx context.Context, c *cli.Client, dryRun bool, _ *pb.MoveProgress) (*pb.MoveProgress, error) {
			r, err := pb.NewMoveServiceClient(c.Conn).AdoptRegion(ctx, &pb.AdoptRegionRequest{Region: args[0], Force: *force, DryRun: dryRun})
			return r.GetProgress(), err
		}
		o.finish = func(c *cli.Client, _, result *pb.MoveProgress) error { return o.adoptSecrets(c, args[0], result) }
		o.notes = func(t *cli.Table, p *pb.MoveProgress, done bool) {
			for _, n := range p.GetRemaining() {
				t.Note("%s/%s: %s%s", n.GetTenant(), n.GetNamespace(), cli.CountText(n.GetCount(), "secret"), namesText(n))
			}
			notePaused(t, p, "this region")
			noteAccess(t, p, "this region")
			t.Note("only in %s: its keys, logins, and the secrets, tokens, roles and bindings without `regions`", args[0])
			if len(p.GetPlacements())+len(p.GetRemaining())+len(p.GetAccess()) == 0 {
				t.Note("region %s is the home of nothing that this region can take over", args[0])
			} else if done {
				t.Note("took over region %s; if it returns, check `supercluster federation superseded`", args[0])
			}
		}
		return o.run()
	}
	return cmd
}

func (o *operation) adoptSecrets(c *cli.Client, lost string, result *pb.MoveProgress) error {
	for _, n := range result.GetRemaining() {
		c.Tenant, c.Namespace = n.GetTenant(), n.GetNamespace()
		ctx, cancel := context.WithTimeout(o.cmd.Context(), max(o.a.Flags.Timeout, *o.stall))
		_, err := secrets.AdoptFrom(ctx, c, lost, "take over region "+lost, true)
		if cancel(); err != nil {
			return fault.Wrap(fault.KindOf(err), err, "the placements were taken over, but not all secrets of %s/%s: %v", c.Tenant, c.Namespace, err).
				WithHint("repeat the command to continue")
		}
	}
	return nil
}

func regionRetireCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "retire REGION --to REGION", Short: "Move all homes of this region to another, and leave the federation",
		Long: `Move all homes of this region to another one, wait until the peers have followed, and have each of them remove this
region. Run the command in the region that retires. All of its peers must be reachable. The secrets that name the new home
are handed over to it, and their rotation waits for ` + "`secret resume`" + ` there.

The command lists what would be lost, and then requires --force: services without a healthy instance elsewhere, routes
that name the region, its sidecars, records without a copy, such as keys, secrets and certificates, and the state of the
Vault, Consul and etcd APIs, such as transit keys, mounts, policies and tokens. Shared tokens, roles and bindings move to
the new home. Everything else stays here, but the other regions stop sending traffic to the instances of this region.
A server that does not respond also requires --force, because its sidecars cannot be listed.

--move-data adds the keys, the secrets and the state of those APIs to the same namespaces of the new home. It refuses
if a name is in use there, or while there are leases. This region stops serving that data when the copy begins.`,
		Example: "  supercluster region retire dc1 --to dc2 --dry-run\n  supercluster region retire dc1 --to dc2\n" +
			"  supercluster region retire dc1 --to dc2 --move-data",
		Args: cli.Args(1, 1),
	}
	to := cmd.Flags().String("to", "", "the new home, by name or ID")
	moveData := cmd.Flags().Bool("move-data", false, "also move keys, secrets and the state of the Vault, Consul and etcd APIs")
	force := cmd.Flags().Bool("force", false, "proceed although services or records would be lost, or a server does not respond")
	o := newOperation(a, cmd)
	o.finish = func(_ *cli.Client, plan, result *pb.MoveProgress) error {
		result.Placements = plan.GetPlacements()
		if len(result.GetData()) == 0 && len(plan.GetData()) > 0 { // a region that has begun to leave no longer checks its data
			result.Data, result.PausedRotations = plan.GetData(), plan.GetPausedRotations()
			result.Warnings = slices.Compact(slices.Sorted(slices.Values(slices.Concat(plan.GetWarnings(), result.GetWarnings()))))
		}
		if len(plan.GetAccessLeft()) >= len(result.GetAccessLeft()) { // the new home no longer gives its reasons
			result.AccessLeft = plan.GetAccessLeft()
		}
		return nil
	}
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if *to == "" {
			return errNoTarget()
		}
		o.call = func(ctx context.Context, c *cli.Client, dryRun bool, _ *pb.MoveProgress) (*pb.MoveProgress, error) {
			req := &pb.RetireRegionRequest{Region: args[0], To: *to, Force: *force, DryRun: dryRun, MoveData: *moveData}
			r, err := pb.NewMoveServiceClient(c.Conn).RetireRegion(ctx, req)
			if r.GetProgress().GetDone() {
				warnOfProxies(ctx, c, r.GetProgress())
			}
			return r.GetProgress(), err
		}
		o.notes = func(t *cli.Table, p *pb.MoveProgress, done bool) {
			for _, n := range p.GetSecrets() {
				t.Note("to %s: %s in %s/%s%s", *to, cli.CountText(n.GetCount(), "secret"), n.GetTenant(), n.GetNamespace(), namesText(n))
			}
			notePaused(t, p, *to)
			noteAccess(t, p, *to)
			except := ""
			if len(p.GetAccess()) > 0 {
				except = ", except the shared ones"
			}
			t.Note("only in %s: its audit log, tokens, roles and bindings%s", args[0], except)
			for _, n := range p.GetRemaining() {
				if n.GetKind() == adoption.KindSilentServer {
					t.Note("not checked: %s%s", n.GetReason(), namesText(n))
					continue
				}
				if n.GetReason() != "" {
					t.Note("fails without %s: %s in %s/%s%s (%s)",
						args[0], cli.CountText(n.GetCount(), n.GetKind()), n.GetTenant(), n.GetNamespace(), namesText(n), n.GetReason())
					continue
				}
				t.Note("only in %s: %s in %s/%s%s", args[0], cli.CountText(n.GetCount(), n.GetKind()+" record"), n.GetTenant(), n.GetNamespace(), namesText(n))
			}
			if done {
				t.Note("all peers have removed region %s", args[0])
			}
		}
		return o.run()
	}
	return cmd
}

// noteAccess lists the shared access that gets a new home, and what does not.
func noteAccess(t *cli.Table, p *pb.MoveProgress, home string) {
	text := func(n *pb.SharedRecords) string {
		names := namesText(&pb.RecordCount{Count: n.GetCount(), Names: n.GetNames()})
		return cli.CountText(n.GetCount(), "shared "+n.GetKind()) + " of tenant " + n.GetTenant() + names
	}
	for _, n := range p.GetAccess() {
		t.Note("to %s: %s", home, text(n))
	}
	for _, n := range p.GetAccessLeft() {
		t.Note("not taken over: %s (%s)", text(n), n.GetReason())
	}
}

// namesText returns the names of some records as the end of a line.
func namesText(n *pb.RecordCount) string {
	if len(n.GetNames()) == 0 {
		return ""
	}
	text := ": " + strings.Join(n.GetNames(), ", ")
	if uint64(len(n.GetNames())) < n.GetCount() {
		text += ", ..."
	}
	return text
}

func notePaused(t *cli.Table, p *pb.MoveProgress, home string) {
	for _, n := range p.GetPausedRotations() {
		t.Note("the rotation of %s waits for `supercluster secret resume --all --tenant %s -n %s` in %s%s",
			cli.CountText(n.GetCount(), "secret"), n.GetTenant(), n.GetNamespace(), home, namesText(n))
	}
}

// warnOfProxies names the proxies of a retiring region.
func warnOfProxies(ctx context.Context, c *cli.Client, p *pb.MoveProgress) {
	const warning = "proxies that list no other region in --server will receive no further changes; "
	all, err := c.ListProxies(ctx)
	if err != nil {
		p.Warnings = append(p.Warnings, warning+"those connected here could not be listed: "+err.Error())
	}
	if err != nil || len(all) == 0 {
		return
	}
	named := &pb.RecordCount{Count: uint64(len(all))}
	for _, proxy := range all[:min(len(all), 5)] {
		named.Names = append(named.Names, proxy.GetId())
	}
	p.Warnings = append(p.Warnings, warning+"connected here"+namesText(named))
}
