package liveness

import (
	"slices"
	"time"

	"supercluster/registry/plan"
)

// Frozen is how long the health of a region's instances may go unconfirmed. It covers an election with a timeout of 2 s,
// and the switch to a relay or to another server.
const Frozen = 8 * time.Second

// Condition is what a server of a region reports about itself. It only explains a silent feed, because that one server
// may be cut off from a working majority.
type Condition struct {
	CannotCommit bool
	// Fenced is set while the region heals or has a clone.
	Fenced bool
}

// freshness tracks whether the health of a region's instances is current.
type freshness struct {
	health   time.Duration // when it was last confirmed
	resumed  time.Duration // the first of the uninterrupted confirmations since the region froze
	frozen   bool
	frozenAt time.Duration
	freezes  int
	reported Condition
}

// Reported stores the condition in the response that Heard has just recorded.
func (m *Machine) Reported(id [16]byte, c Condition) {
	if p := m.find(id); p != nil {
		p.reported = c
	}
}

// condition returns the last report while it is recent and the feed agrees with it.
func (p *peer) condition(now time.Duration) Condition {
	if now-p.heard >= Away || now-p.feed < Suspect {
		return Condition{}
	}
	return p.reported
}

// freeze marks the regions whose health is too old. Those that fell silent at about the same time freeze in one step, so
// that a fault of this region's links does not reorder them.
func (m *Machine) freeze(now time.Duration) {
	silent := func(p *peer, d time.Duration) bool { return !p.frozen && now-max(p.health, m.from(p)) >= d }
	if !slices.ContainsFunc(m.peers, func(p *peer) bool { return silent(p, Frozen) }) {
		return
	}
	for _, p := range m.peers {
		if !silent(p, Away) {
			continue
		}
		if now-p.frozenAt > forgetAfter {
			p.freezes = 0
		}
		p.frozen, p.frozenAt = true, now
		p.freezes++
	}
}

// thaw clears the mark of each region whose health has been current for long enough, and of those that froze with it and
// are current too.
func (m *Machine) thaw(now time.Duration) {
	for _, p := range m.peers {
		if !p.frozen || now-p.health >= Away {
			p.resumed = never
		} else if p.resumed == never {
			p.resumed = p.health
		}
	}
	for _, p := range m.peers {
		if p.resumed == never || p.health-p.resumed < m.thawAfter(p) {
			continue
		}
		for _, o := range m.peers {
			if o.resumed != never && o.frozenAt == p.frozenAt {
				o.frozen, o.resumed = false, never
				if o.state != plan.StateAway {
					o.at = now
				}
			}
		}
	}
}

// thawAfter returns how long the health of a frozen region must be current.
func (m *Machine) thawAfter(p *peer) time.Duration {
	switch {
	case p.state == plan.StateAway:
		return 0 // that state has its own delay
	case slices.ContainsFunc(m.peers, func(o *peer) bool { return o != p && o.frozen && o.frozenAt >= p.frozenAt }):
		return Return // clients may be using a region with older health in the meantime
	}
	return holdAfter(p.freezes)
}

// shown returns a region as plans see it.
func (m *Machine) shown(p *peer) plan.RegionReach {
	r := plan.RegionReach{ID: p.ID, Region: p.Name, State: p.state, Cost: p.shownCost(), Why: p.why}
	if !p.frozen {
		return r
	}
	r.State, r.Staleness = max(p.state, plan.StateSuspect), 1
	for _, o := range m.peers {
		if o.frozen && o.frozenAt > p.frozenAt {
			r.Staleness++
		}
	}
	return r
}

// whyFrozen explains the state of a frozen region.
func (m *Machine) whyFrozen(p *peer, now time.Duration) string {
	switch c := p.condition(now); {
	case m.island:
		return "neither it nor any other region responds"
	case p.resumed != never:
		return "it publishes health again, and must keep doing so for " + m.thawAfter(p).String()
	case c.CannotCommit:
		return "it cannot commit writes: it has lost the majority of its servers, or a disk is stalled"
	case c.Fenced:
		return "it is healing or has a clone, so it publishes no health"
	case now-p.feed < Away:
		return "its feed is active, but the local copy of its endpoints is not catching up"
	case now-p.heard < Away:
		return "its link is up, but its feed is silent"
	}
	return "its probe listener responds, but its link and its feed are silent: the link is cut, or its servers have lost their data"
}
