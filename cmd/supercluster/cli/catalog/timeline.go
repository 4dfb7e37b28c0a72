package catalog

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// TimelineCommand returns the `timeline` command.
func TimelineCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "timeline SERVICE", Short: "List the changes of a service: instances, health, regions, policies, drains and spills",
		Example: "  supercluster timeline web\n  supercluster timeline web --since 2h --until 1h\n  supercluster timeline web --limit 1000 -o json",
		Args:    cli.Args(1, 1),
	}
	var q pb.GetTimelineRequest
	f := cmd.Flags()
	f.StringVar(&q.Since, "since", "", "start of the period: an RFC 3339 time, or 10m for ten minutes ago (default: all that is kept)")
	f.StringVar(&q.Until, "until", "", "end of the period, in the same form (default: now)")
	f.Uint32Var(&q.Limit, "limit", 100, "show the newest events, at most this many (1 to 1000)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if q.Limit < 1 || q.Limit > 1000 {
			return fault.Field("--limit", "must be between 1 and 1000")
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			q.Tenant, q.Namespace, q.Service = c.Tenant, c.Namespace, args[0]
			r, err := pb.NewTimelineServiceClient(c.Conn).GetTimeline(ctx, &q)
			if err != nil {
				return err
			}
			for _, gap := range r.GetGaps() {
				a.Remark("warning: no reachable node has a record from %s to %s", eventTime(gap.GetStart()), eventTime(gap.GetEnd()))
			}
			return a.Print(r, func(t *cli.Table) { timelineTable(t, r) })
		})
	}
	return cmd
}

// eventTime rounds up, so that a lookup at the printed time includes the event.
func eventTime(t *timestamppb.Timestamp) string {
	return t.AsTime().Add(time.Millisecond - 1).Format("2006-01-02T15:04:05.000Z")
}

func timelineTable(t *cli.Table, r *pb.GetTimelineResponse) {
	t.Header = []string{"TIME", "TYPE", "NAME", "REGION", "AUTHOR", "CHANGE"}
	for _, e := range r.GetEvents() {
		text := e.GetDescription()
		if e.GetOutput() != "" {
			text += ": " + e.GetOutput()
		}
		t.Add(eventTime(e.GetTime()), e.GetType(), e.GetName(), cli.OrDash(e.GetRegion()), cli.OrDash(e.GetAuthor()), text)
	}
	t.Note("")
	if r.GetTruncated() {
		until := r.GetSince().AsTime()
		if events := r.GetEvents(); len(events) > 0 && events[len(events)-1].GetTime().AsTime().Equal(until) {
			until = until.Add(-time.Nanosecond) // the same time would return this page again
			t.Note("more changes may have this same time: only a higher --limit shows them")
		}
		t.Note("older changes are not shown: raise --limit, or continue with --until %s", until.Format(time.RFC3339Nano))
	} else {
		t.Note("covers the time since %s", eventTime(r.GetSince()))
	}
}

// lookupAt runs `lookup --at`.
func lookupAt(a *cli.App, cmd *cobra.Command, q *pb.LookupAtRequest) error {
	if err := cli.RejectFlags(cmd, "cannot be combined with --at", "watch", "level", "max-age", "session"); err != nil {
		return err
	}
	return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		q.Tenant, q.Namespace = c.Tenant, c.Namespace
		r, err := pb.NewTimelineServiceClient(c.Conn).LookupAt(ctx, q)
		if err != nil {
			return err
		}
		if q.GetTag() != "" && len(r.GetEndpoints()) == 0 {
			a.Remark("warning: no instance of %s that could receive traffic had the tag %q", q.GetService(), q.GetTag())
		}
		if a.Flags.Output != cli.OutputTable {
			return a.Print(r, nil)
		}
		head := fmt.Sprintf("service %s at %s, as recorded by %s\nrule: %s\n", q.GetService(), eventTime(r.GetTime()), r.GetNode(), r.GetRule())
		shares := cli.Table{Header: []string{"REGION", "SHARE", "REASON"}}
		for _, x := range r.GetRegions() {
			shares.Add(x.GetRegion(), shareText(x.GetShare()), cli.OrDash(x.GetShareReason()))
		}
		if e := r.GetExplanation(); e != nil {
			return writeTables(a, head, []cli.Table{explainedRegions(e), shares, explainedTiers(e), explainedEndpoints(e)})
		}
		var endpoints cli.Table
		endpointRows(&endpoints, &pb.LookupResponse{Endpoints: r.GetEndpoints(), Excluded: r.GetExcluded()})
		return writeTables(a, head, []cli.Table{shares, endpoints})
	})
}
