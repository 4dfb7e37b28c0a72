package live

import (
	"maps"
	"slices"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
)

// stagingPoll is how often a fill is checked without commits: its last step may change no record.
const stagingPoll = 250 * time.Millisecond

// staging keeps the routes and policies of another region out of the view while they arrive in
// several steps, and then releases them together. Proxies never see a route without its policies.
type staging struct {
	fillOf func(home [16]byte) (state.Fill, error) // nil: nothing is staged
	homes  map[[16]byte]*stagedHome
}

// stagedHome has the staged changes of one region.
type stagedHome struct {
	events map[record.Key]record.Event // the newest event of each record
	// lastStep is the data revision of the newest step of a fill. completeAt is a revision at which
	// the fill was complete; 0 if none is known.
	lastStep, completeAt uint64
}

func newStaging(fillOf func([16]byte) (state.Fill, error)) *staging {
	return &staging{fillOf: fillOf, homes: map[[16]byte]*stagedHome{}}
}

// idle returns the interval at which release must be called without commits; 0 for never.
func (s *staging) idle() time.Duration {
	if s.fillOf == nil {
		return 0
	}
	return stagingPoll
}

// isTraffic reports whether a kind configures proxies and is replicated.
func isTraffic(k record.Kind) bool {
	row := k.Row()
	return row.Class == record.ClassConfig && row.Scope == record.ScopePlaced && k != record.KindConfig && k != record.KindSchema
}

func (s *staging) stage(e record.Event) *stagedHome {
	h := s.homes[e.Record.Origin.Home]
	if h == nil {
		h = &stagedHome{events: map[record.Key]record.Event{}}
		s.homes[e.Record.Origin.Home] = h
	}
	h.events[e.Record.Key] = e
	return h
}

// loader returns a function that decides for each loaded record whether it is staged. The earlier
// versions are gone, so the routes and gateways of an unfinished snapshot are absent until it ends.
func (s *staging) loader() func(record.Record) (staged bool, err error) {
	fills := map[[16]byte]state.Fill{}
	return func(r record.Record) (bool, error) {
		home := r.Origin.Home
		if s.fillOf == nil || home == [16]byte{} || r.Key.Kind.Row().Effect != record.Exposes {
			return false, nil
		}
		fill, known := fills[home]
		if !known {
			var err error
			if fill, err = s.fillOf(home); err != nil {
				return false, err
			}
			fills[home] = fill
		}
		if !fill.FromSnapshot(r.Origin) {
			return false, nil
		}
		r.Value = slices.Clone(r.Value)
		s.stage(record.Event{Type: record.EventPut, Record: r})
		return true, nil
	}
}

// filter returns the commits without the events that it stages. It does not change its argument.
func (s *staging) filter(commits []record.Commit) []record.Commit {
	if s.fillOf == nil {
		return commits
	}
	out := commits
	for i := range commits {
		c := &commits[i]
		if !slices.ContainsFunc(c.Events, func(e record.Event) bool { return isTraffic(e.Record.Key.Kind) }) {
			continue
		}
		if &out[0] == &commits[0] {
			out = slices.Clone(commits)
		}
		out[i].Events = slices.DeleteFunc(slices.Clone(c.Events), func(e record.Event) bool { return s.takes(c, e) })
	}
	return out
}

// takes stages an event if it is a step of a fill, or follows one.
func (s *staging) takes(c *record.Commit, e record.Event) bool {
	if !isTraffic(e.Record.Key.Kind) {
		return false
	}
	for _, h := range s.homes {
		delete(h.events, e.Record.Key) // the record may have moved to another home
	}
	home := e.Record.Origin.Home
	isStep := c.Writer.Actor == "" // nobody wrote the records of a snapshot or a remap just now
	if home == [16]byte{} || !isStep && s.homes[home] == nil {
		return false
	}
	if h := s.stage(e); isStep {
		h.lastStep, h.completeAt = c.Position.Revision, 0
	}
	return true
}

// release returns the events of the fills that are complete at a revision of the data shard.
func (s *staging) release(revision uint64) ([]record.Event, error) {
	var events []record.Event
	for home, h := range s.homes {
		if h.completeAt == 0 {
			fill, err := s.fillOf(home)
			if err != nil {
				return nil, err
			}
			if fill.InProgress || fill.Revision < h.lastStep {
				continue
			}
			h.completeAt = fill.Revision
		}
		if revision >= h.completeAt {
			events = slices.AppendSeq(events, maps.Values(h.events))
			delete(s.homes, home)
		}
	}
	return events, nil
}
