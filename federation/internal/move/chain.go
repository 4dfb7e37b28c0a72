package move

import "slices"

// Region is the ID of a region. It is not zero.
type Region [16]byte

// Attempt identifies a move or a takeover by the region that started it. Numbers begin at 1.
type Attempt struct {
	Region Region
	Number uint64
}

// Kind says how a region became the home.
type Kind uint8

// The kinds of steps.
const (
	Planned  Kind = iota // the former home released the placement, or there was none
	Majority             // a takeover for which most regions voted
	Forced               // a takeover without votes
)

// Step is one change of the home.
type Step struct {
	ID   Attempt
	Kind Kind
	Home Region
	// Revision is the revision of the former home up to which the new one adopted its changes.
	Revision uint64
	// Overrules lists the steps of other chains that the region knew when it forced a takeover.
	Overrules []Attempt
}

// Chain lists the homes of a placement, oldest first. All chains of a placement have the same first step.
type Chain []Step

// Head returns the step of the current home.
func (c Chain) Head() Step { return c[len(c)-1] }

func (c Chain) hasTakeover() bool {
	return slices.ContainsFunc(c, func(s Step) bool { return s.Kind != Planned })
}

// fork returns the steps of two chains that follow those that they share.
func (c Chain) fork(other Chain) (own, theirs Chain) {
	n := 0
	for n < min(len(c), len(other)) && c[n].ID == other[n].ID {
		n++
	}
	return c[n:], other[n:]
}

// Covers reports whether a region that has the other chain must change to this one, or has it already.
func (c Chain) Covers(other Chain) bool {
	own, theirs := c.fork(other)
	if len(theirs) == 0 {
		return true
	}
	overruled := func(s Step) bool {
		return slices.ContainsFunc(own, func(by Step) bool { return slices.Contains(by.Overrules, s.ID) })
	}
	if slices.ContainsFunc(theirs, func(s Step) bool { return s.Kind != Planned && !overruled(s) }) {
		return false
	}
	// A home that is cut off can still move the placement within its minority.
	return overruled(theirs[0]) || slices.ContainsFunc(own, func(s Step) bool { return s.Kind == Majority })
}

// Keeps returns the revision up to which a copy that belongs to another chain also belongs to this one.
func (c Chain) Keeps(other Chain, revision uint64) uint64 {
	own, theirs := c.fork(other)
	for _, branch := range []Chain{own, theirs} {
		if len(branch) > 0 {
			revision = min(revision, branch[0].Revision)
		}
	}
	return revision
}

// Complete returns another chain with the beginning of this one, so that the two can be compared. Stored
// chains keep their first step and the last limit others. Chains that no longer share any of those are
// ordered by the numbers of their attempts, which the caller must increase along a chain.
func (c Chain) Complete(other Chain, limit int) Chain {
	for j := len(other) - 1; j > 0; j-- {
		if i := slices.IndexFunc(c, func(s Step) bool { return s.ID == other[j].ID }); i > 0 {
			return slices.Concat(c[:i], other[j:])
		}
	}
	switch {
	case len(other) > limit && other[1].ID.Number > c.Head().ID.Number:
		return slices.Concat(c, other[1:])
	case len(c) > limit && c[1].ID.Number > other.Head().ID.Number:
		return c[:1]
	}
	return other
}
