package channels

import (
	"context"
	"time"

	"supercluster/federation/imports"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/progress"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Set is all channels in the store: those of this region and the imported ones.
type Set struct {
	here  *local.Region
	peers *peering.Registry
	ages  *progress.Ages
	links *imports.Uplinks
}

// New returns the Set of this region.
func New(here *local.Region, peers *peering.Registry, ages *progress.Ages, links *imports.Uplinks) *Set {
	return &Set{here: here, peers: peers, ages: ages, links: links}
}

// heldChannel is a channel with its state in the store.
type heldChannel struct {
	region  [16]byte
	channel uint32
	state   record.FeedState
}

// channelStates lists all channels.
func channelStates(r state.Reader) (all []heldChannel, err error) {
	regions, err := state.Regions(r)
	if err != nil {
		return nil, err
	}
	for i := range regions {
		err := state.EachFeedState(r, uint32(i+1), func(channel uint32, s *record.FeedState) error {
			all = append(all, heldChannel{regions[i].ID, channel, *s})
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// MakeFirst creates the first channels of a region: one of each class but summaries, with all records, for all peers.
func (cs *Set) MakeFirst(ctx context.Context) error {
	have := map[record.Class]bool{}
	if err := cs.here.Read(func(r state.Reader) error {
		docs, err := state.Channels(r)
		for i := range docs {
			have[docs[i].Class] = true
		}
		return err
	}); err != nil {
		return err
	}
	for c := record.ClassControl; c < record.ClassSummaries; c++ { // operators create channels of summaries
		if have[c] || c.Places() && cs.here.Identity.Group != nil { // see FollowTenants
			continue
		}
		doc := record.Channel{Name: record.FirstChannel, Class: c, Projection: record.ProjectionFull}
		if _, err := cs.here.Propose(ctx, record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: doc}}); err != nil && !fault.Is(err, fault.Exists) {
			return err
		}
	}
	return nil
}

// Backfill goes through the records of each channel whose selector, tenant link or placement changed, and adds or removes what the change affects. It returns
// when all backfills are complete.
func (cs *Set) Backfill(ctx context.Context) error {
	for more := true; more && ctx.Err() == nil; {
		var all []heldChannel
		if err := cs.here.Read(func(r state.Reader) (err error) {
			all, err = channelStates(r)
			return err
		}); err != nil {
			return err
		}
		more = false
		for i := range all {
			s := &all[i]
			if !s.state.Backfilling {
				continue
			}
			more = true
			op := record.Op{Type: record.OpBackfill, Backfill: &record.Backfill{
				RegionID: s.region, Channel: s.channel, Step: s.state.Step, From: s.state.Next, Limit: record.MaxBackfill,
			}}
			if _, err := cs.here.Propose(ctx, op); err != nil && !local.TooLate(err) {
				return err
			}
		}
	}
	return nil
}

const (
	keepFeed   = 24 * time.Hour // how long the log of a channel keeps records
	trimAtOnce = 4096           // records that one operation removes
)

// Trim removes the oldest records of logs that are too long, too large or too old. A receiver that still needs them gets a snapshot instead.
func (cs *Set) Trim(ctx context.Context) error {
	var ops []record.Op
	if err := cs.here.Read(func(r state.Reader) error {
		all, err := channelStates(r)
		if err != nil {
			return err
		}
		for i := range all {
			through, err := cs.trimThrough(r, &all[i])
			if err != nil {
				return err
			}
			if through > 0 {
				ops = append(ops, record.Op{Type: record.OpTrimFeed, TrimFeed: &record.TrimFeed{
					RegionID: all[i].region, Channel: all[i].channel, Through: through,
				}})
			}
		}
		return nil
	}); err != nil {
		return err
	}
	for _, op := range ops {
		if _, err := cs.here.Propose(ctx, op); err != nil {
			return err
		}
	}
	return nil
}

// trimThrough returns the sequence up to which a log is to be removed, or 0.
func (cs *Set) trimThrough(r state.Reader, s *heldChannel) (uint64, error) {
	length := s.state.Position.Sequence - min(s.state.FloorSequence, s.state.Position.Sequence)
	if length == 0 {
		return 0, nil
	}
	through := s.state.FloorSequence + min(trimAtOnce, length)
	if length > cs.here.Tuning.KeepRecords || s.state.LogBytes > cs.here.Tuning.KeepBytes {
		return through, nil
	}
	if length < trimAtOnce {
		return 0, nil
	}
	alias, _, _, err := state.FindRegion(r, s.region)
	if err != nil {
		return 0, err
	}
	rows, err := state.FeedLog(r, alias, s.channel, &s.state, through-1, 1)
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	rec, err := record.DecodeFeedRecord(rows[0].Record)
	if err != nil || cs.here.Now().Sub(time.Unix(0, rec.Writer.Time)) < keepFeed {
		return 0, nil
	}
	return through, nil
}
