package adoption

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// surveysAtOnce bounds the concurrent calls to each peer.
const surveysAtOnce = 12

// RegionOrder asks for a takeover of a region, or for the retirement of this region in favor of it.
type RegionOrder struct {
	Region        [16]byte
	Principal     string
	Force, DryRun bool
	// MoveData makes Retire also move the regional data.
	MoveData bool
	// Inventory is only used by Retire. If it is nil, services are not checked, and nothing is named.
	Inventory Inventory
}

// takeover is one step of TakeOver.
type takeover struct {
	*Adopter
	RegionOrder
	began    time.Time
	progress *pb.MoveProgress
	// pending are the placements to take over, and taken those that this region has taken.
	pending, taken []*survey
	// resuming counts the pending placements that this region had released to the lost one.
	resuming int
	// other is a region that has taken over some placements of the lost one.
	other   string
	covered map[uint32]cover // by tenant
}

// TakeOver works for a short time on making this region the home of all placements of a lost one, and
// returns its progress. Only the leader can call it.
func (a *Adopter) TakeOver(ctx context.Context, o RegionOrder) (*pb.MoveProgress, error) {
	if o.Region == a.cfg.Here.Identity.RegionID {
		return nil, fault.Field("region", "%q is the local region", a.self()).WithHint("run the command in the region that takes over")
	}
	if a.cfg.Peers.IsGroup(o.Region) {
		return nil, fault.New(fault.Conflict, "%s is a group, which elects a new leader by itself and cannot be taken over",
			a.cfg.Peers.Name(o.Region)).WithHint("if it has lost its majority for good, restore it from a replica; " +
			"`supercluster federation status` shows its voters")
	}
	began := time.Now()
	return a.repeat(ctx, func(progress *pb.MoveProgress) error {
		t := &takeover{Adopter: a, RegionOrder: o, began: began, progress: progress, covered: map[uint32]cover{}}
		if err := t.step(ctx); err != nil {
			return err
		}
		err := t.takeAccess(ctx)
		if err == nil {
			err = t.keepData(ctx)
		}
		if err == nil && !o.DryRun && a.cfg.TookOver != nil {
			a.cfg.TookOver()
		}
		return err
	})
}

// FormerPeer finds a region by its name or ID, even if it was removed before it was taken over.
func (a *Adopter) FormerPeer(name string) ([16]byte, error) { return a.cfg.Peers.CurrentOrFormer(name) }

func (t *takeover) step(ctx context.Context) error {
	if err := t.eachSpace(t.collect); err != nil {
		return err
	}
	if len(t.pending) == 0 && len(t.taken) > 0 {
		return t.finish(ctx)
	}
	if err := t.checkLost(ctx); err != nil {
		return err
	}
	if len(t.pending) == 0 {
		return t.finishSecrets(ctx)
	}
	err := runSurveys(ctx, t.pending)
	for i := 0; err == nil && i < len(t.pending); i++ {
		err = t.check(t.pending[i])
	}
	if err == nil && (t.resuming < len(t.pending) || t.DryRun) { // paused writes do not wait for a dispute about secrets
		err = t.checkSecrets(ctx)
	}
	switch {
	case fault.Is(err, fault.Conflict) && !t.DryRun:
		return cmp.Or(t.commit(ctx, t.withdraw), err)
	case err != nil || t.DryRun:
		return cmp.Or(err, t.listSecrets(ctx))
	}
	if !t.Force {
		if err := t.commit(ctx, t.stand); err != nil {
			return err
		}
	}
	return cmp.Or(t.commit(ctx, t.take), busy("region %s is adopting the records", t.self()))
}

func runSurveys(ctx context.Context, all []*survey) error {
	return inParallel(len(all), func(i int) error { return all[i].run(ctx) })
}

func inParallel(n int, do func(i int) error) error {
	var g errgroup.Group
	g.SetLimit(surveysAtOnce)
	for i := range n {
		g.Go(func() error { return do(i) })
	}
	return g.Wait()
}

// eachSpace visits the federated namespaces in one snapshot.
func (a *Adopter) eachSpace(visit func(*space) error) error {
	return a.cfg.Here.Read(func(r state.Reader) error {
		return state.EachFederated(r, func(tenant, namespace uint32, _ *record.FederatedNamespace) error {
			s, err := readSpace(r, Space{tenant, namespace})
			if err != nil {
				return err
			}
			return visit(s)
		})
	})
}

func (t *takeover) collect(s *space) error {
	lost := s.aliasOf(t.Region[:])
	for _, p := range s.Placements {
		last, list := lastStep(s.current(p.Prefix)), &t.pending
		taken := isTakeover(last) && regionID(last.GetFrom()) == t.Region
		if taken && !resumed(s.current(p.Prefix)) && last.GetTime() > t.covered[s.Space.Tenant].time {
			c := cover{time: last.GetTime()}
			if p.Home != state.AliasSelf {
				c.rival = s.id(p.Home)
			}
			t.covered[s.Space.Tenant] = c
		}
		switch {
		case lost == 0:
			continue
		case p.Home == lost:
			t.covered[s.Space.Tenant] = cover{time: math.MaxInt64}
		case s.lostWith(p, lost, state.AliasSelf):
			t.resuming++
		case s.lostWith(p, lost, p.Home):
			t.warn("%s was moving to the lost region; to resume its writes, run the same command in region %s", s.describe(p.Prefix), t.name(s, p.Home))
			continue
		case taken && p.Home == state.AliasSelf:
			list = &t.taken
		case taken:
			t.other = t.name(s, p.Home)
			continue
		default:
			continue
		}
		v, err := t.newSurvey(s, p.Prefix, t.Region, s.id(state.AliasSelf), t.Principal)
		if err != nil {
			return err
		}
		if list == &t.taken {
			v.moved.Id = last.GetTime()
		}
		*list, t.progress.Placements = append(*list, v), append(t.progress.Placements, v.moved)
	}
	return nil
}

func (t *takeover) warn(format string, args ...any) {
	t.progress.Warnings = append(t.progress.Warnings, fmt.Sprintf(format, args...))
}

// needsForce fails for an order without Force. A dry run reports it instead.
func (t *takeover) needsForce(format string, args ...any) error {
	if !t.Force && !t.DryRun {
		return fault.New(fault.Conflict, format, args...).WithHint("make sure that the region is down and that nobody else takes it over, then use --force")
	}
	t.progress.RequiresForce = !t.Force
	t.warn(format, args...)
	return nil
}

// checkSilence fails if a region has heard the lost one since the call began, and waits if it did shortly before.
func (t *takeover) checkSilence(by string, quiet time.Duration) error {
	switch lost := t.cfg.Peers.Name(t.Region); {
	case quiet >= silence:
		return nil
	case quiet < time.Since(t.began):
		return fault.New(fault.Conflict, "region %s is not lost: region %s still hears it", lost, by).
			WithHint("use `supercluster namespace move` or `supercluster region retire` for a region that is running")
	default:
		return busy("region %s heard region %s less than %s ago", by, lost, silence)
	}
}

// errBehind makes the takeover wait for the newer copy that a peer has.
func (t *takeover) errBehind(peer string) error {
	unless := ""
	if t.cfg.Here.DirectSnapshots {
		unless = ", unless that requires a snapshot: federation.relayed-snapshots is false"
	}
	return busy("region %s is importing the newer copy of region %s%s", t.self(), peer, unless)
}

// check fails unless the reports allow the takeover of a placement.
func (t *takeover) check(v *survey) error {
	here := &v.regions[0]
	var behind error
	for _, g := range v.regions {
		candidate := regionID(g.GetState().GetVote().GetRegion())
		switch {
		case g.id == t.Region:
			continue
		case g.err != nil:
			t.warn("region %s could not be asked; its newer changes, if any, will be listed as superseded", g.name)
			continue
		case candidate != [16]byte{} && candidate != here.id && (!t.Force || t.silence(candidate) < silence):
			return t.errInProgress(candidate)
		case g.head() > here.head() && regionID(g.GetHome()) != regionID(here.GetHome()) && regionID(g.GetHome()) != t.Region:
			return fault.New(fault.Conflict, "region %s has already become the home of %s", t.cfg.Peers.Name(regionID(g.GetHome())), v.what).
				WithHint("see `supercluster federation status`")
		case here.behind(g.MoveReport) && t.cfg.Peers.Find(t.Region) != nil:
			behind = t.errBehind(g.name)
		}
	}
	if err := t.checkWitnesses(v); err != nil {
		return err
	}
	if t.DryRun {
		behind = v.count()
	}
	return cmp.Or(behind, t.read(v.in, func(_ state.Reader, s *space) error { return t.checkCopy(s, v.call.GetPrefix()) }))
}

// checkWitnesses fails if any region hears the lost one, or too few can vote.
func (t *takeover) checkWitnesses(v *survey) error {
	voters := 0
	for _, g := range v.regions {
		if g.id == t.Region || g.err != nil {
			continue
		}
		if err := t.checkSilence(g.name, g.GetSilence().AsDuration()); err != nil {
			return err
		}
		if g.GetAllowed() {
			voters++
		}
	}
	if voters > len(v.regions)/2 {
		return nil
	}
	return t.needsForce("only %d of %d regions can vote for the takeover, which requires a majority", voters, len(v.regions))
}

func (t *takeover) checkCopy(s *space, prefix string) error {
	if err := t.checkObstacle(s, true); err != nil {
		return err
	}
	if settled, err := s.settled(s.rows); err != nil || !settled {
		return cmp.Or(err, busy("region %s is applying a change of its placements or links", t.self()))
	}
	lost := s.aliasOf(t.Region[:])
	if stale, err := s.defers(lost); err != nil || stale {
		return cmp.Or(err, busy("region %s is following a move from the lost region", t.self()))
	}
	if theirs := s.governing(lost, prefix); theirs.arrived && theirs.home == lost && s.succeeds(theirs) {
		return busy("region %s is following a move to the lost region", t.self())
	}
	whole, err := s.copyOf(lost, prefix)
	if err != nil {
		return err
	}
	if fill, err := state.FillOf(s.rows, t.Region); err != nil || whole != everything || fill.InProgress {
		return cmp.Or(err, t.needsForce("region %s has only a partial copy of %s", t.self(), s.describe(prefix)))
	}
	tenant, _, err := state.LinkedTenant(s.rows, lost, s.Space.Tenant)
	peers, _ := t.cfg.Peers.Locations()
	for _, p := range peers {
		if err != nil || p.Alias == lost || int(p.Alias) > len(s.regions) {
			continue
		}
		before, beforeErr := s.exported(lost, p.Alias, tenant, prefix)
		after, afterErr := s.exported(state.AliasSelf, p.Alias, s.FederatedNamespace.Tenant, prefix)
		if err = cmp.Or(beforeErr, afterErr); err == nil && before != after {
			err = t.needsForce("the channels of this region give region %s other records of %s than those of the lost region", t.name(s, p.Alias), s.describe(prefix))
		}
	}
	return err
}

// finish waits for the other regions.
func (t *takeover) finish(ctx context.Context) error {
	err := runSurveys(ctx, t.taken)
	for i := 0; err == nil && i < len(t.taken); i++ {
		err = t.taken[i].awaitFollowers(t.progress, true)
	}
	if err != nil || t.silence(t.Region) < silence { // a region that has returned keeps its remaining secrets
		return err
	}
	return t.finishSecrets(ctx)
}
