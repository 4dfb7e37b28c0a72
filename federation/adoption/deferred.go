package adoption

import (
	"cmp"
	"context"
	"slices"
	"time"

	"supercluster/federation/feed"
	"supercluster/region/record"
	"supercluster/region/state"
)

// hidePerEntry keeps a log entry within its limit, even if all names have the maximum length.
const hidePerEntry = record.MaxEntryBytes / record.MaxDeferredBytes / 2

// hideDeferred hides the deferred copies whose successors are no longer expected.
func (a *Adopter) hideDeferred(ctx context.Context) error {
	var ops []record.Op
	before, now := a.deferred, time.Now()
	if now.Sub(a.deferredSeen) > followWithin { // another node has led meanwhile
		before = nil
	}
	a.deferred, a.deferredSeen = map[feed.ChannelID]time.Time{}, now
	err := a.cfg.Here.Read(func(r state.Reader) error {
		regions, err := state.Regions(r)
		for alias := state.AliasSelf + 1; err == nil && int(alias) <= len(regions); alias++ {
			err = state.EachFeedState(r, alias, func(channel uint32, f *record.FeedState) error {
				if !f.Deferred {
					return nil
				}
				id := feed.ChannelID{Region: regions[alias-1].ID, Channel: channel}
				a.deferred[id] = cmp.Or(before[id], now)
				due, err := dueCopies(r, alias, channel, now.Sub(a.deferred[id]) > followWithin)
				for some := range slices.Chunk(due, hidePerEntry) {
					ops = append(ops, record.Op{Type: record.OpBackfill, Backfill: &record.Backfill{RegionID: id.Region, Channel: channel, Hide: some}})
				}
				return err
			})
		}
		return err
	})
	for i := 0; err == nil && i < len(ops); i++ {
		err = a.propose(ctx, ops[i])
	}
	return err
}

// dueCopies returns the encoded deferred copies of a channel that can be hidden now.
func dueCopies(r state.Reader, alias, channel uint32, overdue bool) (due [][]byte, err error) {
	var s *space
	err = state.EachDeferred(r, alias, channel, func(c *record.DeferredCopy) (err error) {
		if in := (Space{c.Tenant, c.Namespace}); s == nil || s.Space != in {
			s, err = readSpace(r, in)
		}
		if err == nil && (overdue || s == nil || !s.expectsSuccessor(alias, c.Key.Name)) {
			due = append(due, record.AppendDeferredCopy(nil, c))
		}
		return err
	})
	return due, err
}

// defers reports whether a peer has deferred copies. They may be outdated or deleted, so this region must not adopt them.
func (s *space) defers(peer uint32) (found bool, err error) {
	err = state.EachFeedState(s.rows, peer, func(_ uint32, f *record.FeedState) error {
		found = found || f.Deferred
		return nil
	})
	return found, err
}

// expectsSuccessor reports whether a peer is still the home of a name here, although it has given
// the name to a third region, or has adopted it back and its records have yet to arrive.
func (s *space) expectsSuccessor(peer uint32, name string) bool {
	c := s.governing(peer, name)
	return s.Home(name).Home == peer && len(c.stored.GetFrom()) > 0 && c.home > state.AliasSelf && (c.home != peer || !c.arrived)
}
