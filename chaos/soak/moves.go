package soak

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

const (
	movedNamespace = "moving"
	moveEvery      = 3 * time.Second
	// movedWriteEvery does not divide moveEvery, so that the writes meet every phase of a move.
	movedWriteEvery = 700 * time.Millisecond
)

// mover moves the home of a namespace from each region to the next.
type mover struct {
	regions []*region
	probe   *probe
	done    atomic.Int64 // the moves that have succeeded
}

// addMoves adds the namespace whose home moves, and a ledger in each region that writes to it.
func (r *run) addMoves(ctx context.Context) error {
	m := &mover{regions: r.regions}
	if _, err := m.home().command(ctx, "namespace", "create", movedNamespace); err != nil {
		return err
	}
	if _, err := m.home().command(ctx, "namespace", "federate", movedNamespace, "--home", m.home().Name); err != nil {
		return err
	}
	for _, region := range r.regions {
		u := region.users[0]
		s := configStore(u, movedNamespace, region.Name+"/", u.everywhere())
		r.addLedger("writes during moves", u, s).probe.every = movedWriteEvery
	}
	r.mover, m.probe = m, r.add("moves", "all regions", moveEvery, m.move)
	m.probe.timeout = 2 * requestTimeout // a move takes many round trips and commits in a row
	return eventually(ctx, m.agreed)
}

// home returns the target of the last move that succeeded.
func (m *mover) home() *region { return m.regions[int(m.done.Load())%len(m.regions)] }

// move runs the command for the next move. If that fails or is killed at the end of ctx, the next call runs the same command again, as
// an operator would. A region orders a whole circle, so that it is the home, the target and neither.
func (m *mover) move(ctx context.Context, _ int) error {
	caller, target := m.regions[int(m.done.Load())/len(m.regions)%len(m.regions)], m.home().next()
	if _, err := caller.command(ctx, "namespace", "move", movedNamespace, "--to", target.Name); err != nil {
		return err
	}
	home, _, err := target.placement(ctx)
	if err := expect(home, target.Name, err); err != nil {
		return fmt.Errorf("the home after the move: %w", err)
	}
	m.done.Add(1)
	return nil
}

// placement returns the home of the moved namespace as the region knows it, and whether a move is unfinished.
func (r *region) placement(ctx context.Context) (home string, moving bool, err error) {
	list, err := pb.NewFederationServiceClient(r.admin).ListPlacements(ctx, &pb.ListPlacementsRequest{Tenant: r.admin.tenant})
	for _, p := range list.GetPlacements() {
		if p.GetNamespace() == movedNamespace {
			home = p.GetHome()
		}
	}
	return home, slices.ContainsFunc(list.GetChanges(), func(c *pb.HomeChange) bool { return c.GetState() != "done" }), err
}

// awaitHandover waits briefly until the home has stopped accepting writes for a move, and reports whether it has.
// That phase is so short that faults at random times would rarely begin in it.
func (m *mover) awaitHandover(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, m.probe.every*3/2)
	defer cancel()
	return wait.Poll(ctx, wait.NoTimeout, 10*time.Millisecond, func() error {
		_, moving, err := m.home().placement(ctx)
		return expect(moving, true, err)
	}) == nil
}

// agreed pauses the moves, and fails unless every region has the result of the last one and has set no write aside.
func (m *mover) agreed(ctx context.Context) error {
	m.probe.gate.Lock()
	defer m.probe.gate.Unlock()
	for _, r := range m.regions {
		home, moving, err := r.placement(ctx)
		aside, listErr := pb.NewAdoptionServiceClient(r.admin).ListSuperseded(ctx, &pb.ListSupersededRequest{Namespace: movedNamespace, Deletions: true})
		if err := cmp.Or(err, listErr); err != nil {
			return fmt.Errorf("the moved namespace in %s: %w", r.Name, err)
		}
		if home != m.home().Name || moving || aside.GetTotal() > 0 {
			return fmt.Errorf("after the move to %s, %s has the home %q and %d superseded writes; a move is unfinished: %t",
				m.home().Name, r.Name, home, aside.GetTotal(), moving)
		}
	}
	return nil
}
