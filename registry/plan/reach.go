package plan

import (
	"slices"
	"time"

	"supercluster/registry"
)

// State is what is known of a region from here. It orders regions; by itself it never takes an endpoint away.
type State uint8

// The states of a region, the best first.
const (
	StateUp      State = iota // nothing speaks against it
	StateSuspect              // silent for a while, which does not change its position, or frozen
	StateAway                 // given up for now: behind all regions that are not
)

// String is the state for people.
func (s State) String() string { return [...]string{"up", "suspect", "away"}[min(s, StateAway)] }

// RegionReach is what is known of one other region.
type RegionReach struct {
	ID     [16]byte
	Region string // its name here
	State  State
	// Cost orders regions: the round trip as measured, or as set by an operator. Negative: not known, behind those that are.
	Cost time.Duration
	// Why says what decided, for people.
	Why string
	// Staleness is 0 while the health of the region's instances is current. Otherwise, the region is frozen and its State
	// is not StateUp. A region that froze earlier than another has a higher value, and ranks behind it.
	Staleness int `json:",omitempty"`
	// Lost is set for a frozen region if more than its link has failed: it cannot commit, it was taken over, or another
	// region cannot reach it either. It does not affect plans; see Abandoned.
	Lost bool `json:",omitempty"`
}

// Frozen reports whether changes in the health of the region's instances have stopped arriving.
func (r RegionReach) Frozen() bool { return r.Staleness > 0 }

// Label returns "up", "suspect", "frozen" or "away".
func (r RegionReach) Label() string {
	if r.Frozen() && r.State != StateAway {
		return "frozen"
	}
	return r.State.String()
}

// Reach is how this region can reach the others. It is immutable; a new one is made when something of it changes.
type Reach struct {
	// Island is set if this region reaches no other. None of them then counts as away.
	Island  bool
	Regions []RegionReach // in order of ID; those that are not in it are up, and their cost is not known
	// Loads has the services whose shares currently depend on their load.
	Loads Loads
}

// Loads has the shares that were planned from load reports. A service keeps its pointer until they change.
type Loads map[registry.ServiceKey]*Load

// Load is the plan for the callers of a service in this region.
type Load struct {
	// Rate is their requests per second when the shares were planned.
	Rate float64
	// Shares is by the alias of a region. So is Utilization, the fraction of its capacity that all callers use.
	Shares, Utilization map[uint32]float64
}

// LoadOf returns nil if the shares of a service depend on health alone. r may be nil.
func (r *Reach) LoadOf(k registry.ServiceKey) *Load {
	if r == nil {
		return nil
	}
	return r.Loads[k]
}

// SameFor reports whether two values, which may be nil, give a service the same plan.
func (r *Reach) SameFor(o *Reach, k registry.ServiceKey) bool {
	return r == o || r.SameRegions(o) && r.LoadOf(k) == o.LoadOf(k)
}

// SameRegions reports whether two values, which may be nil, differ at most in their loads.
func (r *Reach) SameRegions(o *Reach) bool {
	return r == o || r != nil && o != nil && r.Island == o.Island && slices.Equal(r.Regions, o.Regions)
}
