package client

import (
	"slices"
	"time"

	"supercluster/internal/base/fault"
)

// Status describes the value of a handle and its connection.
type Status struct {
	// Revision is the revision of the value.
	Revision uint64
	// Age is the time since the value was last known to be current. In normal operation, it is below
	// the heartbeat interval of 5 s. It also grows while the value's home region is unreachable.
	Age time.Duration
	// Connected reports whether a server keeps the value current.
	Connected bool
	// Exists reports whether the entry exists. For a prefix, layers or flags, it reports whether at
	// least one does.
	Exists bool
	// FromCache reports whether the value was read from the cache file.
	FromCache bool
	// Err is the reason why the value may be out of date, or nil. A connection error takes
	// precedence over an error of the value.
	Err error
}

// A view derives the value of a handle from the entries of its target. Its methods are called with
// target.mu held, except for stop.
type view interface {
	// update publishes the value after the named entries may have changed. Only the first call can
	// fail.
	update(c *contents, changed []string) error
	// rejects reports whether the current state of an entry could not be decoded.
	rejects(name string) bool
	// stop ends the callbacks.
	stop()
}

// valueStatus is the part of a Status that a view determines.
type valueStatus struct {
	revision          uint64
	exists, fromCache bool
	err               error
	// outdated, if set, is when the view failed to follow a change of its target.
	outdated time.Time
}

// subscription is the part that all types of handles have in common.
type subscription struct {
	// staged is set for a StagedHandle, which writes to the cache itself.
	staged bool

	hub      *hub
	target   *target
	view     view
	watchers callbacks[Status]

	// The following fields are guarded by hub.mu.
	value    valueStatus
	notified Status
	closed   bool
	// confirmed is the position of the target when the handle was closed.
	confirmed time.Time
}

var errHandleClosed error = fault.New(fault.Closed, "the handle is closed")

// Status returns the current status. Unlike reading the value, it takes a lock.
func (s *subscription) Status() Status {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	status := s.status()
	status.Age = s.age()
	return status
}

// OnStatus calls f whenever a field of the status other than Age changes, for example when the entry
// is deleted or the connection is lost or regained. Calls are delivered like those of OnChange, until
// stop is called or the handle is closed.
func (s *subscription) OnStatus(f func(Status)) (stop func()) {
	return s.watchers.add(f, s.hub.report)
}

// status returns the status without its age. It requires hub.mu.
func (s *subscription) status() Status {
	v := &s.value
	status := Status{Revision: v.revision, Connected: s.target.connected, Exists: v.exists, FromCache: v.fromCache, Err: v.err}
	if s.closed {
		status.Connected, status.Err = false, errHandleClosed
	} else if s.target.err != nil {
		status.Err = s.target.err
	}
	return status
}

func (s *subscription) age() time.Duration {
	confirmed := s.confirmed
	if !s.closed {
		confirmed = s.target.position().confirmed
	}
	if at := s.value.outdated; !at.IsZero() && at.Before(confirmed) {
		confirmed = at
	}
	if confirmed.IsZero() {
		return 0
	}
	return max(0, time.Since(confirmed))
}

// notify calls the status callbacks if the status has changed. It requires hub.mu.
func (s *subscription) notify() {
	now, was := s.status(), &s.notified
	if now.Revision == was.Revision && now.Connected == was.Connected && now.Exists == was.Exists &&
		now.FromCache == was.FromCache && sameError(now.Err, was.Err) {
		return
	}
	s.notified = now
	now.Age = s.age()
	s.watchers.push(now)
}

func (s *subscription) setValueStatus(v valueStatus) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.value = v
	s.notify()
}

// close requires hub.mu.
func (s *subscription) close() {
	if !s.closed {
		s.closed, s.confirmed = true, s.target.position().confirmed
		s.watchers.close()
		s.view.stop()
	}
}

// Overrides returns the sorted names of the handle's entries for which the region serves a temporary
// override. It waits for an update that is in progress, so a validator must not call it.
func (s *subscription) Overrides() (names []string) {
	s.target.mu.Lock()
	defer s.target.mu.Unlock()
	for name, e := range s.target.contents.entries {
		if e.GetOverride() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
