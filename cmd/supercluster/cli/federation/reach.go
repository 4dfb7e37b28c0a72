package federation

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

func reachText(g *pb.RegionReach) string {
	if g.GetFrozen() && g.GetState() != pb.ReachState_REACH_STATE_AWAY {
		return "frozen"
	}
	return strings.ToLower(strings.TrimPrefix(g.GetState().String(), "REACH_STATE_"))
}

// reachTable adds how regions are reached: each as this one sees it, and the rows of the others.
func reachTable(t *cli.Table, r *pb.Reachability) {
	for _, g := range r.GetRegions() {
		t.Add("reach "+g.GetRegion(), fmt.Sprintf("%s for %s, cost %s, probe %s ago, link %s ago, feed %s ago", reachText(g), cli.AgeText(g.GetFor()),
			costText(g), cli.AgeText(g.GetProbed()), cli.AgeText(g.GetHeard()), cli.AgeText(g.GetFeed())))
		if g.GetWhy() != "" {
			t.Note("%s is %s: %s", g.GetRegion(), reachText(g), g.GetWhy())
		}
		if g.GetFalls() > 1 && g.GetFell().AsDuration() < forgetAfter {
			t.Note("%s went down %d times, each within ten minutes of the last, so it must stay reachable for longer before it is considered up", g.GetRegion(), g.GetFalls())
		}
		if g.GetProbeError() != "" {
			t.Note("%s was not probed: %s", g.GetRegion(), g.GetProbeError())
		}
	}
	clockNotes(t, r)
	for _, row := range r.GetRows() {
		t.Add(row.GetRegion()+" reaches", fmt.Sprintf("%s (%s ago)", rowText(row), cli.AgeText(row.GetAge())))
	}
	if r.GetIsland() {
		t.Note("This region has not reached any other region for %s: it keeps their last known state and continues to serve it to clients.", cli.AgeText(r.GetFor()))
	}
}

// forgetAfter is how long a fall of a region counts.
const forgetAfter = 10 * time.Minute

// clockOff is from what difference on a clock is said to be wrong.
const clockOff = time.Minute

// clockNotes names the clocks that are wrong.
func clockNotes(t *cli.Table, r *pb.Reachability) {
	note := func(whose, than string, d *durationpb.Duration) {
		off, where := d.AsDuration(), "ahead of"
		if off < 0 {
			off, where = -off, "behind"
		}
		if d != nil && off >= clockOff {
			t.Note("The clock of %s is %s %s the clock of %s: synchronize the clocks. Certificates, invitations and displayed times depend on them; plans and ages do not.",
				whose, off.Round(time.Second), where, than)
		}
	}
	for _, g := range r.GetRegions() {
		note("region "+g.GetRegion(), "this region", g.GetClockOffset())
	}
	for _, n := range r.GetNodes() {
		note("node "+n.GetNode(), "the leader", n.GetOffset())
	}
}

func costText(g *pb.RegionReach) string {
	if g.GetCostSet() {
		return cli.AgeText(g.GetCost()) + " (set)"
	}
	return cli.AgeText(g.GetCost())
}

// rowText shows one row of the matrix.
func rowText(row *pb.ReachRow) string {
	var cells []string
	for _, s := range row.GetSeen() {
		switch {
		case !s.GetReached():
			cells = append(cells, s.GetRegion()+" not")
		case s.GetRoundTrip() == nil:
			cells = append(cells, s.GetRegion())
		default:
			cells = append(cells, s.GetRegion()+" in "+cli.AgeText(s.GetRoundTrip()))
		}
	}
	return cli.OrDash(strings.Join(cells, ", "))
}
