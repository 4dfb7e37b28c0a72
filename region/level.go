package region

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/state"
	"supercluster/upgrade/floor"
)

const (
	// levelEvery is how often the leader asks whether the feature level may rise, while it is below that of its own version.
	levelEvery = time.Second
	// levelWait is how long it waits for the answers.
	levelWait = time.Second
)

// levelOf is the feature level of the region. Every release applies floor.Unreported, whether or not an entry needed it.
func levelOf(sum *state.Summary) uint32 { return max(sum.FeatureLevel, floor.Unreported) }

// allApply refuses what needs a feature level that the region does not have yet: a node below it stops when it meets it in the log, and in
// the middle of an upgrade two of three may.
func (p *parts) allApply(need uint32) error {
	if need <= max(floor.Unreported, p.reached.Load()) {
		return nil
	}
	sum, err := p.store.Summary()
	if err != nil {
		return err
	}
	has := levelOf(&sum)
	p.reached.Store(has)
	if need <= has {
		return nil
	}
	behind := p.behind(need)
	if len(behind) == 0 && p.manualFinish {
		return fault.New(fault.Unsupported, "this operation requires feature level %d; the region stays at level %d until its upgrade is finished", need, has).
			WithHint("run `supercluster upgrade finish` to raise the level")
	}
	if len(behind) == 0 {
		return fault.New(fault.Unavailable, "this operation requires feature level %d; the region is at level %d and is about to raise it", need, has).
			WithHint("try again in a moment")
	}
	if absent := p.behind(1); len(absent) == len(behind) {
		verb := "has"
		if len(absent) > 1 {
			verb = "have"
		}
		return fault.New(fault.Unsupported, "this operation requires feature level %d; the region stays at level %d because %s %s never started", need, has, strings.Join(absent, " and "), verb).
			WithHint("start every node once, so that the region learns its version. If a node is lost, run `supercluster upgrade finish --without NODE`")
	}
	return fault.New(fault.Unsupported, "this operation requires feature level %d; the region stays at level %d pending the upgrade of %s", need, has, strings.Join(behind, " and ")).
		WithHint("upgrade every node of the region; the features of earlier versions keep working until then. If a node is lost, run `supercluster upgrade finish --without NODE`")
}

// behind lists the members below a feature level by what they said last, by name.
func (p *parts) behind(level uint32) []string {
	var names []string
	for name, replica := range p.folder.Members() {
		if p.saidLevel(name, replica) < level {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// saidLevel is the feature level that a member wrote into its record when it last started; 0: it has not started in this region, so that
// nobody knows its version. The record of a restored region may be that of a replica that is gone.
func (p *parts) saidLevel(name string, replica uint64) uint32 {
	n, ok := p.nodeRecord(name)
	if !ok || n.GetReplica() != replica {
		return 0
	}
	return max(n.GetFeatureLevel(), floor.Unreported)
}

// tellLevel answers the leader: the level, and whether it is to rise by hand only.
func (r *Region) tellLevel(context.Context, string, []byte) ([]byte, error) {
	return append(binary.AppendUvarint(nil, uint64(r.level)), byte(one(r.cfg.ManualFinish || r.holdsGroupLevel()))), nil
}

// readLevel reads a member's response to noderpc.Level. The first release lacked that method.
func readLevel(answer []byte, err error) (_ uint32, manual bool, _ error) {
	if fault.Is(err, fault.Unsupported) {
		return floor.Unreported, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	level, n := binary.Uvarint(answer)
	if n <= 0 || level < uint64(floor.Unreported) || level > 1<<31 {
		return 0, false, fault.New(fault.Corrupt, "invalid feature level: % x", answer)
	}
	return uint32(level), len(answer) > n && answer[n] == 1, nil
}

// memberLevels has the feature levels of the members' versions, by name.
type memberLevels struct {
	// running has the members that have responded. all adds what the others recorded at their last start, or 0.
	running, all map[string]uint32
	// manual is set if a member lets the level rise only at an operator's request.
	manual bool
}

// below lists the members that do not support a level, by name.
func (m memberLevels) below(level uint32) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.all)), func(name string) bool { return m.all[name] >= level })
}

// askLevels asks some members for their levels, at the same time.
func (r *Region) askLevels(ctx context.Context, names []string, ask func(context.Context, string) ([]byte, error)) memberLevels {
	ctx, cancel := context.WithTimeout(ctx, r.timeout().Extend(levelWait, 1))
	defer cancel()
	known := memberLevels{running: map[string]uint32{}}
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, name := range names {
		asked.Go(func() {
			level, manual, err := readLevel(ask(ctx, name))
			if err != nil {
				r.log.Debug("a node did not report its feature level", "node", name, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			known.running[name], known.manual = level, known.manual || manual
		})
	}
	asked.Wait()
	return known
}

// levels returns the levels of all members.
func (r *Region) levels(ctx context.Context, p *parts) memberLevels {
	known := r.askLevels(ctx, append(r.wire.Reachable(), r.cfg.Node), func(ctx context.Context, name string) ([]byte, error) {
		return r.wire.Call(ctx, name, noderpc.Level, nil)
	})
	known.all = map[string]uint32{}
	for name, replica := range p.folder.Members() {
		known.all[name] = p.saidLevel(name, replica)
	}
	maps.Copy(known.all, known.running)
	return known
}

// raising is the leader's work on the feature level.
type raising struct {
	r    *Region
	p    *parts
	said string // which nodes the log named last
}

// step raises the feature level of the region to the highest that every member can do, if that is more than it has. done: the region has that
// of this version, so that there is nothing left to do.
func (a *raising) step(ctx context.Context) (done bool) {
	sum, err := a.p.store.Summary()
	if err != nil {
		return false
	}
	has := levelOf(&sum)
	if has >= a.r.level {
		return true
	}
	known := a.r.levels(ctx, a.p)
	lowest := slices.Min(slices.Collect(maps.Values(known.all)))
	if behind := known.below(max(has+1, floor.Level)); len(behind) > 0 {
		if names := strings.Join(behind, ", "); names != a.said && ctx.Err() == nil {
			a.said = names
			a.r.log.Info("feature level unchanged: not every node supports the next level", "level", has, "next", a.r.level, "waits_for", names)
		}
		return false
	}
	if known.manual {
		if a.said != "manual finish" {
			a.said = "manual finish"
			a.r.log.Info("every node supports the next feature level: run `supercluster upgrade finish` to raise it", "level", has, "next", lowest)
		}
		return false
	}
	if err := a.raise(ctx, has, lowest); err != nil {
		if ctx.Err() == nil {
			a.r.log.Warn("failed to raise the feature level; retrying", "level", lowest, "error", err)
		}
		return false
	}
	return lowest == a.r.level
}

func (a *raising) raise(ctx context.Context, from, to uint32) error {
	ctx, cancel := context.WithTimeout(ctx, a.r.timeout().Extend(dutyTimeout, 3))
	defer cancel()
	err := a.p.raise(ctx, to)
	if err == nil {
		a.r.log.Info("raised the feature level of the region: earlier versions can no longer join", "from", from, "to", to)
	}
	return err
}

// raise does not use Region.Propose, which rejects what requires a level that the region lacks.
func (p *parts) raise(ctx context.Context, to uint32) error {
	op := record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: to}}
	result, err := p.node.Propose(ctx, op)
	if err != nil {
		return err
	}
	return result.Fault(&op)
}

// finish raises the feature level at an operator's request, and gives it. The versions of the dead members in without do not count: a
// lost node could otherwise never be replaced.
func (a *raising) finish(ctx context.Context, without []string) (uint32, error) {
	if err := a.p.node.Linearize(ctx); err != nil {
		return 0, err
	}
	has := a.r.Status().FeatureLevel
	if has >= a.r.level {
		return has, nil
	}
	levels := a.r.levels(ctx, a.p).all
	for _, name := range without {
		if _, member := levels[name]; !member || a.r.hears(name) {
			return 0, fault.Field("without", "%q is not a dead member of the region", name).WithHint("run `supercluster members` to list the members; a node that is alive must be upgraded")
		}
	}
	lowest, able := a.r.level, roster.Reports{}
	var behind []string
	for _, m := range a.p.folder.Roster().Current() {
		switch level := levels[m.Name]; {
		case slices.Contains(without, m.Name):
		case level == 0:
			behind = append(behind, m.Name+" (never started)")
		case level < max(has+1, floor.Level):
			behind = append(behind, m.Name)
		default:
			lowest, able[m.Replica] = min(lowest, level), roster.Report{UpToDate: a.r.hears(m.Name)}
		}
	}
	if len(behind) > 0 {
		return 0, fault.New(fault.Conflict, "the feature level stays at %d pending the upgrade of %s", has, strings.Join(behind, " and ")).
			WithHint("upgrade every node first; use --without to skip a lost node")
	}
	if err := a.p.folder.Roster().HasQuorum(able); err != nil {
		return 0, err
	}
	return lowest, a.raise(ctx, has, lowest)
}
