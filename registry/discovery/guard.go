package discovery

import (
	"slices"
	"time"

	"supercluster/registry/discoveryspec"
)

const (
	// guardWindow is the period over which losses add up.
	guardWindow = time.Minute
	// lastFewWindow is how long a hold waits for the last few instances of a source that is refilling.
	lastFewWindow = 2 * time.Second
)

// guard decides whether removals are held back. It counts net losses: an instance that is added to a
// service makes up for one that the service has lost, so a rolling update is no loss.
type guard struct {
	discoveryspec.Guard
	// losses has the times of the recent losses of each service, oldest first, and lost their number.
	losses map[string][]time.Time
	lost   int
	// inherited is what an earlier leader knew. It covers the losses that are already removed.
	inherited guardMemo
	// heldSince is zero unless removals are held. recovered is when a loss was last made up for.
	heldSince, recovered, expired time.Time
}

// guardMemo is the state of a guard that outlasts a leader.
type guardMemo struct {
	// Peak is the number of instances before the recent losses. It applies until Until, or during a hold.
	Peak      int       `json:"peak,omitzero"`
	Until     time.Time `json:"until,omitzero"`
	HeldSince time.Time `json:"held_since,omitzero"`
}

func newGuard(inherited guardMemo, now time.Time) guard {
	return guard{inherited: inherited, heldSince: inherited.HeldSince, recovered: now}
}

func (g *guard) holding() bool { return !g.heldSince.IsZero() }

// count records by how many instances a service has shrunk, or grown if n is negative.
func (g *guard) count(service string, n int, now time.Time) {
	times := g.losses[service]
	switch {
	case n > 0:
		g.setLosses(service, append(times, slices.Repeat([]time.Time{now}, n)...))
	case n < 0 && len(times) > 0:
		g.setLosses(service, times[:max(0, len(times)+n)])
		g.recovered = now
	}
}

func (g *guard) setLosses(service string, times []time.Time) {
	if g.losses == nil {
		g.losses = map[string][]time.Time{}
	}
	g.lost += len(times) - len(g.losses[service])
	if g.losses[service] = times; len(times) == 0 {
		delete(g.losses, service)
	}
}

// expire forgets the losses from before the window. During a hold, they stay.
func (g *guard) expire(now time.Time) {
	if g.holding() || now.Sub(g.expired) < time.Second {
		return
	}
	g.expired = now
	if !now.Before(g.inherited.Until) {
		g.inherited = guardMemo{}
	}
	for service, times := range g.losses {
		old, _ := slices.BinarySearchFunc(times, now.Add(-guardWindow), time.Time.Compare)
		g.setLosses(service, times[old:])
	}
}

// loss returns the recent losses of a source that now has a number of instances.
func (g *guard) loss(present int) int { return max(g.lost, g.inherited.Peak-present) }

// decide starts or ends a hold, given how many instances the source has and how many await removal.
func (g *guard) decide(now time.Time, present, missing int) {
	g.expire(now)
	switch lost := g.loss(present); {
	case missing == 0 || g.MaxPercent >= 100:
		g.heldSince = time.Time{}
	case g.holding() && g.Hold > 0 && now.Sub(g.heldSince) >= g.Hold:
		g.reset()
	case present == 0 || lost > g.Allowance && lost*100 > g.MaxPercent*(present+lost):
		if !g.holding() {
			g.heldSince = now
		}
	case lost <= g.Allowance && now.Sub(g.recovered) >= lastFewWindow, now.Sub(g.recovered) >= guardWindow: // a source that is refilling gets time to finish
		g.heldSince = time.Time{}
	}
}

// reset accepts all losses so far.
func (g *guard) reset() { *g = guard{Guard: g.Guard} }

// memo returns what the next leader must know, given what is stored. It returns the stored memo unless
// that is insufficient, so that ordinary removals cost no further write.
func (g *guard) memo(now time.Time, present int, stored guardMemo) guardMemo {
	const slack = 10 * time.Second
	lost := g.loss(present)
	switch large := g.MaxPercent < 100 && lost > g.Allowance && 4*lost*100 > g.MaxPercent*(present+lost); {
	case g.holding() && stored.HeldSince.Equal(g.heldSince):
		return stored
	case g.holding():
		return guardMemo{Peak: present + lost, HeldSince: g.heldSince}
	case !large && stored.HeldSince.IsZero() && (lost > 0 || !now.Before(stored.Until)):
		return stored
	case !large:
		return guardMemo{}
	}
	var last time.Time
	for _, times := range g.losses {
		if t := times[len(times)-1]; t.After(last) {
			last = t
		}
	}
	if stored.HeldSince.IsZero() && stored.Peak >= present+lost && !stored.Until.Before(last.Add(guardWindow)) {
		return stored
	}
	return guardMemo{Peak: present + lost, Until: now.Add(guardWindow + slack)}
}
