package reach

import (
	"slices"
	"time"

	"supercluster/federation/liveness"
	"supercluster/registry/plan"
)

// findLost updates which regions are lost. Each node derives that from the leader's state and its own store.
func (r *Monitor) findLost() {
	r.mu.Lock()
	picture, judged := r.machine.Picture(r.stamp()), r.judged
	r.mu.Unlock()
	var lost [][16]byte
	for i := range picture.Regions {
		if s := &picture.Regions[i]; judged.Demoted(s.ID) && r.isLost(s) {
			lost = append(lost, s.ID)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(lost, r.lost) {
		r.lost = lost
		r.show(r.now.Load().Loads)
	}
}

// isLost reports whether more than the link of a demoted region has failed. A probe listener that has never responded may
// be behind a firewall, and a takeover counts only until the region is heard again.
func (r *Monitor) isLost(s *liveness.RegionStatus) bool {
	unreachable := s.State == plan.StateAway && s.Confirmed && s.Probed >= liveness.Away
	if s.Frozen && (unreachable || s.Condition.CannotCommit) {
		return true
	}
	return r.isTakenOver(s)
}

func (r *Monitor) isTakenOver(s *liveness.RegionStatus) bool {
	if r.cfg.TakenOverAt == nil {
		return false
	}
	at, err := r.cfg.TakenOverAt(s.ID)
	if err != nil {
		return r.Reach().Of(s.ID).Lost
	}
	return !at.IsZero() && (s.Feed < 0 || r.here.Now().Sub(at) < s.Feed)
}

// Outlived returns for how long a region has responded to probes after its link and its feed fell silent. It may have
// written records in that time. The result is 0 after a takeover, which gives those up.
func (r *Monitor) Outlived(id [16]byte) time.Duration {
	r.mu.Lock()
	picture := r.machine.Picture(r.stamp())
	r.mu.Unlock()
	at := slices.IndexFunc(picture.Regions, func(s liveness.RegionStatus) bool { return s.ID == id })
	if at < 0 {
		return 0
	}
	s := &picture.Regions[at]
	silent := s.Known
	for _, age := range []time.Duration{s.Heard, s.Feed} {
		if age >= 0 {
			silent = min(silent, age)
		}
	}
	if s.Probed < 0 || silent <= s.Probed || r.isTakenOver(s) {
		return 0
	}
	return silent - s.Probed
}

// withLost returns the judged regions, with those marked that are still lost. The caller holds the lock.
func (r *Monitor) withLost() []plan.RegionReach {
	all := slices.Clone(r.judged.Regions)
	for i := range all {
		all[i].Lost = slices.Contains(r.lost, all[i].ID) && r.judged.Demoted(all[i].ID)
	}
	return all
}
