package live

import (
	"context"
	"encoding/hex"
	"log/slog"
	"slices"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

const (
	// stagingPoll is how often a fill is checked without commits: its last step may change no record.
	stagingPoll = 250 * time.Millisecond
	// stagingLimit is how long changes that only restrict traffic wait for a fill, whose home may be lost.
	stagingLimit = 10 * time.Second
)

// Imports reports the progress of imports from other regions; package region implements it.
type Imports interface {
	// FillOf reports whether the config records of another region are partly imported.
	FillOf(home [16]byte) (state.Fill, error)
	// UnfinishedRoutes returns the keys of the routes and gateways that snapshots in progress have changed.
	UnfinishedRoutes() ([]record.Key, error)
}

// staging keeps the routes and policies of another region out of the view while they arrive in
// several steps, and then releases them together, so that no route is served without its policies.
type staging struct {
	imports Imports // nil: nothing is staged
	log     *slog.Logger
	homes   map[[16]byte]*stagedHome
}

// stagedHome has the staged changes of one region.
type stagedHome struct {
	events map[record.Key]record.Event // the newest event of each record
	// lastStep is the data revision of the newest step of a fill. completeAt is a revision at which
	// the fill was complete; 0 if none is known.
	lastStep, completeAt uint64
	since                time.Time
	overdue              bool
}

func newStaging(imports Imports, log *slog.Logger) *staging {
	return &staging{imports: imports, log: log, homes: map[[16]byte]*stagedHome{}}
}

// idle returns the interval at which release must be called without commits; 0 for never.
func (s *staging) idle() time.Duration {
	if s.imports == nil {
		return 0
	}
	return stagingPoll
}

// isTraffic reports whether a kind configures proxies and is replicated.
func isTraffic(k record.Kind) bool {
	row := k.Row()
	return row.Class == record.ClassConfig && row.Scope == record.ScopePlaced && k != record.KindConfig && k != record.KindSchema && k != record.KindFlag
}

func (s *staging) stage(e record.Event) *stagedHome {
	h := s.homes[e.Record.Origin.Home]
	if h == nil {
		h = &stagedHome{events: map[record.Key]record.Event{}, since: time.Now()}
		s.homes[e.Record.Origin.Home] = h
	}
	h.events[e.Record.Key] = e
	return h
}

// load passes the records of the source to add, and stages the routes and gateways of unfinished
// snapshots. Their earlier versions are gone, so they are absent until the snapshot is complete.
func (s *staging) load(ctx context.Context, source Source, add func(record.Record)) (record.Positions, error) {
	unfinished := map[record.Key]bool{}
	// A snapshot may start or end during the load, so the store is asked before and after it.
	if err := s.noteUnfinished(unfinished); err != nil {
		return record.Positions{}, err
	}
	var routes []record.Record
	at, err := source.Load(ctx, func(r record.Record) error {
		if r.Origin.Home == [16]byte{} || r.Key.Kind.Row().Effect != record.Exposes {
			add(r)
			return nil
		}
		r.Value = slices.Clone(r.Value)
		routes = append(routes, r)
		return nil
	}, registry.Kinds()...)
	if err == nil {
		err = s.noteUnfinished(unfinished)
	}
	for _, r := range routes {
		if unfinished[r.Key] {
			s.stage(record.Event{Type: record.EventPut, Record: r})
		} else {
			add(r)
		}
	}
	return at, err
}

func (s *staging) noteUnfinished(set map[record.Key]bool) error {
	if s.imports == nil {
		return nil
	}
	keys, err := s.imports.UnfinishedRoutes()
	for _, k := range keys {
		set[k] = true
	}
	return err
}

// filter returns the commits without the events that it stages. It does not change its argument.
func (s *staging) filter(commits []record.Commit) []record.Commit {
	if s.imports == nil {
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
	key, home := e.Record.Key, e.Record.Origin.Home
	if !isTraffic(key.Kind) {
		return false
	}
	isStep := c.Writer.Actor == "" // nobody wrote the records of a snapshot or a remap just now
	staged := home != [16]byte{} && (isStep || s.homes[home] != nil)
	for _, h := range s.homes {
		// The record may have moved to another home. The former home's deletion of a route must still
		// accompany the deletions of its policies, as long as the new version is staged.
		if !staged || h.events[key].Type == record.EventPut {
			delete(h.events, key)
		}
	}
	if !staged {
		return false
	}
	if h := s.stage(e); isStep {
		h.lastStep, h.completeAt = c.Position.Revision, 0
	}
	return true
}

// release returns the events that are due at a revision of the data shard.
func (s *staging) release(revision uint64) (events []record.Event, err error) {
	for home, h := range s.homes {
		if h.completeAt == 0 {
			fill, err := s.imports.FillOf(home)
			if err != nil {
				return nil, err
			}
			if !fill.InProgress && fill.Revision >= h.lastStep {
				h.completeAt = fill.Revision
			}
		}
		complete := h.completeAt != 0 && revision >= h.completeAt
		if !complete && !s.isOverdue(home, h) {
			continue
		}
		for key, e := range h.events {
			if complete || !key.Kind.Row().Effect.Admits(e.Type == record.EventPut) {
				events = append(events, e)
				s.forget(h, e)
			}
		}
		if complete {
			delete(s.homes, home)
		}
	}
	return events, nil
}

// forget removes a released event. A put also replaces the deletions that former homes have staged.
func (s *staging) forget(h *stagedHome, e record.Event) {
	for _, other := range s.homes {
		if other == h || e.Type == record.EventPut {
			delete(other.events, e.Record.Key)
		}
	}
}

func (s *staging) isOverdue(home [16]byte, h *stagedHome) bool {
	if !h.overdue && time.Since(h.since) >= stagingLimit {
		h.overdue = true
		s.log.Warn("an import from another region is incomplete; its new and changed routes are not served until it completes",
			"home", hex.EncodeToString(home[:]))
	}
	return h.overdue
}
