package federation

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

const operationHelp = `

The command checks first, and asks for confirmation on a terminal. It returns when the regions that it can reach
have the new home. If it is interrupted, run it again to continue.`

const defaultStall = 2 * time.Minute

// operation runs a move, a takeover or a retirement.
type operation struct {
	a           *cli.App
	cmd         *cobra.Command
	dryRun, yes *bool
	stall       *time.Duration
	// call makes one call. last is the previous progress of the same run, or nil.
	call func(ctx context.Context, c *cli.Client, dryRun bool, last *pb.MoveProgress) (*pb.MoveProgress, error)
	// finish, which can be nil, completes the result. notes adds to its table.
	finish func(c *cli.Client, plan, result *pb.MoveProgress) error
	notes  func(t *cli.Table, p *pb.MoveProgress, done bool)
}

func newOperation(a *cli.App, cmd *cobra.Command) *operation {
	cmd.Long += operationHelp
	return &operation{
		a: a, cmd: cmd,
		dryRun: cmd.Flags().Bool("dry-run", false, "check and show the change without making it"),
		yes:    cmd.Flags().Bool("yes", false, "do not ask for confirmation"),
		stall:  cmd.Flags().Duration("wait", defaultStall, "how long to wait without progress"),
	}
}

func (o *operation) run() error {
	return o.a.Connect(func(c *cli.Client) error {
		plan, err := o.await(c, true)
		if err != nil {
			return err
		}
		if *o.dryRun {
			return o.a.Print(plan, func(t *cli.Table) {
				o.table(t, plan, false)
				t.Note("dry run: nothing was changed")
			})
		}
		if err := o.confirm(plan); err != nil {
			return err
		}
		result, err := o.await(c, false)
		if err == nil && o.finish != nil {
			err = o.finish(c, plan, result)
		}
		if err != nil {
			return err
		}
		return o.a.Print(result, func(t *cli.Table) { o.table(t, result, true) })
	})
}

func (o *operation) confirm(plan *pb.MoveProgress) error {
	asks := !*o.yes && o.a.Interactive()
	if !asks && !plan.GetRequiresForce() {
		return nil
	}
	var t cli.Table
	o.table(&t, plan, false)
	if err := o.a.ReportingOnStderr().WriteTable(&t); err != nil || !asks {
		return err // without a question, the server rejects the change and gives its reason
	}
	if plan.GetRequiresForce() {
		return fault.New(fault.Conflict, "the change requires --force; nothing was changed")
	}
	return o.a.Confirm(o.cmd.Context(), "Continue?")
}

// await repeats the call until the operation is done.
func (o *operation) await(c *cli.Client, dryRun bool) (last *pb.MoveProgress, _ error) {
	progress := o.a.NewProgress()
	defer progress.Clear()
	for seen, since := map[string]bool{}, time.Now(); ; {
		ctx, cancel := context.WithTimeout(o.cmd.Context(), o.a.Flags.Timeout)
		p, err := o.call(ctx, c, dryRun, last)
		cancel()
		switch {
		case !dryRun && (fault.Is(err, fault.Deadline) || fault.Is(err, fault.OutcomeUnknown)):
			return nil, fault.Wrap(fault.OutcomeUnknown, err, "the server did not respond within --timeout").WithHint("the change may have begun; repeat the command to continue")
		case err != nil || p.GetDone():
			return p, err
		case !seen[p.GetWaiting()]:
			seen[p.GetWaiting()], since = true, time.Now()
		case time.Since(since) > *o.stall:
			return nil, fault.New(fault.Deadline, "no progress for %s: %s", *o.stall, p.GetWaiting()).
				WithHint("`supercluster federation status` shows problems; repeat the command to continue")
		}
		last = p
		progress.Show("waiting: %s", p.GetWaiting())
	}
}

func (o *operation) table(t *cli.Table, p *pb.MoveProgress, done bool) {
	for _, m := range p.GetPlacements() {
		t.Header = []string{"TENANT", "NAMESPACE", "PREFIX", "FROM", "TO", "RECORDS"}
		t.Add(m.GetTenant(), m.GetNamespace(), cmp.Or(m.GetPrefix(), "(all)"), m.GetFrom(), m.GetTo(), fmt.Sprint(m.GetRecords()))
	}
	for _, n := range p.GetData() {
		t.Note("data of %s/%s: %s (%d)", n.GetTenant(), n.GetNamespace(), n.GetKind(), n.GetCount())
	}
	for _, w := range p.GetWarnings() {
		t.Note("warning: %s", w)
	}
	if o.notes(t, p, done); p.GetRequiresForce() {
		t.Note("the change requires --force")
	}
}

const moveHelp = `

Run the command once, in any region. The home and the target must be reachable, and both must allow you to move the
tenant's homes. Writers wait for a moment, and no write is lost. Conditions, request IDs and session tokens stay valid.
Keys, secrets, instances and the state of the Vault, Consul and etcd APIs stay in their regions. To undo a move, move again.`

// NamespaceMoveCommand returns the `namespace move` command.
func NamespaceMoveCommand(a *cli.App) *cobra.Command {
	return moveCommand(a, &cobra.Command{
		Use: "move NAME --to REGION", Short: "Move the home of a federated namespace to another region",
		Long: "Move the home of a federated namespace to another region. Prefixes that have their own placement keep their homes.\n" +
			"A namespace that survives its region stays in its group, and --to chooses the region that leads the group." + moveHelp,
		Example: "  supercluster namespace move default --to dc2 --dry-run\n  supercluster namespace move prod --tenant shop --to dc2",
	}, func(req *pb.MoveHomeRequest, name string) { req.Namespace = name })
}

func placementMoveCommand(a *cli.App) *cobra.Command {
	return moveCommand(a, &cobra.Command{
		Use: "move PREFIX --to REGION", Short: "Move the home of the records with a name prefix to another region",
		Long:    "Move the home of the records with a name prefix to another region. If the prefix has no placement, every region gets one." + moveHelp,
		Example: "  supercluster placement move app/eu/ --to dc2\n  supercluster placement move app/ --to dc3 -n team-a --dry-run",
	}, func(req *pb.MoveHomeRequest, prefix string) { req.Prefix = prefix })
}

func moveCommand(a *cli.App, cmd *cobra.Command, set func(*pb.MoveHomeRequest, string)) *cobra.Command {
	to, o := cmd.Flags().String("to", "", "the new home, by name or ID"), newOperation(a, cmd)
	cmd.Args, cmd.RunE = cli.Args(1, 1), func(_ *cobra.Command, args []string) error {
		if *to == "" {
			return errNoTarget()
		}
		if args[0] == "" || args[0] == "/" {
			return fault.New(fault.Invalid, "the name or prefix is empty").WithHint("to move a whole namespace, use `supercluster namespace move NAME --to REGION`")
		}
		return move(o, *to, func(req *pb.MoveHomeRequest) { set(req, args[0]) })
	}
	return cmd
}

// move runs a move. A surviving namespace stays in its group, and the move chooses the group's leader.
func move(o *operation, to string, set func(*pb.MoveHomeRequest)) error {
	inGroup := false
	o.call = func(ctx context.Context, c *cli.Client, dryRun bool, last *pb.MoveProgress) (*pb.MoveProgress, error) {
		req := &pb.MoveHomeRequest{Tenant: c.Tenant, Namespace: c.Namespace, To: to, DryRun: dryRun, Id: cmp.Or(last.GetPlacements()...).GetId()}
		set(req)
		r, err := pb.NewMoveServiceClient(c.Conn).MoveHome(ctx, req)
		if m := cmp.Or(r.GetProgress().GetPlacements()...); dryRun && m != nil && m.GetFrom() == m.GetTo() {
			inGroup = c.Survives(ctx, req.GetNamespace())
		}
		return r.GetProgress(), err
	}
	o.notes = func(t *cli.Table, _ *pb.MoveProgress, done bool) {
		switch {
		case inGroup:
			t.Header, t.Rows = nil, nil
			verb := "would lead"
			if done {
				verb = "leads"
			}
			t.Note("the namespace stays in its group; %s %s the group while it is healthy", to, verb)
		case done:
			t.Note("the home is %s", to)
		}
	}
	return o.run()
}

func errNoTarget() error {
	return fault.Field("--to", "is required").WithHint("specify the new home; `supercluster region peer ls` lists the regions")
}
