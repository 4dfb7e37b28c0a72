package roster

import "slices"

// Group is the membership of the Raft group, by replica ids.
type Group struct {
	// Change identifies it: Raft rejects a change that was decided on another one.
	Change                     uint64
	Voters, NonVoters, Removed []uint64
}

// Report is what the leader knows of a member just now.
type Report struct {
	// Answers: it runs. UpToDate: it has answered a linearizable read.
	Answers  bool `json:"answers"`
	UpToDate bool `json:"up_to_date"`
	LowDisk  bool `json:"low_disk,omitempty"`
	// Applied is the index of the last entry in its state, Received the bytes of a snapshot that it has got.
	Applied  uint64 `json:"applied"`
	Received uint64 `json:"received,omitempty"`
	// TakeOverNanos is how long a voter must be silent until this standby takes its place; 0: never.
	TakeOverNanos int64 `json:"take_over_nanos,omitempty"`
	// AsReplica is set if its configuration has the role replica.
	AsReplica bool `json:"as_replica,omitempty"`
	// Zones is the number of zones that a member of a group hears.
	Zones int `json:"zones,omitempty"`
	// SilentNanos is how long the leader has not heard it.
	SilentNanos int64 `json:"-"`
}

func (r Report) mayVote() bool { return r.UpToDate && !r.LowDisk }

// Reports are by replica id; a member without one does not answer.
type Reports map[uint64]Report

// Action is what a step does.
type Action string

// The actions. All but Record are changes of the Raft group.
const (
	Record  Action = "record" // the roster changed, and is to be stored
	Add     Action = "add"    // without a vote
	Promote Action = "promote"
	Remove  Action = "remove"
)

// Step is one thing to do about a member; the zero value: nothing.
type Step struct {
	Action Action
	Member Member
}

// Observe takes over what the Raft group has done, and reports whether that changed the roster.
func (r *Roster) Observe(g Group) (changed bool) {
	var kept []Member
	for _, m := range r.Members {
		if slices.Contains(g.Removed, m.Replica) {
			r.Vacated = slices.DeleteFunc(r.Vacated, func(address string) bool { return address == m.Address })
			r.Removed, r.Vacated, changed = append(r.Removed, m.Name), append(r.Vacated, m.Address), true
			continue
		}
		if m.Role != Voter && slices.Contains(g.Voters, m.Replica) {
			m.Role, changed = Voter, true
		}
		kept = append(kept, m)
	}
	r.Members, r.Removed = kept, r.Removed[max(0, len(r.Removed)-MaxMembers):]
	r.Vacated = r.Vacated[max(0, len(r.Vacated)-maxVacated):]
	return changed
}

// Step gives the next step for a roster that has observed g. It follows from these alone, so any leader goes on where another stopped.
func (r *Roster) Step(g Group, reports Reports) Step {
	for i := range r.Members {
		if s := r.stepOf(&r.Members[i], g, reports); s.Action != "" {
			return s
		}
	}
	return Step{}
}

func (r *Roster) stepOf(m *Member, g Group, reports Reports) Step {
	switch {
	case m.Leaving:
		if m.Role != Voter || missing(without(r.Voters(), m.Replica), reports) == 0 {
			return Step{Remove, *m}
		}
	case m.Role == Voter:
	case !slices.Contains(g.NonVoters, m.Replica):
		return Step{Add, *m}
	case m.Role == Standby && reports[m.Replica].Answers && m.AsReplica != reports[m.Replica].AsReplica:
		m.AsReplica = !m.AsReplica
		return Step{Record, *m}
	case !reports[m.Replica].mayVote():
	case m.Role == Standby:
		return r.takeOver(m, reports)
	case m.AsStandby:
		m.Role, m.AsStandby, m.AsReplica = Standby, false, reports[m.Replica].AsReplica
		return Step{Record, *m}
	case r.Replica(m.Replaces) != nil:
		// The dead voter goes first: with both, the majority would depend on the new one.
		if old := r.Replica(m.Replaces); !old.Leaving {
			old.Leaving = true
			return Step{Record, *old}
		}
	case len(r.Voters()) == 2 && slices.ContainsFunc(r.Voters(), func(v Member) bool { return v.Leaving }):
		// The one that stays relies on being needed for every election: see LeavesAlone.
	case missing(append(r.Voters(), *m), reports) == 0:
		return Step{Promote, *m}
	}
	return Step{}
}

// takeOver makes a standby the replacement of a voter that has been silent for long enough.
func (r *Roster) takeOver(standby *Member, reports Reports) Step {
	after := reports[standby.Replica].TakeOverNanos
	if after <= 0 || standby.AsReplica || r.replacement() != nil {
		return Step{}
	}
	for _, v := range r.Voters() {
		if report := reports[v.Replica]; !v.Leaving && !report.Answers && report.SilentNanos >= after {
			standby.Role, standby.Replaces, standby.ReplacesName = Joining, v.Replica, v.Name
			return Step{Record, *standby}
		}
	}
	return Step{}
}

// missing is how many more of some voters must be up to date to be a majority of them.
func missing(voters []Member, reports Reports) int {
	need := len(voters)/2 + 1
	for _, v := range voters {
		if reports[v.Replica].UpToDate {
			need--
		}
	}
	return max(need, 0)
}

func without(members []Member, replica uint64) []Member {
	return slices.DeleteFunc(members, func(m Member) bool { return m.Replica == replica })
}
