package subscribe

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/region/record"
)

// The messages of a change are shared if they have at most this many entries and bytes, and for at
// most this many different selections.
const (
	maxSharedEntries    = 128
	maxSharedBytes      = 2 << 20
	maxSharedSelections = 8
)

// change is a commit that at least one subscription selects.
type change struct {
	*record.Commit
	bytes int

	mu sync.Mutex
	// shared has the messages for each selection, by its signature.
	shared map[string][]*rpc.Shared
}

func newChange(commit *record.Commit) *change {
	c := &change{Commit: commit}
	for i := range commit.Events {
		c.bytes += entryOverhead + len(commit.Events[i].Record.Value)
	}
	return c
}

// slot is a place in a target for a record. alias is its name there, if that is not the stored one.
type slot struct {
	target *target
	alias  string
}

// hit is an event of a commit that goes into a slot.
type hit struct {
	slot
	event int
}

// selectEvents sets s.hits to what a commit changes for the subscription, ordered by target.
func (s *subscription) selectEvents(commit *record.Commit) {
	s.hits = s.hits[:0]
	for i := range commit.Events {
		s.matches = s.slots.appendMatches(s.matches[:0], commit.Events[i].Record.Key)
		for _, m := range s.matches {
			if m.target.from < commit.Position.Revision {
				s.hits = append(s.hits, hit{m, i})
			}
		}
	}
	slices.SortStableFunc(s.hits, func(a, b hit) int { return cmp.Compare(a.target.index, b.target.index) })
}

// sendChange sends a change from the feed, in the messages of other subscriptions if they are equal.
func (s *subscription) sendChange(c *change) error {
	if s.selectEvents(c.Commit); len(s.hits) == 0 {
		return nil
	}
	messages := s.sharedMessages(c)
	if messages == nil {
		return s.writeHits(c.Commit, s.out.send)
	}
	for _, m := range messages {
		if err := s.out.sendAny(m); err != nil {
			return err
		}
	}
	return nil
}

// sharedMessages returns the messages for s.hits, or nil if they are not shared.
func (s *subscription) sharedMessages(c *change) (messages []*rpc.Shared) {
	if len(s.hits) > maxSharedEntries {
		return nil
	}
	size := 0
	s.signature = append(s.signature[:0], s.epoch...)
	for _, h := range s.hits {
		size += len(c.Events[h.event].Record.Value)
		event := uint32(h.event) << 1
		if h.target.GetRaw() {
			event |= 1
		}
		s.signature = binary.BigEndian.AppendUint32(append(s.signature, 0), h.target.index)
		s.signature = append(binary.BigEndian.AppendUint32(s.signature, event), h.alias...)
	}
	if size > maxSharedBytes {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if messages = c.shared[string(s.signature)]; messages != nil || len(c.shared) == maxSharedSelections {
		return messages
	}
	_ = s.writeHits(c.Commit, func(m *pb.SubscribeResponse) error { // fails only if this function does
		messages = append(messages, &rpc.Shared{Message: m})
		return nil
	})
	if c.shared == nil {
		c.shared = map[string][]*rpc.Shared{}
	}
	c.shared[string(s.signature)] = messages
	return messages
}

// writeHits passes the messages for s.hits to emit.
func (s *subscription) writeHits(commit *record.Commit, emit func(*pb.SubscribeResponse) error) error {
	b := s.newBatch(emit)
	for i, h := range s.hits {
		if i == 0 || h.target != s.hits[i-1].target {
			b.begin(&pb.TargetUpdate{Target: h.target.index, Revision: commit.Position.Revision})
		}
		e := &commit.Events[h.event]
		if e.Type == record.EventDelete {
			b.add(&pb.TargetEntry{Name: cmp.Or(h.alias, e.Record.Key.Name), Revision: commit.Position.Revision, Deleted: true})
		} else {
			b.add(s.entryFor(h.slot, &e.Record))
		}
	}
	return b.finish(commit.Position.Revision)
}
