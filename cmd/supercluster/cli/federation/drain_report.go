package federation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/federation/drain"
)

func regionDrainsCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "drains [ID]", Short: "List drains and rehearsals, or show the report of one",
		Long: `List the current drains and the last ten reports. With an ID, show what that drain moved, what could not move, and
the errors and latency that Envoys saw before and during it.`,
		Example: "  supercluster region drains\n  supercluster region drains 1a2c3150f4e7b1 -o json", Args: cli.Args(0, 1),
	}
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			api := pb.NewDrainServiceClient(c.Conn)
			if len(args) == 0 {
				resp, err := api.ListDrains(ctx, &pb.ListDrainsRequest{})
				if err != nil {
					return err
				}
				return a.Print(resp, func(t *cli.Table) { drainsTable(t, resp.GetDrains()) })
			}
			resp, err := api.GetDrain(ctx, &pb.GetDrainRequest{Id: args[0]})
			if err != nil {
				return err
			}
			return a.Print(resp.GetReport(), func(t *cli.Table) { drainTable(t, resp.GetReport(), false) })
		})
	}
	return cmd
}

func drainsTable(t *cli.Table, all []*pb.Drain) {
	t.Header = []string{"ID", "TYPE", "REGION", "ZONE", "STATE", "DRAINED", "STARTED", "BY", "PENDING"}
	for _, d := range all {
		t.Add(d.GetId(), drainType(d), d.GetRegion(), cli.OrDash(d.GetZone()), d.GetState(), fmt.Sprintf("%d%%", d.GetPercent()),
			cli.TimeText(d.GetIssued()), d.GetPrincipal()+" in "+d.GetAuthor(), cli.OrDash(strings.Join(d.GetPending(), ",")))
		if d.GetReplaced() && d.GetPercent() > 0 {
			t.Note("%s still applies to the namespaces that a later command of another region cannot change", d.GetId())
		} else if d.GetPercent() > 0 {
			t.Note("services that need %s keep using it: `supercluster region drains %s` names them", drain.Place(d), d.GetId())
		}
	}
}

func drainType(d *pb.Drain) string {
	switch {
	case d.GetUndrain():
		return "undrain"
	case d.GetEnds() != nil:
		return "rehearsal"
	}
	return "drain"
}

func drainText(d *pb.Drain) string {
	switch text := fmt.Sprintf("%s is %d%% drained", drain.Place(d), d.GetPercent()); {
	case d.GetState() == drain.Ended && d.GetUndrain():
		return drain.Place(d) + " is not drained"
	case d.GetState() == drain.Ended, d.GetState() == drain.Aborted:
		return fmt.Sprintf("the %s of %s has ended", drainType(d), drain.Place(d))
	case d.GetState() == drain.Draining && d.GetPercent() == 100:
		return text + ", and is being checked for errors"
	case d.GetEnds() != nil:
		return text + " until " + cli.TimeText(d.GetEnds())
	default:
		return text
	}
}

func serviceText(row *pb.DrainedService) string {
	return row.GetTenant() + "/" + row.GetNamespace() + "/" + row.GetName()
}

func drainTable(t *cli.Table, r *pb.DrainReport, preview bool) {
	d, measured := r.GetDrain(), slices.ContainsFunc(r.GetServices(), func(row *pb.DrainedService) bool { return row.GetResponsesDuring() != nil })
	for _, row := range r.GetServices() {
		t.Header = []string{"SERVICE", "CALLERS", "REQ/S", "BEFORE", "AFTER"}
		cells := []string{
			serviceText(row), row.GetCallers(), fmt.Sprintf("%.1f", row.GetRate()),
			sharesText(d, row, row.GetBefore(), (*pb.DrainShare).GetBefore), sharesText(d, row, row.GetAfter(), (*pb.DrainShare).GetAfter),
		}
		if d.GetUndrain() && !preview && row.GetRate() == 0 { // nothing was recorded before it
			cells[2], cells[3] = "-", "-"
		}
		if preview {
			t.Header, cells = append(t.Header, "FITS"), append(cells, fitText(row))
		} else if measured {
			t.Header = append(t.Header, "ERRORS", "P50", "P99")
			during := responseCells(row.GetResponsesDuring())
			for n, before := range responseCells(row.GetResponsesBefore()) {
				cells = append(cells, before+" -> "+during[n])
			}
		}
		if t.Add(cells...); row.GetKept() != "" {
			t.Note("cannot move: %s, for the callers in %s: %s", serviceText(row), row.GetCallers(), row.GetKept())
		}
		if row.GetErrorsRose() {
			t.Note("errors rose: %s, for the callers in %s", serviceText(row), row.GetCallers())
		}
	}
	if r.GetOmitted() > 0 {
		t.Note("%d more rows are not shown", r.GetOmitted())
	}
	for _, w := range r.GetWarnings() {
		t.Note("warning: %s", w)
	}
	if len(d.GetPending()) > 0 {
		t.Note("not yet confirmed by: %s", strings.Join(d.GetPending(), ", "))
	}
	if d.GetId() == "" {
		t.Note("dry run: nothing was changed")
	} else {
		t.Note("%s (ID %s)", drainText(d), d.GetId())
	}
}

func sharesText(d *pb.Drain, row *pb.DrainedService, zone float64, share func(*pb.DrainShare) float64) string {
	var parts []string
	for _, s := range row.GetShares() {
		if share(s) > 0 {
			parts = append(parts, fmt.Sprintf("%s %.0f%%", s.GetRegion(), 100*share(s)))
		}
	}
	text := cmp.Or(strings.Join(parts, ", "), "-")
	if d.GetZone() != "" {
		text += fmt.Sprintf(" (zone %s: %.0f%%)", d.GetZone(), 100*zone)
	}
	return text
}

func fitText(row *pb.DrainedService) string {
	switch used := 100 * row.GetUtilization(); {
	case row.GetKept() != "":
		return "cannot move"
	case used > 100:
		return fmt.Sprintf("no: %.0f%% of capacity", used)
	case row.Utilization != nil:
		return fmt.Sprintf("yes: %.0f%% of capacity", used)
	case slices.ContainsFunc(row.GetShares(), func(s *pb.DrainShare) bool { return s.GetCapacity() > 0 }):
		return "unknown: no load is reported"
	}
	return "unknown: no capacity is set"
}

func responseCells(s *pb.ResponseSummary) [3]string {
	if s.GetResponses() == 0 {
		return [3]string{"-", "-", "-"}
	}
	return [3]string{fmt.Sprintf("%.1f%%", 100*s.GetErrors()/s.GetResponses()), cli.AgeText(s.GetP50()), cli.AgeText(s.GetP99())}
}
