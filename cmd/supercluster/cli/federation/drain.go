package federation

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/federation/drain"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	drainPoll = 500 * time.Millisecond
	// confirmWithin is how long a command waits for the other regions to confirm the last step.
	confirmWithin = 10 * time.Second
	// outageWithin is how long it waits for a server that can answer, such as during an election.
	outageWithin = time.Minute
)

func regionDrainCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "drain REGION", Short: "Move traffic away from a region or a zone",
		Long: `Move traffic away from a region or a zone, for the callers in all joined regions. Its instances stay registered and
healthy. A service with nowhere else to go keeps its traffic, and is named. Traffic also returns while the remaining
regions fail.

When errors rise, a drain goes back to its last good step and pauses. Run the command again to continue, or without
--over to accept the errors. Verifying the last step takes 15s. With --for, it is a rehearsal, which
ends by itself, or early when errors rise. ` + "`region drains`" + ` shows its report.`,
		Example: "  supercluster region drain dc1 --dry-run\n  supercluster region drain dc1 --over 10m\n" +
			"  supercluster region drain dc1 --zone a\n  supercluster region drain dc1 --for 10m",
	}
	cmd.Flags().Duration("for", 0, "rehearse: bring the traffic back after this time, which includes --over")
	return drainCommand(a, cmd, &pb.DrainRegionRequest{})
}

func regionUndrainCommand(a *cli.App) *cobra.Command {
	return drainCommand(a, &cobra.Command{
		Use: "undrain REGION", Short: "Bring traffic back to a drained region or zone",
		Long:    "Bring traffic back to a drained region or zone. This also ends a rehearsal or a paused drain.",
		Example: "  supercluster region undrain dc1\n  supercluster region undrain dc1 --zone a --over 5m",
	}, &pb.DrainRegionRequest{Undrain: true})
}

func drainCommand(a *cli.App, cmd *cobra.Command, req *pb.DrainRegionRequest) *cobra.Command {
	cmd.Long += "\n\nRun the command in any region. It returns after the last step. If it is interrupted, the servers continue."
	f := cmd.Flags()
	f.StringVar(&req.Zone, "zone", "", "only this zone of the region")
	f.BoolVar(&req.DryRun, "dry-run", false, "show where the traffic would go and whether it fits, without moving it")
	over, detach := f.Duration("over", 0, "move the traffic in ten steps over this time, instead of at once"), f.Bool("detach", false, "return after the first step")
	cmd.Args, cmd.RunE = cli.Args(1, 1), func(_ *cobra.Command, args []string) error {
		req.Region, req.Over = args[0], durationpb.New(*over)
		if length, err := f.GetDuration("for"); err == nil && f.Changed("for") {
			req.Duration = durationpb.New(length)
		}
		return a.Connect(func(c *cli.Client) error {
			return drainRun{a, pb.NewDrainServiceClient(c.Conn)}.run(cmd.Context(), req, *detach)
		})
	}
	return cmd
}

type drainRun struct {
	a   *cli.App
	api pb.DrainServiceClient
}

func (r drainRun) run(ctx context.Context, req *pb.DrainRegionRequest, detach bool) error {
	call, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
	defer cancel()
	resp, err := r.api.DrainRegion(call, req)
	if err != nil {
		return err
	}
	preview := resp.GetReport()
	if req.GetDryRun() || detach {
		return r.a.Print(preview, func(t *cli.Table) { drainTable(t, preview, true) })
	}
	for _, row := range preview.GetServices() {
		if row.GetUtilization() > 1 {
			r.a.Remark("warning: the traffic from %s to %s does not fit: it needs %.0f%% of the remaining capacity", row.GetCallers(), serviceText(row), 100*row.GetUtilization())
		}
	}
	report, err := r.await(ctx, preview.GetDrain())
	if err != nil {
		return err
	}
	if req.GetUndrain() {
		report.Services, report.Omitted = preview.GetServices(), preview.GetOmitted()
	}
	if err := r.a.Print(report, func(t *cli.Table) { drainTable(t, report, req.GetUndrain()) }); err != nil {
		return err
	}
	switch d := report.GetDrain(); d.GetState() {
	case drain.Paused:
		return fault.New(fault.Conflict, "the drain is paused, because errors rose for the callers in region %s", d.GetPausedBy()).
			WithHint("it is now at %d%%; fix the errors and continue with --over, accept them with `%s`, or run `%s`",
				d.GetPercent(), drain.Command("drain", d), drain.Command("undrain", d))
	case drain.Aborted:
		return fault.New(fault.Conflict, "the rehearsal ended early, because errors rose for the callers in region %s", d.GetPausedBy())
	}
	return nil
}

// await shows the progress of an order, and returns its report after the last step.
func (r drainRun) await(ctx context.Context, order *pb.Drain) (*pb.DrainReport, error) {
	w := drainWait{drainRun: r, order: order, progress: r.a.NewProgress(), moved: time.Now()}
	defer w.progress.Clear()
	for answered := time.Now(); lifecycle.Sleep(ctx, drainPoll); {
		report, err := w.poll(ctx)
		switch outage := fault.Is(err, fault.Unavailable) || fault.Is(err, fault.Deadline); {
		case report != nil:
			return report, nil
		case err == nil:
			answered = time.Now()
		case fault.Is(err, fault.Conflict):
			return nil, err
		case ctx.Err() == nil && (!outage || time.Since(answered) > outageWithin):
			return nil, fault.Wrap(fault.KindOf(err), err, "the change continues, but its progress is not available: %v", err).
				WithHint("run `supercluster region drains %s`", order.GetId())
		}
	}
	w.progress.Clear()
	r.a.Remark("the servers continue: see `supercluster region drains %s`", order.GetId())
	return nil, ctx.Err()
}

type drainWait struct {
	drainRun
	order    *pb.Drain
	progress *cli.Progress
	// moved is the last time at which steps were left.
	moved time.Time
}

// poll returns nil while there is something to wait for.
func (w *drainWait) poll(ctx context.Context) (*pb.DrainReport, error) {
	ctx, cancel := context.WithTimeout(ctx, w.a.Flags.Timeout)
	defer cancel()
	list, err := w.api.ListDrains(ctx, &pb.ListDrainsRequest{})
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(list.GetDrains(), func(d *pb.Drain) bool { return d.GetId() == w.order.GetId() && !d.GetReplaced() })
	if at < 0 {
		return nil, fault.New(fault.Conflict, "a later command for %s has replaced this one", drain.Place(w.order)).WithHint("see `supercluster region drains`")
	}
	switch d := list.GetDrains()[at]; {
	case d.GetState() == drain.Draining, d.GetState() == drain.Undraining, d.GetState() == drain.Drained && d.GetEnds() != nil:
		w.moved = time.Now()
		w.progress.Show("%s", drainText(d))
	case len(d.GetPending()) > 0 && time.Since(w.moved) < confirmWithin:
		w.progress.Show("waiting for %s", strings.Join(d.GetPending(), ", "))
	default:
		resp, err := w.api.GetDrain(ctx, &pb.GetDrainRequest{Id: d.GetId()})
		return resp.GetReport(), err
	}
	return nil, nil
}
