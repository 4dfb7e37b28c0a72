package adoption

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/state"
)

// MoveOrder asks for a planned move of the names with a prefix.
type MoveOrder struct {
	Space
	Prefix    string
	To        [16]byte
	Principal string
	DryRun    bool
	// ID is that of the move to wait for, or 0 to begin one if necessary.
	ID int64
}

// Move works on a move for a short time, and returns its progress. Only the leader can call it. Once the
// home has released the placement, the move continues without further calls.
func (a *Adopter) Move(ctx context.Context, o MoveOrder) (*pb.MoveProgress, error) {
	return a.repeat(ctx, func(progress *pb.MoveProgress) error { return a.stepMove(ctx, &o, progress) })
}

func (a *Adopter) stepMove(ctx context.Context, o *MoveOrder, progress *pb.MoveProgress) error {
	var v *survey
	if err := a.read(o.Space, func(_ state.Reader, s *space) (err error) {
		from, steps := s.id(s.Home(o.Prefix).Home), s.current(o.Prefix).GetSteps()
		if last := lastStep(s.current(o.Prefix)); o.ID == 0 && from == o.To && last.GetKind() == pb.AdoptionStep_KIND_MOVE {
			o.ID = last.GetTime()
		}
		if at := slices.IndexFunc(steps, func(step *pb.AdoptionStep) bool { return step.GetTime() == o.ID }); at >= 0 {
			from = regionID(steps[at].GetFrom())
		}
		v, err = a.newSurvey(s, o.Prefix, from, o.To, o.Principal)
		return err
	}); err != nil {
		return err
	}
	v.moved.Id, progress.Placements = o.ID, append(progress.Placements, v.moved)
	if err := v.run(ctx); err != nil {
		return err
	}
	for _, prefix := range v.regions[0].GetNested() {
		progress.Warnings = append(progress.Warnings, fmt.Sprintf("prefix %q has its own placement, which does not move with it", prefix))
	}
	if o.ID != 0 {
		return v.awaitMove(progress)
	}
	err := v.begin(ctx, o.DryRun)
	o.ID = v.moved.GetId()
	return err
}

// begin checks a move, and has the home release the placement.
func (v *survey) begin(ctx context.Context, dryRun bool) error {
	home, target := v.of(v.from), v.of(v.to)
	if err := cmp.Or(home.err, target.err); err != nil {
		return err
	}
	if regionID(v.regions[0].GetHome()) != v.from {
		return busy("the home has just changed")
	}
	if release := home.GetState().GetRelease().GetStep(); release != nil && regionID(release.GetHome()) == v.to {
		v.moved.Id = release.GetTime()
		return busy("region %s is receiving the last changes", target.name)
	} else if release != nil {
		return v.read(v.in, func(_ state.Reader, s *space) error { return v.errMoving(s, v.call.GetPrefix(), release) })
	}
	if err := v.checkAgreement(home); err != nil || v.from == v.to {
		return cmp.Or(err, v.count())
	}
	if err := v.checkCopies(home, target); err != nil {
		return err
	}
	v.call.Head = home.head()
	if _, err := v.ask(ctx, v.from, pb.MoveCall_ACTION_CHECK); err != nil {
		return err
	}
	if _, err := v.ask(ctx, v.to, pb.MoveCall_ACTION_CHECK); err != nil || dryRun {
		return cmp.Or(err, v.count())
	}
	// Writers would have to wait for a backlog, so the target first reaches a recent position of the home.
	for began := time.Now(); target.behind(home.MoveReport); {
		if target.MoveReport, target.err = v.ask(ctx, v.to, pb.MoveCall_ACTION_UNSPECIFIED); target.err != nil {
			return target.err
		}
		if time.Since(began) > reportEvery || !lifecycle.Sleep(ctx, poll) {
			return busy("region %s is catching up with region %s", target.name, home.name)
		}
	}
	if _, err := v.ask(ctx, v.to, pb.MoveCall_ACTION_PREPARE); err != nil {
		return err
	}
	released, err := v.ask(ctx, v.from, pb.MoveCall_ACTION_RELEASE)
	v.moved.Id = released.GetState().GetRelease().GetStep().GetTime()
	return cmp.Or(err, busy("region %s is receiving the last changes", target.name))
}

// checkAgreement fails unless all regions that responded have the same home for the same names.
func (v *survey) checkAgreement(home *surveyed) error {
	for _, g := range v.regions {
		switch {
		case g.err != nil || regionID(g.GetHome()) == v.from && slices.Equal(g.GetNested(), home.GetNested()):
		case g.id != v.from && g.id != v.to && g.receives(home) == nothing:
		case slices.ContainsFunc(v.regions, func(o surveyed) bool { return o.err == nil && o.head() != g.head() }):
			return busy("the regions have not all followed the last change of the home; see `supercluster federation status`")
		default:
			return fault.New(fault.Conflict, "the placements of %s in region %s differ from those of the other regions", v.what, g.name).
				WithHint("compare `supercluster placement ls` in the regions")
		}
	}
	return nil
}

// checkCopies fails unless the target has all records, and each other region gets as much from it as from
// the home. Less would remove routes and policies, and more would disclose records.
func (v *survey) checkCopies(home, target *surveyed) error {
	const hint = "compare the tenant links, `supercluster federation channels` and `supercluster federation import` in the regions"
	for _, pair := range [][2]*surveyed{{target, home}, {home, target}} {
		if pair[0].receives(pair[1]) != everything {
			return fault.New(fault.Conflict, "region %s gets only a partial copy of %s from region %s", pair[0].name, v.what, pair[1].name).WithHint(hint)
		}
	}
	for _, g := range v.regions {
		if g.id != v.from && g.id != v.to && g.receives(target) < g.receives(home) {
			return fault.New(fault.Conflict, "region %s would get less of %s from region %s than it gets now", g.name, v.what, target.name).WithHint(hint)
		}
	}
	var earlier map[string]uint32 // a group sends only to the tenant's members, so the channels of the home before it count too
	if at := slices.IndexFunc(v.regions, func(g surveyed) bool { return g.id == v.former }); at >= 0 {
		earlier = v.regions[at].GetExports()
	}
	for id, sent := range target.GetExports() {
		if id != fmt.Sprintf("%x", home.id) && sent > max(home.GetExports()[id], earlier[id]) {
			return fault.New(fault.Conflict, "region %s would export records of %s that region %s withholds from another region", target.name, v.what, home.name).WithHint(hint)
		}
	}
	return nil
}

// awaitMove is Busy until a move that has begun has ended in all regions.
func (v *survey) awaitMove(progress *pb.MoveProgress) error {
	home, target, id := v.of(v.from), v.of(v.to), v.moved.GetId()
	pending := home.err != nil || home.GetState().GetRelease().GetStep().GetTime() == id
	if pending || slices.ContainsFunc(v.regions, func(g surveyed) bool { return slices.Contains(g.GetSteps(), id) }) {
		return v.awaitFollowers(progress, false)
	}
	cause := "the placement was changed in another way"
	for _, refused := range target.GetState().GetRefused() {
		if refused.GetNumber() == id {
			cause = fmt.Sprintf("region %s refused it, because %s", target.name, refused.GetReason())
		}
	}
	return fault.New(fault.Conflict, "the move did not happen: %s", cause).WithHint("`supercluster placement ls` shows the home; repeat the command to try again")
}
