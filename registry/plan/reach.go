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
	StateSuspect              // not heard of for a while: still where its cost puts it, but marked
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
}

// Reach is how this region can reach the others. It is immutable; a new one is made when something of it changes.
type Reach struct {
	// Island: this region reaches nobody. What it holds of others is frozen, and nobody is demoted.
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
