package region

import (
	"context"
	"maps"
	"slices"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/node"
	"supercluster/region/noderpc"
	"supercluster/region/store"
	"supercluster/region/wire"
	"supercluster/upgrade/floor"
)

// No node is ready while its region is below floor.Level, so the code that waits for Ready needs no checks for lower levels.
// A region gets there only through its log, because stopped replicas are at different indexes:
//
//   - A new region raises its level before it stores its ID, and a restore sets the level in the state that it creates.
//   - Any other region is raised by its leader, as after a rolling upgrade. Meanwhile a node replays, votes and applies.
//   - If a dead member or `upgrade.finish: manual` holds the level, the node closes CaughtUp and reports the reason in
//     Status.Held, so that an operator can ask for its status and finish the upgrade.
//
// A node below the floor does not share the region with a running member of an older release: it could become the leader,
// and would do none of a leader's work. It exits instead, and looks for such members before it changes its data directory.

// floorGrace is how long a node waits for the level to rise before it reports that it is held.
const floorGrace = 2 * levelEvery

// CaughtUp is closed when the node is ready, or is held below the lowest feature level that serves.
func (r *Region) CaughtUp() <-chan struct{} { return r.caughtUp }

// awaitFloor waits until the region has floor.Level, or ctx ends. An error ends the node.
func (r *Region) awaitFloor(ctx context.Context, p *parts) error {
	look := time.NewTimer(0)
	defer look.Stop()
	began := time.Now()
	for {
		changed := p.store.Changed()
		if p.allApply(floor.Level) == nil {
			_ = p.folder.History().ReachedFloor() // after an error, the next start asks the members again
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-look.C:
			if err := r.examineMembers(ctx, p, time.Since(began) >= floorGrace); err != nil {
				return err
			}
			look.Reset(levelEvery)
		}
	}
}

// examineMembers fails if a running member is too old. If report is set, it also publishes why the level stays low,
// and gives up the leadership.
func (r *Region) examineMembers(ctx context.Context, p *parts, report bool) error {
	attempt, cancel := context.WithTimeout(ctx, r.timeout().Extend(dutyTimeout, 3))
	defer cancel()
	_ = r.writeNode(attempt, p) // it counts only while this node is down, and the next look repeats it
	known := r.levels(ctx, p)
	if p.allApply(floor.Level) == nil {
		return nil
	}
	if err := floor.CheckMembers(known.running); err != nil || !report {
		return err
	}
	held := floor.Held(r.Status().FeatureLevel, known.below(floor.Level), known.manual)
	if before := p.held.Swap(held); before == nil || before.Text() != held.Text() {
		r.log.Warn("this node does not serve yet", "reason", held.Text())
	}
	r.closeCaughtUp()
	// Members of the previous release still serve, and need a leader that does all of its work.
	previous := slices.DeleteFunc(known.below(r.level), func(name string) bool { return known.running[name] == 0 })
	if len(previous) > 0 {
		_, _ = r.TransferLeadership(ctx, previous) // the next look tries again
	}
	return nil
}

// refuseOlderMembers is called before this version changes a data directory that has not been at the floor yet.
func (r *Region) refuseOlderMembers(ctx context.Context, f *node.Folder) error {
	if r.cfg.Group != nil {
		return nil // no release below the floor had groups
	}
	w, err := wire.New(wire.Config{
		Region: r.cfg.Region, Node: r.cfg.Node, Members: r.cfg.Members, Server: r.cfg.ServerTLS, Client: r.cfg.ClientTLS,
		Roots: r.cfg.NodeCAs, Faults: r.cfg.Faults, Log: r.log, ElectionTimeout: r.cfg.ElectionTimeout,
	})
	if err != nil {
		return err
	}
	peers := r.members.peers(f.Roster())
	w.SetMembers(peers, false)
	if id, known := f.RegionID(); known {
		w.SetRegion(id, nil)
	}
	delete(peers, r.cfg.Node)
	running := r.askLevels(ctx, slices.Collect(maps.Keys(peers)), func(ctx context.Context, name string) ([]byte, error) {
		return w.CallOnce(ctx, name, noderpc.Level, nil)
	})
	refusal := floor.CheckMembers(running.running)
	if refusal == nil {
		return nil
	}
	// Once the region has the level, it is the older member that has to stop.
	if level, err := store.StoredLevel(f.StateDir(), r.cfg.State.FS); err == nil && level >= floor.Level {
		return nil
	}
	return refusal
}

// leadLeases expires leases once clients can renew them.
func (r *Region) leadLeases(ctx context.Context, term uint64) {
	if lifecycle.Await(ctx, r.ready) {
		r.leases.Lead(ctx, term)
	}
}
