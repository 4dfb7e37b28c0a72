package move

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"supercluster/internal/base/fault"
)

// A takeover skips revisions, which the former home may still give to its changes. The distance
// depends on the attempt, so that competing takeovers are unlikely to use the same revisions.
const minJump, jumpRange = 1 << 32, 1 << 40

// State is what one region has committed about a placement.
type State struct {
	Self  Region
	Chain Chain
	// Revision is the revision of the home up to which the region's copy is complete, and Local that of
	// the region's own store. The caller advances them. A home gives its next change one above both.
	Revision, Local uint64
	// Attempts counts the moves and takeovers that this region has started.
	Attempts uint64
	// Release is the move that this home has offered, if its ID is not zero.
	Release Step
	// Refused has the last release of each region that this one has refused. It covers earlier ones.
	Refused []Attempt
	// Vote is the takeover that this region supports, or zero.
	Vote Attempt
}

// Writable reports whether the region accepts writes.
func (s *State) Writable() bool { return s.Chain.Head().Home == s.Self && s.Release.ID == Attempt{} }

// Offer starts a move. From then on, the region accepts no write until the target refuses.
func (s *State) Offer(to Region) error {
	if !s.Writable() {
		return fault.New(fault.Conflict, "this region is not the home, or a move is in progress")
	}
	if to == s.Self {
		return fault.New(fault.Invalid, "this region is already the home")
	}
	s.Release = Step{ID: s.attempt(), Kind: Planned, Home: to, Revision: s.Revision}
	return nil
}

func (s *State) hasRefused(release Attempt) bool {
	return slices.ContainsFunc(s.Refused, func(a Attempt) bool { return a.Region == release.Region && a.Number >= release.Number })
}

// Accept completes a move if this region is its target and has all changes, and reports whether it did.
func (s *State) Accept(home *State) bool {
	r := home.Release
	if r.Home != s.Self || s.hasRefused(r.ID) || s.Chain.Head().ID != home.Chain.Head().ID || s.Revision < r.Revision {
		return false
	}
	s.extend(r)
	return true
}

// Refuse ends a move of which this region is the target, unless it has accepted it.
func (s *State) Refuse(home *State) {
	if r := home.Release; r.Home == s.Self && !s.hasRefused(r.ID) && home.Chain.Covers(s.Chain) {
		s.Refused = append(slices.DeleteFunc(slices.Clone(s.Refused), func(a Attempt) bool { return a.Region == home.Self }), r.ID)
	}
}

// Observe ends the release or the vote of this region if a peer has answered it. A vote for a takeover
// that has succeeded lasts until this region follows it.
func (s *State) Observe(peer *State) {
	if s.Release.Home == peer.Self && peer.hasRefused(s.Release.ID) {
		s.Release = Step{}
	}
	if s.Vote.Region == peer.Self && peer.Attempts >= s.Vote.Number && peer.Vote != s.Vote && s.Chain.Covers(peer.Chain) {
		s.Vote = Attempt{}
	}
}

// Follow changes to the chain of a peer if that replaces the current one. revision is that of a copy
// which belongs to the peer's chain. The changes of the old copy after the revision kept are superseded.
func (s *State) Follow(chain Chain, revision uint64) (kept uint64, followed bool) {
	if s.Chain.Covers(chain) || !chain.Covers(s.Chain) {
		return s.Revision, false
	}
	if added, _ := chain.fork(s.Chain); added.hasTakeover() {
		s.Vote = Attempt{} // its candidate may be lost
	}
	kept = chain.Keeps(s.Chain, s.Revision)
	s.Chain, s.Revision, s.Release = chain, revision, Step{}
	s.Withdraw()
	return kept, true
}

// Start begins a takeover. The caller has checked that it does not hear the home.
func (s *State) Start() error {
	if s.Vote != (Attempt{}) {
		return fault.New(fault.Conflict, "another takeover is in progress")
	}
	s.Vote = s.attempt()
	return nil
}

// Support votes for the takeover that a peer has started, if it can. The caller has checked that it does
// not hear the home.
func (s *State) Support(peer *State) {
	if s.Vote == (Attempt{}) && peer.Vote.Region == peer.Self && peer.Self != s.Self && peer.Chain.Head().ID == s.Chain.Head().ID {
		s.Vote = peer.Vote
	}
}

// Withdraw abandons the takeover that this region has started, if any.
func (s *State) Withdraw() {
	if s.Vote.Region == s.Self {
		s.Vote = Attempt{}
	}
}

// TakeOver completes the takeover that this region has started. peers are the regions that it reaches,
// and regions is the size of the federation.
func (s *State) TakeOver(peers []State, regions int) error {
	if s.Vote.Region != s.Self {
		return fault.New(fault.Conflict, "this region has not started a takeover")
	}
	voters := []Region{s.Self}
	for _, p := range peers {
		if !s.Chain.Covers(p.Chain) {
			return fault.New(fault.Conflict, "another region has a later or a competing home for the placement")
		}
		if p.Vote == s.Vote && !slices.Contains(voters, p.Self) {
			voters = append(voters, p.Self)
		}
	}
	if len(voters) <= regions/2 {
		return fault.New(fault.Busy, "%d of %d regions have voted for the takeover, which requires a majority", len(voters), regions)
	}
	if err := s.checkNewest(peers); err != nil {
		return err
	}
	s.extend(Step{ID: s.Vote, Kind: Majority, Home: s.Self, Revision: s.Revision})
	return nil
}

// Force makes this region the home without votes, and overrules the chains of the peers that it reaches.
func (s *State) Force(peers []State) error {
	if err := s.checkNewest(peers); err != nil {
		return err
	}
	step := Step{ID: s.attempt(), Kind: Forced, Home: s.Self, Revision: s.Revision}
	for _, p := range peers {
		_, theirs := s.Chain.fork(p.Chain)
		for _, other := range theirs {
			if !slices.Contains(step.Overrules, other.ID) {
				step.Overrules = append(step.Overrules, other.ID)
			}
		}
	}
	s.extend(step)
	return nil
}

func (s *State) checkNewest(peers []State) error {
	if slices.ContainsFunc(peers, func(p State) bool { return p.Chain.Head().ID == s.Chain.Head().ID && p.Revision > s.Revision }) {
		return fault.New(fault.Busy, "another region has a newer copy")
	}
	return nil
}

func (s *State) attempt() Attempt {
	s.Attempts++
	return Attempt{s.Self, s.Attempts}
}

func (s *State) extend(step Step) {
	s.Chain, s.Release = append(slices.Clip(s.Chain), step), Step{}
	if s.Withdraw(); step.Kind != Planned {
		sum := sha256.Sum256(binary.BigEndian.AppendUint64(step.ID.Region[:], step.ID.Number))
		s.Vote, s.Revision = Attempt{}, max(s.Revision, s.Local)+minJump+binary.BigEndian.Uint64(sum[:])%jumpRange
	}
}
