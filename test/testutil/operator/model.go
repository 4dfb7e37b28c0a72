package operator

import (
	"maps"
	"slices"
	"strings"
)

// version is a write that was, or may have been, applied. A deletion has no value.
type version struct {
	Record
	// id is that of the action, so a later version has a higher one.
	id     int
	writer string
	token  string
	// acknowledged is false if the outcome is unknown.
	acknowledged bool
	// forfeited is set if regions may return to an earlier version: an operator has accepted the loss
	// or chosen another home, or all copies were destroyed. The last copy must still be listed.
	forfeited bool
	// unproven is set for a deletion whose home lacked the record when it accepted a loss. The home
	// may have lost the deletion together with the record, so reads may reject its token.
	unproven bool
	// secretFrom has the peers that the writer had removed before the write.
	secretFrom map[string]bool
}

// pair is a region and one of its peers.
type pair struct{ region, peer string }

// model is what the checker remembers of a run.
type model struct {
	regions  []string
	states   map[string]*State
	versions []*version
	// held has, by region and name, the version that the region has last shown since it lost its data.
	held map[string]map[string]*version
	// recovering has the regions that were restored or rebuilt and have not been seen healed.
	recovering map[string]bool
	// removals has the removals in effect, each with the other regions that are sure to know of it.
	removals map[pair]map[string]bool
	// parted has the pairs between which there has been a removal, until the regions have converged.
	parted map[pair]bool
	// hidden has the regions and names that a removal has hidden, until they are shown again.
	hidden map[[2]string]bool
	// backups says for each backup whether its region lacked a peer at the time.
	backups map[string]bool
	// adopters has the regions that have adopted each prefix, in order.
	adopters map[string][]string
	moved    map[string]bool
	// withdrawn is set once Secret was withdrawn, and secretGone once its copy has disappeared.
	withdrawn, hadSecret, secretGone bool
	// withdrawalDue is set while the home of Secret has an acknowledged withdrawal.
	withdrawalDue bool
	// owners has the region of each registered service whose instance must survive.
	owners map[string]string
	// forced has the prefixes whose home may have changed in another way than by a planned move.
	forced map[string]bool
	// displaced has the lost homes of prefixes, until they follow the takeover.
	displaced map[placeIn]bool
	// owed has their last changes by name, until those are in the new home or listed as superseded.
	owed map[placeIn]*lastChange
	// destroyed has the last action that restored or rebuilt each region.
	destroyed map[string]int
}

func newModel(regions []string) *model {
	m := &model{
		regions: regions, held: map[string]map[string]*version{}, recovering: map[string]bool{}, removals: map[pair]map[string]bool{},
		backups: map[string]bool{}, adopters: map[string][]string{}, moved: map[string]bool{}, parted: map[pair]bool{},
		owners: map[string]string{}, hidden: map[[2]string]bool{},
		forced: map[string]bool{}, displaced: map[placeIn]bool{}, owed: map[placeIn]*lastChange{}, destroyed: map[string]int{},
	}
	for _, region := range regions {
		m.held[region] = map[string]*version{}
	}
	return m
}

func prefixOf(name string) (prefix string) {
	for _, p := range Placements() {
		if strings.HasPrefix(name, p.Prefix) {
			prefix = p.Prefix
		}
	}
	return prefix
}

func (m *model) anyRegion(is func(region string, s *State) bool) bool {
	return slices.ContainsFunc(m.regions, func(r string) bool { return is(r, m.states[r]) })
}

// find returns the first version after an action that has a name and a value, or nil.
func (m *model) find(r Record, after int) *version {
	if at := slices.IndexFunc(m.versions, func(v *version) bool { return v.id > after && v.Record == r }); at >= 0 {
		return m.versions[at]
	}
	return nil
}

// disputed reports whether some region has another home for a prefix than the given one.
func (m *model) disputed(prefix, home string) bool {
	return m.anyRegion(func(_ string, s *State) bool { return len(s.Homes) > 0 && s.Homes[prefix] != home })
}

// lacksPeer reports whether a region has removed a peer, or does not know it yet.
func (m *model) lacksPeer(region string) bool { return len(m.states[region].Peers) < len(m.regions)-1 }

// apply records an action that was, or may have been, applied. The states are those before it.
func (m *model) apply(a Action, r Result) {
	m.moved[a.Region] = m.moved[a.Region] || a.Verb == Move || a.NewAddresses
	switch a.Verb {
	case Write:
		m.write(a, a.Value(), r)
	case Delete:
		m.write(a, "", r)
	case Deny:
		m.write(a, Denied, Result{Err: r.Err})
	case Register:
		m.owners[a.Name] = a.Region
	case Withdraw:
		m.withdrawn, m.withdrawalDue = true, m.withdrawalDue || r.Err == nil
	case Backup:
		m.backups[a.BackupDir()] = m.lacksPeer(a.Region)
	case Restore, Rebuild:
		m.destroy(a)
	case Adopt:
		m.adopt(a)
	case MoveHome:
		m.move(a.Name, a.Peer)
	case TakeOver:
		m.takeOver(a, r)
	case Retire:
		m.retire(a, r)
	case Unfence:
		m.acceptLoss(a.Region)
	case Remove:
		if m.recovering[a.Region] || m.states[a.Region].Fenced { // it stops waiting for the peer
			m.acceptLoss(a.Region)
		}
		m.parted[pair{a.Region, a.Peer}] = true
		if r.Err == nil {
			m.removals[pair{a.Region, a.Peer}] = map[string]bool{}
		}
	case Invite, Join:
		m.endRemoval(pair{a.Region, a.Peer})
		m.endRemoval(pair{a.Peer, a.Region})
	default:
	}
}

func (m *model) write(a Action, value string, r Result) {
	v := &version{Record: Record{a.Name, value}, id: a.ID, writer: a.Region, token: r.Token, acknowledged: r.Err == nil, secretFrom: map[string]bool{}}
	disputed := m.disputed(prefixOf(a.Name), a.Region)
	v.forfeited = disputed && m.forced[prefixOf(a.Name)]
	if m.displaced[placeIn{a.Region, prefixOf(a.Name)}] {
		m.owe(a.Region, v)
	}
	for p := range m.removals {
		if p.region == a.Region && !disputed {
			v.secretFrom[p.peer] = true
		}
	}
	m.versions = append(m.versions, v)
}

// adopt makes the copies of the new home the valid ones. It may send them to any of its peers.
func (m *model) adopt(a Action) {
	m.forced[a.Name] = true
	m.adopters[a.Name] = append(m.adopters[a.Name], a.Peer)
	for _, v := range m.versions {
		if prefixOf(v.Name) == a.Name {
			v.forfeited = v.forfeited || m.held[a.Peer][v.Name] != v
			clear(v.secretFrom)
		}
	}
}

// destroy forgets what a region knew.
func (m *model) destroy(a Action) {
	if len(m.recovering) > 0 || len(m.parted) > 0 || m.backups[a.BackupDir()] { // it may not reach a peer that knows
		m.mayForgetMoves()
	}
	m.destroyed[a.Region] = a.ID
	for _, c := range m.owed {
		delete(c.holders, a.Region)
	}
	clear(m.held[a.Region])
	m.recovering[a.Region] = true
	if a.Region == m.regions[1] {
		m.hadSecret, m.secretGone = false, false
	}
	m.withdrawalDue = m.withdrawalDue && a.Region != m.regions[0]
	// A region does not ask the peers that it has removed, now or in the backup.
	ignores := func(source, holder string) bool {
		return m.recovering[source] && m.removals[pair{source, holder}] != nil || source == a.Region && m.backups[a.BackupDir()]
	}
	maps.DeleteFunc(m.owners, func(service, owner string) bool {
		return !m.anyRegion(func(holder string, s *State) bool {
			return !m.recovering[holder] && slices.Contains(s.Registered, service) && !ignores(owner, holder)
		})
	})
	for _, v := range m.versions {
		survives := m.anyRegion(func(holder string, s *State) bool {
			return m.held[holder][v.Name] == v && !ignores(s.Homes[prefixOf(v.Name)], holder)
		})
		v.forfeited = v.forfeited || !survives
	}
	for p, witnesses := range m.removals {
		maps.DeleteFunc(witnesses, func(w string, _ bool) bool {
			return w == a.Region || p.region == a.Region && m.backups[a.BackupDir()]
		})
		if m.recovering[p.region] && len(witnesses) == 0 {
			m.endRemoval(p)
		}
	}
}

// acceptLoss gives up what a healing region has not recovered.
func (m *model) acceptLoss(region string) {
	m.mayForgetMoves()
	maps.DeleteFunc(m.owners, func(service, owner string) bool {
		return owner == region && !slices.Contains(m.states[region].Registered, service)
	})
	for _, v := range m.versions {
		isHome := m.anyRegion(func(_ string, s *State) bool { return s.Homes[prefixOf(v.Name)] == region })
		v.unproven = v.unproven || isHome && v.Value == ""
		// A region that has lost its own adoption has only the former home's copy.
		lostAdoption := slices.Contains(m.adopters[prefixOf(v.Name)], region) && m.states[region].Homes[prefixOf(v.Name)] != region
		v.forfeited = v.forfeited || isHome && (lostAdoption || m.states[region].Records[v.Name] != v.Value)
	}
	for p := range m.removals {
		if p.region == region && (m.states[region].hasPeer(p.peer) || len(m.states[region].Homes) == 0) {
			m.endRemoval(p)
		}
	}
	m.secretGone = m.secretGone && region != m.regions[0]
}

func (m *model) endRemoval(p pair) {
	delete(m.removals, p)
	for _, v := range m.versions {
		if v.writer == p.region {
			delete(v.secretFrom, p.peer)
		}
	}
}

// deniedServices lists the destinations of all intentions.
func (m *model) deniedServices() (all []string) {
	for _, v := range m.versions {
		if v.Value == Denied {
			all = append(all, v.Name)
		}
	}
	return all
}
