package move

import (
	"slices"

	"supercluster/internal/fault"
)

// A takeover skips revisions, which the former home may still give to its changes. The distance
// depends on the step's ID, so that competing takeovers are unlikely to use the same revisions.
const minJump, jumpRange = 1 << 32, 1 << 40

// State is what one region has committed about a placement.
type State struct {
	Self  Region
	Chain Chain
	// Revision is the revision of the home up to which the region's copy is complete. The caller
	// advances it. A home gives its next change a higher one.
	Revision uint64
	// Release is the move that this home has offered. Its ID is zero if there is none.
	Release Step
	// Refused is the ID of the last release that this region has refused.
	Refused uint64
	// Vote is the takeover that this region supports. Its ID is zero if there is none.
	Vote Ballot
}

// Ballot identifies an attempt at a takeover.
type Ballot struct {
	ID        uint64
	Candidate Region
}

// Writable reports whether the region accepts writes.
func (s *State) Writable() bool { return s.Chain.Head().Home == s.Self && s.Release.ID == 0 }

// Offer starts a move. From then on, the region accepts no write until the target refuses.
func (s *State) Offer(id uint64, to Region) error {
	if !s.Writable() || s.Vote.ID != 0 {
		return fault.New(fault.Conflict, "this region is not the home, or a move or takeover is in progress")
	}
	if to == s.Self {
		return fault.New(fault.Invalid, "this region is already the home")
	}
	s.Release = Step{ID: id, Kind: Planned, Home: to, Revision: s.Revision}
	return nil
}

// offeredBy reports whether the home is waiting for this region to accept or refuse its release.
func (s *State) offeredBy(home *State) bool {
	return home.Release.ID != 0 && home.Release.Home == s.Self && home.Release.ID != s.Refused && s.Chain.Head().ID == home.Chain.Head().ID
}

// Accept completes a move if this region is its target and has all changes, and reports whether it did.
func (s *State) Accept(home *State) bool {
	if !s.offeredBy(home) || s.Revision < home.Release.Revision || s.Vote.ID != 0 {
		return false
	}
	s.extend(home.Release)
	return true
}

// Refuse ends a move of which this region is the target, unless it has accepted it.
func (s *State) Refuse(home *State) {
	if s.offeredBy(home) {
		s.Refused = home.Release.ID
	}
}

// Observe ends the release or the vote of this region if a peer has answered it. Afterwards, this
// state of the peer or a later one must be among those that the other methods receive.
func (s *State) Observe(peer *State) {
	if s.Release.Home == peer.Self && s.Release.ID == peer.Refused {
		s.Release = Step{}
	}
	if s.Vote.Candidate == peer.Self && s.Vote != peer.Vote {
		s.Vote = Ballot{}
	}
}

// Follow changes to the chain of a peer if that replaces the current one. revision is that of a copy
// which belongs to the peer's chain. The changes of the old copy after the revision kept are superseded.
func (s *State) Follow(chain Chain, revision uint64) (kept uint64, followed bool) {
	if s.Chain.Covers(chain) || !chain.Covers(s.Chain) {
		return s.Revision, false
	}
	kept = chain.Keeps(s.Chain, s.Revision)
	s.Chain, s.Revision, s.Release = chain, revision, Step{}
	s.Withdraw()
	return kept, true
}

// Support votes for a takeover. A candidate starts one by supporting its own ballot, and the other
// regions support the ballot in its state. The caller has checked that it does not hear the home.
func (s *State) Support(b Ballot, peers []State) error {
	if s.Vote.ID != 0 && s.Vote != b {
		return fault.New(fault.Conflict, "another takeover is in progress")
	}
	if b.Candidate != s.Self && !slices.ContainsFunc(peers, func(p State) bool {
		return p.Self == b.Candidate && p.Vote == b && p.Chain.Head().ID == s.Chain.Head().ID
	}) {
		return fault.New(fault.Conflict, "the takeover has ended, or its region has another home for the placement")
	}
	if err := s.checkCurrent(peers); err != nil {
		return err
	}
	s.Vote = b
	return nil
}

// Withdraw abandons the takeover that this region has started, if any.
func (s *State) Withdraw() {
	if s.Vote.Candidate == s.Self {
		s.Vote = Ballot{}
	}
}

// TakeOver completes the takeover that this region has started. regions is the size of the federation.
func (s *State) TakeOver(peers []State, regions int) error {
	if s.Vote.ID == 0 || s.Vote.Candidate != s.Self {
		return fault.New(fault.Conflict, "this region has not started a takeover")
	}
	if err := s.checkCurrent(peers); err != nil {
		return err
	}
	votes := 1
	for _, p := range peers {
		if p.Vote != s.Vote {
			continue
		}
		if votes++; p.Revision > s.Revision {
			return fault.New(fault.Busy, "another region has a newer copy")
		}
	}
	if votes <= regions/2 {
		return fault.New(fault.Busy, "%d of %d regions have voted for the takeover, which requires a majority", votes, regions)
	}
	s.extend(Step{ID: s.Vote.ID, Kind: Majority, Home: s.Self, Revision: s.Revision})
	return nil
}

// Force makes this region the home without votes, and overrules the chains that its peers have shown.
func (s *State) Force(id uint64, peers []State) {
	step := Step{ID: id, Kind: Forced, Home: s.Self, Revision: s.Revision}
	for _, p := range peers {
		_, theirs := s.Chain.fork(p.Chain)
		for _, other := range theirs {
			step.Overrules = append(step.Overrules, other.ID)
		}
	}
	slices.Sort(step.Overrules)
	step.Overrules = slices.Compact(step.Overrules)
	s.extend(step)
}

func (s *State) checkCurrent(peers []State) error {
	if slices.ContainsFunc(peers, func(p State) bool { return !s.Chain.Covers(p.Chain) }) {
		return fault.New(fault.Conflict, "another region has a later or a competing home for the placement")
	}
	return nil
}

func (s *State) extend(step Step) {
	s.Chain, s.Release = append(slices.Clip(s.Chain), step), Step{}
	s.Withdraw()
	if step.Kind != Planned {
		s.Revision += minJump + step.ID%jumpRange
	}
}
