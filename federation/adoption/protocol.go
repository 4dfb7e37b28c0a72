package adoption

import (
	"cmp"
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/internal/move"
	"supercluster/federation/local"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Package move makes the decisions of moves and takeovers. Each region stores its move.State in its
// record of the placement, so the control channel publishes it and healing recovers it. This file
// converts between the two.

func regionID(b []byte) (id [16]byte) {
	copy(id[:], b)
	return id
}

func (s *space) aliasOf(id []byte) uint32 { return s.alias(hex.EncodeToString(id)) }

// lastStep returns nil for a placement that has always had the same home.
func lastStep(stored *pb.StoredAdoption) *pb.AdoptionStep {
	if steps := stored.GetSteps(); len(steps) > 0 {
		return steps[len(steps)-1]
	}
	return nil
}

// ordered reports whether a placement is the result of a move or a takeover.
func ordered(stored *pb.StoredAdoption) bool {
	return lastStep(stored).GetKind() != pb.AdoptionStep_KIND_UNSPECIFIED
}

func isTakeover(step *pb.AdoptionStep) bool {
	return step.GetKind() == pb.AdoptionStep_KIND_MAJORITY || step.GetKind() == pb.AdoptionStep_KIND_FORCED
}

// release returns the move that the region of a record has offered, or nil.
func (c *claim) release() *pb.AdoptionStep {
	if c.by != c.home {
		return nil
	}
	return c.stored.GetMove().GetRelease().GetStep()
}

// governing returns a region's record of the placement that covers a name. It is empty if there is none.
func (s *space) governing(by uint32, name string) *claim {
	for n := len(name); n >= 0; n-- {
		if c := s.placed[placedBy{by, name[:n]}]; c != nil {
			return c
		}
	}
	return &claim{stored: &pb.StoredAdoption{}}
}

func (s *space) own(prefix string) *claim { return s.governing(state.AliasSelf, prefix) }

// history returns the adoption that gave a placement its home. The home's own record has a later one if
// this region joined afterwards, or has missed that the placement moved away and back.
func (s *space) history(prefix string) *pb.StoredAdoption {
	home, own := s.Home(prefix).Home, s.current(prefix)
	if theirs := s.governing(home, prefix); theirs.home == home && theirs.arrived && theirs.stored.GetTime() > own.GetTime() {
		return theirs.stored
	}
	return own
}

func attemptOf(a *pb.MoveAttempt) move.Attempt {
	return move.Attempt{Region: regionID(a.GetRegion()), Number: uint64(a.GetNumber())}
}

func stepOf(step *pb.AdoptionStep) move.Step {
	home := regionID(step.GetHome())
	out := move.Step{ID: move.Attempt{Region: home, Number: uint64(step.GetTime())}, Kind: move.Forced, Home: home}
	if step.GetKind() == pb.AdoptionStep_KIND_MOVE {
		out.Kind, out.ID.Region = move.Planned, regionID(step.GetFrom())
	} else if step.GetKind() == pb.AdoptionStep_KIND_MAJORITY {
		out.Kind = move.Majority
	}
	return out
}

func (s *space) stateOf(by, home uint32, steps []*pb.AdoptionStep, m *pb.MoveState) *move.State {
	st := &move.State{Self: s.id(by), Chain: move.Chain{{Home: s.id(home)}}, Attempts: uint64(m.GetAttempts()), Vote: attemptOf(m.GetVote())}
	for _, step := range steps {
		st.Chain = append(st.Chain, stepOf(step))
	}
	if release := m.GetRelease(); release != nil {
		st.Release = stepOf(release.GetStep())
		st.Release.Revision = release.GetRevision()
	}
	for _, refused := range m.GetRefused() {
		st.Refused = append(st.Refused, attemptOf(refused))
	}
	return st
}

func (s *space) ownState(prefix string) *move.State {
	return s.stateOf(state.AliasSelf, s.Home(prefix).Home, s.history(prefix).GetSteps(), s.own(prefix).stored.GetMove())
}

// attemptState is ownState for a new attempt. Its number is the time, unless that is not greater than all
// earlier numbers of the placement.
func (s *space) attemptState(prefix string, now int64) *move.State {
	st := s.ownState(prefix)
	st.Attempts = max(st.Attempts, uint64(max(now-1, s.history(prefix).GetTime())))
	return st
}

// peerState returns the state in a peer's record, with a chain that can be compared with this region's.
func (s *space) peerState(own *move.State, c *claim) *move.State {
	st := s.stateOf(c.by, c.home, c.stored.GetSteps(), c.stored.GetMove())
	st.Chain = own.Chain.Complete(st.Chain, maxSteps)
	return st
}

// replaces reports whether the chain of a claim replaces that of this region.
func (s *space) replaces(c *claim) bool {
	own := s.ownState(c.prefix)
	if s.history(c.prefix) == nil && stepFrom(c.stored, s.id(s.Home(c.prefix).Home)) == nil {
		return false
	}
	_, follows := own.Follow(s.peerState(own, c).Chain, 0)
	return follows
}

// moveState returns a copy of this region's state that the caller may change.
func (s *space) moveState(prefix string) *pb.MoveState {
	return cmp.Or(proto.CloneOf(s.own(prefix).stored.GetMove()), &pb.MoveState{})
}

// update returns the operation that stores this region's state. If the prefix has no placement yet, it
// gets a copy of the one that covers it.
func (s *space) update(prefix string, m *pb.MoveState, w record.Writer) (record.Op, error) {
	p, stored := s.Home(prefix), proto.CloneOf(s.own(prefix).stored)
	stored.Move = m
	return s.store(prefix, p, stored, w)
}

// store returns the operation that writes this region's record of a placement. That is a Placement followed
// by a StoredAdoption, which versions without adoption skip as unknown fields.
func (s *space) store(prefix string, p record.Placement, stored *pb.StoredAdoption, w record.Writer) (record.Op, error) {
	ns, home, own := s.FederatedNamespace, s.id(p.Home), s.own(prefix)
	value, err := proto.Marshal(&pb.Placement{Tenant: own.tenant, Namespace: ns.Namespace, Prefix: prefix, Home: hex.EncodeToString(home[:])})
	if err == nil {
		value, err = proto.MarshalOptions{}.MarshalAppend(value, stored)
	}
	op := &record.Place{
		Tenant: s.Space.Tenant, Namespace: s.Space.Namespace, UID: ns.Tenant, Name: ns.Namespace, Prefix: prefix, Home: home, From: s.id(p.From), Value: value, Writer: w,
	}
	if stored.GetMove() != nil {
		op.State, op.Revision = local.PlacementState(stored, p.Home == state.AliasSelf)|p.State&record.PlacementHandedOver, own.revision
	}
	return record.Op{Type: record.OpPlace, Place: op}, err
}

// stateAfter returns what remains of this region's state when it changes to the history of a claim, and
// whether that includes all of its changes. The state is nil for a placement outside the protocol.
func (s *space) stateAfter(c *claim) (m *pb.MoveState, handedOver bool, err error) {
	was := s.Home(c.prefix)
	if was.State == 0 && !s.tracked[c.prefix] && !ordered(c.stored) {
		return nil, false, nil
	}
	if m = s.moveState(c.prefix); c.stored.GetTime() == s.current(c.prefix).GetTime() {
		return m, was.State.Has(record.PlacementHandedOver), nil
	}
	row, _, err := state.ReadFederation(s.rows)
	if err != nil {
		return nil, false, err
	}
	released := m.GetRelease()
	handedOver = c.home != state.AliasSelf && released.GetIncarnation() == row.Incarnation && slices.ContainsFunc(c.stored.GetSteps(), func(step *pb.AdoptionStep) bool {
		return step.GetTime() == released.GetStep().GetTime() && len(step.GetAdopted()) > 0
	})
	own := s.stateOf(state.AliasSelf, was.Home, s.current(c.prefix).GetSteps(), m)
	if _, followed := own.Follow(s.peerState(own, c).Chain, 0); !followed || own.Vote == (move.Attempt{}) {
		m.Vote = nil
	}
	m.Release, m.FollowedAt = nil, 0
	if c.home != state.AliasSelf && c.home != was.Home && !handedOver && slices.ContainsFunc(c.stored.GetSteps(), func(step *pb.AdoptionStep) bool {
		return isTakeover(step) && !hasStep(s.current(c.prefix), step.GetTime())
	}) {
		var at record.Positions
		at, err = state.PositionsOf(s.rows)
		m.FollowedAt = at.Data
	}
	return m, handedOver, err
}

// become returns the operation that makes this region the home by the given steps.
func (s *space) become(prefix string, w record.Writer, steps ...*pb.AdoptionStep) (record.Op, error) {
	last, all := steps[len(steps)-1], slices.Concat(s.history(prefix).GetSteps(), steps)
	return s.place(&claim{by: state.AliasSelf, home: state.AliasSelf, from: s.aliasOf(last.GetFrom()), prefix: prefix, stored: &pb.StoredAdoption{
		Time: last.GetTime(), Principal: last.GetPrincipal(), Steps: all[max(0, len(all)-maxSteps):],
	}}, w)
}
