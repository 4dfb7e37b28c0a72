package heal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Errors of a channel that need no obstacle of their own.
var (
	errMore    = errors.New("the channel needs another round")
	errBlocked = errors.New("a part of the channel cannot be recovered")
)

// round recovers what the peers offer now, and reports whether nothing can be missing any more.
// Settings come first, because they determine where the records belong.
func (h *healing) round(ctx context.Context) (complete bool, err error) {
	s := h.f.survey(ctx, !h.restored())
	h.found, h.contained, h.Report.Unreachable, h.Report.Lost = &pb.Recovery{}, map[uint32]uint64{}, nil, nil
	channels, err := h.documents(ctx, s.sources)
	if err != nil {
		return false, err
	}
	h.channels = channels
	more := false
	for _, settings := range []bool{true, false} {
		for i := range channels {
			if c := &channels[i]; (c.Class == record.ClassControl) == settings {
				more = h.channel(ctx, c, s) || more
			}
		}
		if settings {
			if err := errors.Join(h.await(s), h.confirmTokens(ctx, s, more)); err != nil {
				return false, err
			}
		}
	}
	if err := cmp.Or(ctx.Err(), h.reportUnconfirmed()); err != nil {
		return false, err
	}
	if h.Status = h.found; more {
		h.Status = nil // an operator must not accept the loss of records that are about to be written
		return false, nil
	}
	// The head that proved the loss can be newer than all offers, while its records are still being relayed.
	proven := s.has(h.f.fence.proven()) || time.Since(h.f.began) > h.f.here.Tuning.HealWithin
	if proven && len(h.found.Obstacles) == 0 || h.racesClone(s) {
		return true, nil
	}
	return false, h.yieldToClone(ctx)
}

// channel recovers one channel, and notes a failure as an obstacle. It reports whether the channel
// only needs another round.
func (h *healing) channel(ctx context.Context, c *record.Channel, s *survey) (more bool) {
	began := time.Now()
	newest, err := h.newestCopy(ctx, c, s.sources[c.ID])
	switch {
	case err != nil || newest == nil:
	case c.Class == record.ClassControl:
		err = h.recoverSetup(ctx, newest, s)
	default:
		err = newest.bringBack(ctx)
		// The copy lacks the records that have moved. If their new home is lost too, this region stays
		// the home and needs them from an older copy, so this one does not count as recovered yet.
		if err == nil && h.handingOver && !c.Class.Registers() {
			err = errBlocked
		}
	}
	switch {
	case errors.Is(err, errMore):
		return true
	case err != nil:
		if h.wasted += time.Since(began); !errors.Is(err, errBlocked) {
			h.failed(c, "", err)
		}
	case newest != nil:
		h.recovered(&newest.head)
		if newest.guessed > 0 {
			h.f.here.Log.Warn("could not order some versions by their revisions; "+
				"review the settings and `supercluster federation superseded`", "channel", c.ID, "class", c.Class.Name(), "records", newest.guessed)
		}
	case len(s.sources[c.ID]) == 0 && h.Heads[c.ID] == nil && len(s.responded) == 0:
		h.Report.Unreachable = append(h.Report.Unreachable, fmt.Sprintf("channel %d: no peer that has the channel was reachable in time", c.ID))
	}
	return false
}

// failed notes that a channel could not be read from a peer, or not be written if peer is empty.
func (h *healing) failed(c *record.Channel, peer string, err error) {
	h.Report.Unreachable = append(h.Report.Unreachable, fmt.Sprintf("channel %d: %v", c.ID, err))
	if peer == "" {
		h.blocked("", "supercluster status", "the recovered records of channel %d (%s) cannot be written: %v", c.ID, c.Class.Name(), err)
	} else {
		h.blocked(peer, reviewLoss, "the copy of channel %d (%s) in region %s cannot be read: %v", c.ID, c.Class.Name(), peer, err)
	}
}

// newestCopy reads the newest copy of a channel that has changes which are missing here, or returns
// nil. A peer whose copy may be newer but cannot be read blocks the healing.
func (h *healing) newestCopy(ctx context.Context, c *record.Channel, sources []source) (newest *loss, err error) {
	failures := make([]error, len(sources))
	var read record.FeedPosition // of the newest copy, whether or not it has anything new
	for i := range sources {
		from := &sources[i]
		if newest != nil && !from.head.Position.After(newest.head.Position) {
			break
		}
		if has, err := h.contains(&from.head); err != nil {
			return nil, err
		} else if has {
			continue
		}
		if err := h.settled(c); err != nil {
			return nil, err
		}
		l := newLoss(h, c, from)
		if l.fork, failures[i] = h.findFork(ctx, c, from.u); failures[i] != nil {
			continue
		}
		if l.head, failures[i] = h.f.readCopy(ctx, c, from.u, l.add); failures[i] != nil {
			continue
		}
		if l.head.Position.After(read) {
			read = l.head.Position
		}
		if has, err := h.contains(&l.head); err != nil {
			return nil, err
		} else if !has && (newest == nil || l.head.Position.After(newest.head.Position)) {
			newest = l
		}
	}
	for i, failure := range failures {
		if failure != nil && (newest == nil || sources[i].head.Position.After(newest.head.Position)) {
			h.failed(c, h.f.peers.Name(sources[i].u.Peer.ID), failure)
		}
	}
	if len(sources) > 0 && read.Incarnation > 0 && sources[0].head.Position.After(read) {
		h.Report.Unreachable = append(h.Report.Unreachable, fmt.Sprintf("channel %d: a peer has seen position %d.%d, but the newest copy is at %d.%d",
			c.ID, sources[0].head.Position.Incarnation, sources[0].head.Position.Sequence, read.Incarnation, read.Sequence))
	}
	return newest, nil
}

// settled returns errMore while backfills change which records a channel has here.
func (h *healing) settled(c *record.Channel) error {
	if c.Class == record.ClassControl {
		return nil
	}
	return h.f.here.Read(func(r state.Reader) error {
		regions, err := state.Regions(r)
		for i := 0; err == nil && i < len(regions); i++ {
			err = state.EachFeedState(r, uint32(i+1), func(_ uint32, s *record.FeedState) error {
				if s.Backfilling {
					return errMore
				}
				return nil
			})
		}
		return err
	})
}

// head returns the head of the newest copy of a channel that was recovered; zero if there is none.
func (h *healing) head(channel uint32) record.FeedHead {
	head, _ := record.DecodeFeedHead(h.Heads[channel])
	return head
}

func (h *healing) recovered(head *record.FeedHead) {
	if h.Heads == nil {
		h.Heads = map[uint32][]byte{}
	}
	h.Heads[head.Channel] = record.AppendFeedHead(nil, head)
}

// contains reports whether this region has all changes up to a head. Such a copy must not be
// recovered, because the records that were added later would look deleted in it.
func (h *healing) contains(head *record.FeedHead) (has bool, err error) {
	at := head.Position
	signed := h.f.peers.Signed(head.Region, head.Signed(), head.Signature)
	if signed {
		h.Seen, h.Report.SeenRevision = max(h.Seen, at.Incarnation), max(h.Report.SeenRevision, head.Revision)
	}
	if at.Incarnation < h.row.Incarnation || !at.After(h.head(head.Channel).Position) {
		return true, nil
	}
	err = h.f.here.Read(func(r state.Reader) error {
		s, found, err := state.FeedStateOf(r, state.AliasSelf, head.Channel)
		if err != nil || !found || at.Incarnation != s.Position.Incarnation {
			return err
		}
		chain, logged, err := state.FeedChainAt(r, state.AliasSelf, head.Channel, &s, at.Sequence)
		has = logged && chain == at.Chain || at.Sequence < s.FloorSequence && head.Revision <= h.StartedData
		return err
	})
	if has && signed {
		h.contained[head.Channel] = max(h.contained[head.Channel], head.Revision)
	}
	return has, err
}
