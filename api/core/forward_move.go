package core

import (
	"cmp"
	"context"
	"slices"
	"time"

	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	// maxPause is how long a call without a deadline waits for a move.
	maxPause = time.Minute
	// maxForwardedPause is how long a call of a peer does. The peer repeats it, so that it does not keep
	// one of the few slots for such calls.
	maxForwardedPause = time.Second
)

// router is the optional part of Homes that knows where a placement is moving.
type router interface {
	Route(tenant, namespace uint32, name string) (federation.Home, <-chan struct{}, error)
}

var _ router = federation.Homes{}

func errMoving(p *placed) error {
	return fault.New(fault.NotHome, "the home of %q is moving or has moved to another region", p.firstName()).WithRetryAfter(record.MoveRetryNanos)
}

// IsMoving reports whether a call had no effect because of a move, and can be repeated.
func IsMoving(err error) bool {
	e, ok := fault.As(err)
	return ok && e.Kind == fault.NotHome && e.RetryAfter > 0
}

func errStillMoving() error {
	return fault.New(fault.Unavailable, "the home is moving to another region, and that has not finished; nothing was changed").
		WithHint("try again; `supercluster federation status` in the former home shows a move that has stalled").WithRetryAfter(time.Second)
}

// pauseOf returns the context in which a call waits for a move. It ends early enough for the client to
// learn that nothing was changed.
func pauseOf(ctx context.Context, c *Call) (context.Context, context.CancelFunc) {
	pause := maxPause
	if c.Forwarded() {
		pause = maxForwardedPause
	}
	if deadline, ok := ctx.Deadline(); ok {
		pause = min(pause, time.Until(deadline)*9/10)
	}
	return context.WithTimeout(ctx, pause)
}

// AfterMove repeats a function that looks up its homes itself, as long as it fails because of a move.
func AfterMove(ctx context.Context, try func() error) error {
	err := try()
	if !IsMoving(err) || CallFrom(ctx).Forwarded() {
		return err
	}
	pause, cancel := pauseOf(ctx, CallFrom(ctx))
	defer cancel()
	for ; IsMoving(err); err = try() {
		if !lifecycle.Sleep(pause, record.MoveRetryNanos) {
			return errStillMoving()
		}
	}
	return err
}

func (p *placed) firstName() string {
	if names := p.names(); len(names) > 0 {
		return names[0]
	}
	return ""
}

func (f *Forwards) idsOf(p *placed) (tenant, namespace uint32) {
	ns := registry.NamespaceOf(*p.tenant, *p.namespace)
	tenant, namespace, _ = f.cfg.Views.View().NamespaceIDs(ns.Tenant, ns.Namespace)
	return tenant, namespace
}

// Confirm returns the error of a call that was tried here. It fails a read that is meant for the home unless
// this region still accepts the writes, which the node knows only after the read has made it catch up.
func (f *Forwards) Confirm(tried *Away, err error) error {
	p, tracker := &tried.placed, f.records.reads.tracker
	if !tried.home.Here || p.write != nil || tracker == nil || err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	homes, failed := tracker.HomesOf(p.subject(f.cfg.Views.View()))
	switch at := slices.IndexFunc(homes, func(h federation.Home) bool { return h.Here }); {
	case slices.ContainsFunc(homes, isHeld):
		return errMoving(p)
	case at < 0 && len(homes) > 0:
		return notHome(p, homes[0], placementsDiffer)
	}
	return cmp.Or(err, failed)
}

func isHeld(h federation.Home) bool { return h.State.Has(record.PlacementHeld) }

// prepareList waits until no part of a list at level home is moving. If the list has several homes, it also
// catches up with them.
func (f *Forwards) prepareList(ctx context.Context, c Call, p placed) (several bool, _ error) {
	err := AfterMove(ctx, func() error {
		homes, err := f.records.reads.tracker.HomesOf(p.subject(f.cfg.Views.View()))
		if err != nil || slices.ContainsFunc(homes, isHeld) {
			return cmp.Or(err, errMoving(&p))
		}
		if several = len(homes) > 1; several {
			return f.catchUpWith(ctx, &c, &p, homes)
		}
		return nil
	})
	return several, err
}

// movesAsOne reports whether all records of a request can have the home of the first one.
func (p *placed) movesAsOne() bool {
	return !slices.ContainsFunc(p.items, func(x registry.Item) bool { return !hasHome(x.Kind) || x.NamespaceKey != p.items[0].NamespaceKey })
}

// FollowMove holds a call that has failed as NotHome while its home moves, and makes it in the new home.
// here runs its handler in this region. Without a move, FollowMove returns err.
func (f *Forwards) FollowMove(ctx context.Context, c Call, err error, here func() (any, error)) (resp any, _ error) {
	routes, routed := f.cfg.Homes.(router)
	p, ok := placedOf(c.Request)
	if !routed || !ok || p.regional || !p.movesAsOne() || len(f.homesOfList(&p)) > 1 {
		if IsMoving(err) {
			err = errStillMoving() // the client's retry finds the new homes
		}
		return nil, err
	}
	pause, cancel := pauseOf(ctx, &c)
	defer cancel()
	tenant, namespace := f.idsOf(&p)
	for first := true; ; first = false {
		home, changed, failed := routes.Route(tenant, namespace, p.firstName())
		if failed != nil || first && home.State == 0 && !IsMoving(err) {
			return nil, err
		}
		switch {
		case home.State.Has(record.PlacementHeld):
			err = errMoving(&p)
		case home.Here:
			resp, err = f.repeatHere(ctx, &Away{home, p}, here)
		case c.Forwarded():
			return nil, errMoving(&p)
		case f.lockedElsewhere(&p, home):
			return nil, errFenced(home)
		case !home.Known || c.stays(ctx):
			return nil, notHome(&p, home, "send the request to that region, or allow forwarding and check that it is a peer")
		default:
			resp, err = f.forward(ctx, &c, &p, home)
		}
		// A target that has yet to learn of the move names the former home. Held calls can fill its slots.
		if e, ok := fault.As(err); !ok || !IsMoving(err) && (home.Here || e.Field == WishField || e.Kind != fault.NotHome && e.Kind != fault.Busy) {
			return resp, err
		}
		retry := time.Duration(record.MoveRetryNanos)
		if first && !home.Here {
			retry = 0
		}
		select {
		case <-changed:
		case <-time.After(retry):
		case <-pause.Done():
			if c.Forwarded() {
				return nil, errMoving(&p)
			}
			return nil, errStillMoving()
		}
	}
}

func (f *Forwards) repeatHere(ctx context.Context, tried *Away, here func() (any, error)) (any, error) {
	if err := f.records.reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	if _, err := f.homeOf(&tried.placed); err != nil { // a move can separate the records of a transaction
		return nil, err
	}
	resp, err := here()
	return resp, f.Confirm(tried, err)
}
