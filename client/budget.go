package client

import (
	"strings"

	"supercluster/internal/base/fault"
)

// The limits of a server for one request.
const (
	maxTargets      = 10_000
	maxRequestNames = 50_000
	maxRequestSize  = 3 << 20
	maxSameName     = 256
	maxSameService  = 32
	maxOverlap      = 16
	// positionSize is an upper bound of what a position adds to the size of a target.
	positionSize = 180
)

type recordName struct{ kind, name string }

// recordName returns what a name counts as. Both kinds of targets for a service share one limit.
func (s *selector) recordName(name string) recordName {
	if s.Kind == "instances" {
		return recordName{"service", name}
	}
	return recordName{s.Kind, name}
}

// budget keeps the targets of a stream within the limits of one request. Beyond them, a server
// would reject the whole stream, or a target that it has served so far.
type budget struct {
	targets, names, size int
	// byName and byPrefix count targets.
	byName, byPrefix map[recordName]int
}

func newBudget() budget {
	return budget{byName: map[recordName]int{}, byPrefix: map[recordName]int{}}
}

// add counts a target, unless that would exceed a limit.
func (b *budget) add(t *target) error {
	b.count(t, 1)
	if err := b.exceeded(&t.selector); err != nil {
		b.remove(t)
		return err.WithHint("watch a prefix that covers several targets, close unused handles, or use a second client")
	}
	return nil
}

func (b *budget) remove(t *target) { b.count(t, -1) }

func (b *budget) count(t *target, n int) {
	s := &t.selector
	b.targets += n
	b.names += n * len(s.Names)
	b.size += n * (len(t.key) + positionSize)
	counts, names := b.byName, s.Names
	if len(names) == 0 {
		counts, names = b.byPrefix, []string{s.Prefix}
	}
	for _, name := range names {
		key := s.recordName(name)
		if counts[key] += n; counts[key] == 0 {
			delete(counts, key)
		}
	}
}

// exceeded returns the limit that the selector, which was counted last, has exceeded.
func (b *budget) exceeded(s *selector) *fault.Error {
	switch {
	case b.targets > maxTargets:
		return fault.New(fault.Exhausted, "a client can watch at most %d targets", maxTargets)
	case b.names > maxRequestNames:
		return fault.New(fault.Exhausted, "a client can watch at most %d names", maxRequestNames)
	case b.size > maxRequestSize:
		return fault.New(fault.Exhausted, "the targets of a client must fit in a request of %s", fault.Size(maxRequestSize))
	}
	limit := maxSameName
	if s.recordName("").kind == "service" {
		limit = maxSameService
	}
	for _, name := range s.Names {
		if b.byName[s.recordName(name)] > limit {
			return fault.New(fault.Exhausted, "a client can watch %q in at most %d targets", name, limit)
		}
	}
	if len(s.Names) > 0 {
		return nil
	}
	for p := range b.byPrefix {
		if p.kind == s.Kind && strings.HasPrefix(p.name, s.Prefix) && b.covering(p) > maxOverlap {
			return fault.New(fault.Exhausted, "a client can watch at most %d prefixes that cover %q", maxOverlap, p.name)
		}
	}
	return nil
}

// covering returns the number of prefix targets that select a name.
func (b *budget) covering(r recordName) (targets int) {
	for end := range len(r.name) + 1 {
		targets += b.byPrefix[recordName{r.kind, r.name[:end]}]
	}
	return targets
}
