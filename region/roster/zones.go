package roster

import (
	"slices"
	"strings"

	"supercluster/internal/base/fault"
)

// The members of a group are spread over several regions, which are called zones here. They join without a vote, and the
// leader chooses the voters so that a majority remains without any one zone.

// MaxZoneMembers bounds the members of a group in one zone.
const MaxZoneMembers = 7

// Zones are the regions of a group.
type Zones struct {
	// All has their IDs, including that of the witness. Members in other zones leave when each of these has a voter.
	All []string
	// Witness is the zone that has one voter. It can be empty.
	Witness string
}

// InZone returns the name in a group of a node of a region.
func InZone(node, zone string) string { return node + "@" + zone }

// SplitZone is the inverse of InZone.
func SplitZone(name string) (node, zone string) {
	node, zone, _ = strings.Cut(name, "@")
	return node, zone
}

// Zone returns the zone of a member of a group.
func (m Member) Zone() string {
	_, zone := SplitZone(m.Name)
	return zone
}

// Enter adds a member of a group without a vote. An earlier member with its name leaves, because its server has lost that replica.
func (r *Roster) Enter(name, address, claim string, zones Zones) error {
	member := Member{Name: name, Replica: r.Next, Address: address, Role: Joining, Claim: claim, AsStandby: true}
	if !slices.Contains(zones.All, member.Zone()) {
		return fault.New(fault.Denied, "region %s is not a member of the group", member.Zone())
	}
	neighbors := slices.DeleteFunc(r.Current(), func(m Member) bool { return m.Zone() != member.Zone() || m.Name == name || m.Leaving })
	if len(neighbors) >= MaxZoneMembers {
		return fault.New(fault.Exhausted, "the group has %d replicas in this region, which is the limit", len(neighbors))
	}
	for i := range r.Members {
		r.Members[i].Leaving = r.Members[i].Leaving || r.Members[i].Name == name
	}
	r.Members, r.Next = append(r.Members, member), r.Next+1
	return nil
}

// CheckSuccessor fails if the group needs the voter of a name. Nodes stop talking to it as soon as its successor has entered,
// so the others must be able to remove it without its vote. Responding is not enough, because a voter whose log the others have lost is
// about to stop.
func (r *Roster) CheckSuccessor(name string, reports Reports) error {
	voters := r.Voters()
	others := slices.DeleteFunc(slices.Clone(voters), func(v Member) bool {
		return v.Name == name || v.Leaving || !reports[v.Replica].UpToDate
	})
	if len(others) <= len(voters)/2 {
		return fault.New(fault.Unavailable, "only %d of the %d voters would remain without %s", len(others), len(voters), name)
	}
	return nil
}

// SurvivesLoss reports whether the voters for which up is true would still be a majority without any one zone.
func (r *Roster) SurvivesLoss(up func(Member) bool) bool {
	voters, total, largest := r.Voters(), 0, 0
	counts := map[string]int{}
	for _, v := range voters {
		if r.Has(v.Replica) && up(v) {
			counts[v.Zone()]++
			total, largest = total+1, max(largest, counts[v.Zone()])
		}
	}
	return total-largest > len(voters)/2
}

// zone is the state of one zone while Spread decides.
type zone struct {
	witness bool
	voters  []*Member
	// dead are the voters that have been silent for long enough to be replaced, and ready the standbys that can vote.
	dead, ready []*Member
	// heard is set if any member has not been silent for that long.
	heard bool
}

func (z *zone) living() int { return len(z.voters) - len(z.dead) }

// Spread returns the next change of roles in a group, for a roster whose Step is nothing. A member counts as dead when it has
// been silent for deadNanos. No zone loses its last voter unless one of its standbys can follow.
func (r *Roster) Spread(zones Zones, reports Reports, deadNanos int64) Step {
	dead := func(m *Member) bool {
		return !reports[m.Replica].Answers && reports[m.Replica].SilentNanos >= deadNanos
	}
	all, changing := make([]*zone, len(zones.All)), false
	for i, id := range zones.All {
		all[i] = &zone{witness: id == zones.Witness}
	}
	var outside []*Member
	for i := range r.Members {
		m := &r.Members[i]
		at := slices.Index(zones.All, m.Zone())
		switch {
		case m.Leaving:
			changing = changing || m.Role == Voter
			continue
		case at < 0:
			outside = append(outside, m)
			continue
		case m.Role == Joining && dead(m):
			return leave(m)
		case m.Role == Joining:
			changing = changing || !m.AsStandby
		case m.Role == Voter:
			all[at].voters = append(all[at].voters, m)
			if dead(m) {
				all[at].dead = append(all[at].dead, m)
			}
		case !m.AsReplica && reports[m.Replica].mayVote():
			all[at].ready = append(all[at].ready, m)
		}
		all[at].heard = all[at].heard || !dead(m)
	}
	if changing {
		return Step{}
	}
	if step := fill(all); step.Action != "" {
		return step
	}
	if len(outside) > 0 {
		return r.release(all, outside, reports)
	}
	if slices.ContainsFunc(all, func(z *zone) bool { return !z.heard }) {
		return regainSpare(all)
	}
	return r.trim(all, reports)
}

func leave(m *Member) Step {
	m.Leaving = true
	return Step{Record, *m}
}

func promote(m *Member) Step {
	m.Role, m.AsStandby = Joining, false
	return Step{Record, *m}
}

// fill replaces dead voters, and gives each zone two voters if all but the witness can have as many, or else one.
func fill(all []*zone) Step {
	want := 2
	if slices.ContainsFunc(all, func(z *zone) bool { return !z.witness && z.living()+len(z.ready) < 2 || z.living()+len(z.ready) == 0 }) {
		want = 1
	}
	for _, least := range []int{1, want} {
		for _, z := range all {
			switch {
			case len(z.ready) == 0:
			case len(z.dead) > 0: // it goes first: with both, the majority would depend on the new one
				return leave(z.dead[0])
			case len(z.voters) == 0 || len(z.voters) < least && !z.witness:
				return promote(z.ready[0])
			}
		}
	}
	return Step{}
}

// release removes a member of a former zone, once the replicas of the new zones have caught up and vote. Silent ones go first.
func (r *Roster) release(all []*zone, outside []*Member, reports Reports) Step {
	catchesUp := func(m Member) bool { return m.Role == Joining && !slices.Contains(outside, r.Replica(m.Replica)) }
	if slices.ContainsFunc(all, func(z *zone) bool { return len(z.voters) == 0 }) || slices.ContainsFunc(r.Members, catchesUp) {
		return Step{}
	}
	for _, upToDate := range []bool{false, true} {
		for _, m := range outside {
			if reports[m.Replica].UpToDate == upToDate && missing(without(r.Voters(), m.Replica), reports) == 0 {
				return leave(m)
			}
		}
	}
	return Step{}
}

// regainSpare lets a group that has lost a zone survive the loss of one more server, if there are enough standbys.
func regainSpare(all []*zone) Step {
	var voters, living int
	var ready, removable []*Member
	for _, z := range all {
		voters, living, ready = voters+len(z.voters), living+z.living(), append(ready, z.ready...)
		if !z.heard && len(z.voters) > 1 {
			removable = append(removable, z.dead[1:]...)
		}
	}
	spare := func(promoted, removed int) bool { return living+promoted > (voters+promoted-removed)/2+1 }
	switch {
	case spare(0, 0) || !spare(len(ready), len(removable)):
		return Step{}
	case spare(0, len(removable)):
		return leave(removable[0])
	}
	return promote(ready[0])
}

// trim removes a voter from a zone that has too many. Raft cannot take a vote back, so its server joins again as a standby.
func (r *Roster) trim(all []*zone, reports Reports) Step {
	if missing(r.Voters(), reports) > 0 || slices.ContainsFunc(all, func(z *zone) bool { return len(z.dead) > 0 }) {
		return Step{}
	}
	if slices.ContainsFunc(r.Members, func(m Member) bool { return m.Role == Joining }) {
		return Step{} // it may restore the balance
	}
	balanced := r.SurvivesLoss(func(Member) bool { return true })
	largest := slices.MaxFunc(all, func(a, b *zone) int { return len(a.voters) - len(b.voters) })
	for _, z := range all {
		if n := len(z.voters); n > 2 || n > 1 && (z.witness || z == largest && !balanced) {
			return leave(z.voters[n-1])
		}
	}
	return Step{}
}
