package imports

import (
	"context"
	"time"

	"supercluster/federation/feed"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

// A home that follows an adoption takes the records out of its channels. Its placements and the
// adopter's records travel in other channels, so they can arrive later. Applying the removal first
// would leave this region without routes and configuration until it follows the adoption too.
// A peer that is not a home here needs the same order. Otherwise this region could follow an outdated
// claim of that peer, whose records are already gone.
// Homes that have exchanged placements would block each other. Their removals are applied without
// waiting for the adoption, but the copies stay visible until the region has followed it.

const (
	// confirmProbes bounds the wait for a home's placements, which a relay of a lost home never confirms.
	confirmProbes = 5
	handoverPoll  = 50 * time.Millisecond
)

// errRegained makes a puller ask for a snapshot, because the log removes records and adds them again.
var errRegained = fault.New(fault.Conflict, "the home has adopted its records back")

// awaitHandover delays an operation that may remove placed records, until it is known whether their
// home has given them to an adopter, and until this region has followed if so.
func (p *puller) awaitHandover(ctx context.Context, op *record.Op, received time.Time) error {
	if !mayUnexport(op) {
		if op.Replace != nil {
			op.Replace.Defer = p.defersChunks
		}
		return nil
	}
	p.defersChunks = false
	if peers, _ := p.all.peers.List(); len(peers) < 2 || p.all.cfg.Handover == nil {
		return nil
	}
	controls, placed, err := p.placementChannels()
	if err != nil || placed == nil {
		return err
	}
	if !p.confirmedSince(controls, received) {
		for _, name := range controls {
			p.all.routes.urge(name)
		}
	}
	for {
		confirmed := p.confirmedSince(controls, received) // before the placements are read
		switch h, err := p.all.cfg.Handover(p.name.Region); {
		case err != nil:
			return err
		case !confirmed:
		case !h.Home || placed.Records == 0:
			return nil
		case h.Pending && h.Awaited:
			p.deferRemovals(op)
			return nil
		case h.Pending:
		case h.Regained && op.Import != nil:
			return errRegained
		default:
			return nil
		}
		p.waits()
		p.all.routes.moves(p.name)
		if !lifecycle.Sleep(ctx, handoverPoll) {
			return ctx.Err()
		}
	}
}

func (p *puller) deferRemovals(op *record.Op) {
	p.exact = false
	if op.Import != nil {
		op.Import.Defer = true
	} else {
		op.Replace.Defer, p.defersChunks = true, true
	}
}

// showsPosition reports whether the channel has no deferred copies, which are older than its position.
func (p *puller) showsPosition() bool {
	if !p.exact {
		_ = p.all.here.Read(func(r state.Reader) error { // after an error, the next batch reads again
			alias, _, _, err := state.FindRegion(r, p.name.Region)
			if err != nil {
				return err
			}
			s, _, err := state.FeedStateOf(r, alias, p.name.Channel)
			p.exact = err == nil && !s.Deferred
			return err
		})
	}
	return p.exact
}

func (p *puller) confirmedSince(channels []feed.ChannelID, at time.Time) bool {
	waited := time.Since(at)
	for _, name := range channels {
		if p.all.ages.Of(name) > waited {
			return waited > confirmProbes*p.all.here.Tuning.ProbeEvery
		}
	}
	return true
}

// placementChannels returns the channels in which the puller's region sends its placements, and
// the state of the puller's own channel if that can carry placed records.
func (p *puller) placementChannels() (controls []feed.ChannelID, placed *record.FeedState, err error) {
	home := p.all.peers.Find(p.name.Region)
	if home == nil {
		return nil, nil, nil
	}
	err = p.all.here.Read(func(r state.Reader) error {
		return state.EachFeedState(r, home.Alias, func(channel uint32, s *record.FeedState) error {
			doc, err := record.DecodeChannelDocument(s.Document)
			switch class := doc.Channel.Class; {
			case err != nil: // not imported yet
			case class == record.ClassControl && s.Records > 0: // a withdrawn channel is empty
				controls = append(controls, feed.ChannelID{Region: p.name.Region, Channel: channel})
			case channel == p.name.Channel && (class == record.ClassConfig || class == record.ClassServices):
				placed = new(*s)
			}
			return nil
		})
	})
	return controls, placed, err
}

// mayUnexport reports whether an operation starts a snapshot, or removes a record that was not deleted.
func mayUnexport(op *record.Op) bool {
	if op.Import == nil {
		return op.Replace != nil && len(op.Replace.From) == 0
	}
	for _, encoded := range op.Import.Records {
		if record.Unexports(encoded) {
			return true
		}
	}
	return false
}
