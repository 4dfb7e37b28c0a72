package discovery

import (
	"maps"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
)

// maxProblems bounds the problems that are kept of one provider.
const maxProblems = 10_000

// inbox is the Sink of one provider. It merges what the provider reports until the worker takes it.
type inbox struct {
	wake chan<- struct{}

	mu      sync.Mutex
	pending news
	// problems has the reasons by group. unconfirmed has the groups whose problem is from an earlier
	// call of Follow, which the next complete state clears.
	problems    map[string]string
	unconfirmed set[string]
	link        link
}

// news is what a provider has reported since the worker last looked.
type news struct {
	// groups has the groups that changed, or all of them if replace is set.
	groups  map[string][]Endpoint
	replace bool
	// since is the time of the oldest of these changes.
	since time.Time
	// keep and problems are nil if they did not change.
	keep     set[string]
	problems map[string]string
}

// link is the state of the connection to a source.
type link struct {
	began, contact time.Time
	// complete is set once the provider has reported a complete state.
	complete bool
	// failure is empty unless the provider has failed and not recovered.
	failure string
}

// current reports whether the provider is known to report the whole state of its source.
func (l link) current() bool { return l.complete && l.failure == "" }

func newInbox(wake chan<- struct{}) *inbox {
	return &inbox{wake: wake, problems: map[string]string{}, link: link{began: time.Now()}}
}

// Replace implements Sink.
func (b *inbox) Replace(groups map[string][]Endpoint) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pending.groups, b.pending.replace, b.link.complete = groups, true, true
	for group := range b.unconfirmed.take() {
		delete(b.problems, group)
		b.pending.problems = b.problems
	}
	b.changed()
}

// Update implements Sink.
func (b *inbox) Update(group string, endpoints []Endpoint) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending.groups == nil {
		b.pending.groups = map[string][]Endpoint{}
	}
	b.pending.groups[group] = endpoints
	b.changed()
}

func (b *inbox) changed() {
	if b.responded(); b.pending.since.IsZero() {
		b.pending.since = b.link.contact
	}
	lifecycle.Wake(b.wake)
}

// Contact implements Sink.
func (b *inbox) Contact() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.responded()
}

func (b *inbox) responded() {
	if b.link.contact = time.Now(); b.link.complete && b.link.failure != "" {
		b.link.failure = ""
		lifecycle.Wake(b.wake)
	}
}

// Problem implements Sink.
func (b *inbox) Problem(group, reason string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unconfirmed.remove(group)
	old, known := b.problems[group]
	switch reason = clip(reason); {
	case old == reason || !known && len(b.problems) >= maxProblems:
		return
	case reason == "":
		delete(b.problems, group)
	default:
		b.problems[group] = reason
	}
	b.pending.problems = b.problems
	lifecycle.Wake(b.wake)
}

// Keep implements Keeper.
func (b *inbox) Keep(objects []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pending.keep = set[string]{}
	for _, object := range objects {
		b.pending.keep.add(clip(object))
	}
	lifecycle.Wake(b.wake)
}

// fail records that the provider has lost its source, and reports whether the reason is new.
func (b *inbox) fail(reason string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for group := range b.problems {
		b.unconfirmed.add(group)
	}
	fresh := b.link.failure != reason
	b.link.failure = reason
	lifecycle.Wake(b.wake)
	return fresh
}

func (b *inbox) take() (news, link) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := b.pending
	n.problems, b.pending = maps.Clone(n.problems), news{}
	return n, b.link
}

// peek returns the state of the connection, and the time of the oldest change that was not taken.
func (b *inbox) peek() (link, time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.link, b.pending.since
}
