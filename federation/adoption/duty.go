package adoption

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"supercluster/region/record"
	"supercluster/region/state"
)

// round collects the work of one call of Duty in a namespace.
type round struct {
	*Adopter
	ops []record.Op
	// waits: something is under way that does not move the system revision.
	waits bool
	// tracked is set if a placement of the namespace has moved.
	tracked bool
	// follows is the alias of the peer that ops make a home, or 0.
	follows uint32
}

// Duty announces adoptions that have ended here, follows those of other regions, and sets aside what this region has left under them.
func (a *Adopter) Duty(ctx context.Context) error {
	hiding := a.hideDeferred(ctx)
	var spaces []Space
	var at record.Positions
	err := a.cfg.Here.Read(func(r state.Reader) (err error) {
		if at, err = state.PositionsOf(r); err != nil || at.System == a.idle {
			return err
		}
		return state.EachFederated(r, func(tenant, namespace uint32, _ *record.FederatedNamespace) error {
			spaces = append(spaces, Space{tenant, namespace})
			return nil
		})
	})
	busy := false
	a.hurry = false
	for _, in := range spaces {
		d, failed := a.advance(ctx, in)
		err, busy = errors.Join(err, failed), busy || d.waits || len(d.ops) > 0
		a.hurry = a.hurry || d.tracked && (d.waits || len(d.ops) > 0)
	}
	if err == nil && !busy {
		a.idle = at.System
		clear(a.since)
	}
	return errors.Join(hiding, err, a.prune(ctx))
}

// advance plans and proposes the next step in a namespace. A plan to follow a peer is made again once
// Handover holds back that peer's removals, because some may have been imported since the first snapshot.
func (a *Adopter) advance(ctx context.Context, in Space) (d *round, err error) {
	defer a.following.Store(0)
	for again := true; again; {
		d = &round{Adopter: a}
		err = a.read(in, d.plan)
		again = err == nil && a.following.Swap(d.follows) != d.follows
	}
	for i := 0; err == nil && i < len(d.ops); i++ {
		err = a.propose(ctx, d.ops[i])
	}
	return d, err
}

// Hurries reports whether Duty should run again soon, because a move or a takeover is in progress. Only the
// caller of Duty may use it.
func (a *Adopter) Hurries() bool { return a.hurry }

// IdleAt returns the system revision at which Duty last had nothing left to do. Only the caller of Duty may use it.
func (a *Adopter) IdleAt() uint64 { return a.idle }

// plan finds the next step. This region's claims come first, so one adoption ends before the next begins.
func (d *round) plan(r state.Reader, s *space) error {
	if d.tracked = len(s.tracked) > 0; len(s.claims) == 0 && !d.tracked {
		return nil
	}
	if row, _, err := state.ReadFederation(r); err != nil || row.Fence == record.FenceHealing {
		d.waits = true // the placements may be old
		return err
	}
	settled, err := s.settled(r)
	d.waits = !settled
	for i := 0; settled && err == nil && len(d.ops) == 0 && i < len(s.claims); i++ {
		switch c := &s.claims[i]; {
		case c.by == state.AliasSelf && !c.arrived:
			err = d.announce(r, s, c)
		case c.by == state.AliasSelf && c.stored.GetMove().GetFollowedAt() != 0:
			err = d.reconcile(s, c)
		case c.by == state.AliasSelf && s.Home(c.prefix).From == state.AliasSelf && d.swept[placementID{s.Space, c.prefix}] != c.stored.GetTime():
			if d.ops, err = s.leftovers(r, c.prefix, d.writer("superseded by an adoption")); err == nil && len(d.ops) == 0 {
				d.swept[placementID{s.Space, c.prefix}] = c.stored.GetTime()
			}
		case c.by != state.AliasSelf && c.by == c.home && c.from != c.home:
			err = d.follow(r, s, c)
		}
	}
	if !settled || err != nil || len(d.ops) > 0 {
		return err
	}
	return d.planMoves(s)
}

func (d *round) writer(why string) record.Writer {
	return record.Writer{Time: d.cfg.Here.Now().UnixNano(), Actor: "federation", Message: why}
}

// announce tells the other regions how far they must import before they have all adopted records.
func (d *round) announce(r state.Reader, s *space, c *claim) error {
	channels, err := state.Channels(r)
	if err != nil {
		return err
	}
	c.from = cmp.Or(s.Home(c.prefix).From, c.from) // healing can repeat an adoption from an earlier home
	c.stored.Incarnation, c.stored.Sequences = 1, map[uint32]uint64{}
	for _, channel := range channels {
		f, _, err := state.FeedStateOf(r, state.AliasSelf, channel.ID)
		if err != nil {
			return err
		}
		if channel.Class == record.ClassConfig || channel.Class == record.ClassServices {
			c.stored.Incarnation, c.stored.Sequences[channel.ID] = f.Position.Incarnation, f.Position.Sequence
			c.noteExported(channel.ID, f.Position.Incarnation, f.Revision)
		}
	}
	op, err := s.place(c, d.writer("all records are adopted"))
	d.ops = append(d.ops, op)
	return err
}

// follow makes a peer's adoption this region's placement, if it was ordered by an operator of this region or the former home has followed it. A
// setting remembers that, so that an old claim never undoes a later change of the home.
func (d *round) follow(r state.Reader, s *space, c *claim) error {
	mark := record.Key{
		Kind: record.KindSetting, Scope: record.ScopeRegion, Name: fmt.Sprintf("adoption/%x/%d/%d/%s", s.id(c.by), s.Space.Tenant, s.Space.Namespace, c.prefix),
	}
	id := fmt.Sprint(c.stored.GetTime())
	if followed, _, err := state.Get(r, mark, 0); err != nil || string(followed.Value) == id {
		return err
	}
	w := d.writer(fmt.Sprintf("adopted by region %s", d.name(s, c.by)))
	switch {
	case s.find(state.AliasSelf, c.home, c.prefix) != nil:
		d.cfg.Here.Log.Warn("following an adoption by another region", "home", d.name(s, c.by), "namespace", s.FederatedNamespace.Namespace, "prefix", c.prefix)
		d.ops = append(d.ops, record.Op{Type: record.OpTxn, Txn: &record.Txn{Writer: w, Then: []record.TxnOp{{Type: record.TxnPut, Key: mark, Value: []byte(id)}}}})
	case !s.succeeds(c):
	case !d.authorized(s, c), d.takesFromGroup(s, c):
		d.waits = true // a binding can allow it later, and takes effect a moment after its commit
	case !c.arrived:
		d.waits = true
	default:
		if wait, err := d.awaitsNewerClaim(s, c); err != nil || wait {
			return err
		}
		if err := d.split(s, c.by, c.prefix); err != nil || len(d.ops) > 0 {
			return err
		}
		op, err := s.place(&claim{home: c.home, from: s.Home(c.prefix).Home, prefix: c.prefix, stored: c.stored}, w)
		d.ops, d.follows = append(d.ops, op), c.home
		return err
	}
	return nil
}

// overtaken reports whether the former home of a claim has adopted the names back since. Operators order the two far enough apart for clocks to tell.
func (s *space) overtaken(c *claim) bool {
	back := s.find(c.from, c.from, c.prefix)
	return back != nil && back.from == c.by && back.stored.GetTime() > c.stored.GetTime()
}
