package outdated

import (
	"context"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// Phase is what a node knows about the age of its region's data.
type Phase uint8

// The phases.
const (
	// Current means that nothing suggests a loss of data.
	Current Phase = iota
	// New means that the region has just started without data. It may have existed before.
	New
	// Unconfirmed means that no peer has responded since the region started or was absent. Its data may be an old copy.
	Unconfirmed
	// Checking means that the region is asking its peers what it has missed. This takes a few seconds.
	Checking
	// Empty means that the region has existed before, and has not yet received its records from a peer.
	Empty
	// Healing means that the region has old data, and is recovering the rest.
	Healing
)

// Recovering reports whether running clients must keep the state that they have.
func (p Phase) Recovering() bool { return p >= Checking }

// Doubtful reports whether the region is recovering, or cannot rule out that it has to.
func (p Phase) Doubtful() bool { return p >= Unconfirmed }

// Incomplete reports whether the region has evidence that it has lost data.
func (p Phase) Incomplete() bool { return p >= Empty }

// The codes of the problems that `region unfence` ends although there is no fence.
const (
	ProblemEmpty       = "region-empty"
	ProblemUnconfirmed = "region-unconfirmed"
)

// Gate decides whether a region may replace the state of running clients. It is safe for concurrent use.
type Gate interface {
	// Phase returns the current phase, and a channel that is closed when it changes. It does not block.
	Phase() (Phase, <-chan struct{})
	// Enroll remembers a client of a New region. It reports whether the region is New and had not seen the client.
	Enroll(ctx context.Context, client string) (unknown bool)
	// Suspect reports a client whose state the region does not have. A New region becomes Empty.
	Suspect(ctx context.Context)
	// Unverified reports whether neither a peer nor an operator has confirmed the data. A write ends the phase Unconfirmed,
	// but not this, and Suspect then returns to that phase.
	Unverified() bool
	// Blank reports whether a New region has no data yet, and started so recently that its former peers may not have found it.
	Blank() bool
	// StartedAt returns the positions at which this node started.
	StartedAt() record.Positions
}

// GateOf returns the gate of a region. A region without one is always Current.
func GateOf(region any) Gate {
	if r, ok := region.(interface{ Gate() Gate }); ok {
		return r.Gate()
	}
	return open{}
}

type open struct{}

func (open) Phase() (Phase, <-chan struct{})     { return Current, nil }
func (open) Enroll(context.Context, string) bool { return false }
func (open) Suspect(context.Context)             {}
func (open) Unverified() bool                    { return false }
func (open) Blank() bool                         { return false }
func (open) StartedAt() record.Positions         { return record.Positions{} }

// Await waits while the phase meets a condition, or until ctx ends. It returns the last phase.
func Await(ctx context.Context, g Gate, while func(Phase) bool) Phase {
	for {
		phase, changed := g.Phase()
		if !while(phase) || !lifecycle.Await(ctx, changed) {
			return phase
		}
	}
}

// Checked waits for the end of Checking, and returns the phase.
func Checked(ctx context.Context, g Gate) Phase {
	return Await(ctx, g, func(p Phase) bool { return p == Checking })
}

// Refusal returns the error for a client that must keep its state.
func Refusal() error {
	return fault.New(fault.Unavailable, "this region is recovering, and may have older data than the client").
		WithHint("`supercluster federation status` shows what it is waiting for; `supercluster region unfence` accepts its data")
}
