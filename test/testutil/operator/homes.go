package operator

import (
	"maps"
	"slices"
)

// placeIn is a prefix or a name in one region.
type placeIn struct{ region, name string }

// lastChange is a lost home's last change of a record, which the takeover must not lose.
type lastChange struct {
	*version
	// holders has the regions that have had the change, and have not lost their data since.
	holders map[string]bool
}

// move records a planned move, which forfeits nothing.
func (m *model) move(prefix, to string) {
	m.adopters[prefix] = append(m.adopters[prefix], to)
	for _, v := range m.versions {
		if prefixOf(v.Name) == prefix {
			clear(v.secretFrom)
		}
	}
}

// retire records a retirement. One that has failed may have moved homes, and left some of the peers.
func (m *model) retire(a Action, r Result) {
	for _, p := range Placements() {
		if m.states[a.Region].Homes[p.Prefix] == a.Region {
			m.move(p.Prefix, a.Peer)
		}
	}
	for peer := range m.states[a.Region].Peers {
		if m.parted[pair{peer, a.Region}] = true; r.Err == nil && m.removals[pair{peer, a.Region}] == nil {
			m.removals[pair{peer, a.Region}] = map[string]bool{}
		}
	}
}

func (m *model) takeOver(a Action, r Result) {
	for _, p := range Placements() {
		if r.Err == nil && m.states[a.Region].Homes[p.Prefix] == a.Peer {
			m.displaced[placeIn{a.Peer, p.Prefix}] = true
			for _, v := range m.versions {
				if prefixOf(v.Name) == p.Prefix && (!v.forfeited || m.held[a.Peer][v.Name] == v) {
					m.owe(a.Peer, v)
				}
			}
		}
		if m.anyRegion(func(_ string, s *State) bool { return s.Homes[p.Prefix] == a.Peer }) {
			m.adopt(Action{Name: p.Prefix, Peer: a.Region})
		}
	}
}

// owe makes a version the last change of its record in a lost home. It counts once a region shows it.
func (m *model) owe(lost string, v *version) {
	m.owed[placeIn{lost, v.Name}] = &lastChange{v, map[string]bool{}}
}

// settle forgets the last changes that are in the new home or listed as superseded.
func (m *model) settle() {
	maps.DeleteFunc(m.displaced, func(p placeIn, _ bool) bool { return m.states[p.region].Homes[p.name] != p.region })
	maps.DeleteFunc(m.owed, func(lost placeIn, c *lastChange) bool {
		prefix := prefixOf(c.Name)
		return m.anyRegion(func(region string, s *State) bool {
			if m.held[region][c.Name] == c.version || region == c.writer && c.acknowledged && m.destroyed[region] < c.id {
				c.holders[region] = true
			}
			isHome := s.Homes[prefix] == region && (region != lost.region || !m.disputed(prefix, region))
			return isHome && s.Records[c.Name] == c.Value || slices.Contains(s.Superseded, c.Record)
		})
	})
}

// checkTakeovers checks, after the repair, that no last change is missing of which a copy has survived.
func (m *model) checkTakeovers() *Failure {
	for lost, c := range m.owed {
		if len(c.holders) > 0 {
			return violated(KeepsLastChanges, "action %d wrote %q to %s before %s followed a takeover, and that is neither in the new home nor listed as superseded",
				c.id, c.Value, c.Name, lost.region)
		}
	}
	return nil
}

// checkWritable checks the regions that accepted writes of each prefix at the same moment.
func (m *model) checkWritable(writable map[string][]string) *Failure {
	for prefix, regions := range writable {
		if len(regions) > 1 && !m.forced[prefix] {
			return violated(HasOneHome, "%q accept writes of prefix %q at the same time", regions, prefix)
		}
	}
	return nil
}

// mayForgetMoves records that a region may return to a home that it has given up.
func (m *model) mayForgetMoves() {
	for _, p := range Placements() {
		m.forced[p.Prefix] = true
	}
}
