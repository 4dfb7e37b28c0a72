package adoption

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/internal/move"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	// acceptWithin is how long a target waits for the last changes of the home before it refuses a move.
	acceptWithin = 30 * time.Second
	// voteWithin is how long a candidate keeps the votes of a takeover that it does not complete.
	voteWithin = time.Minute
)

// planMoves finds the next step of the moves and takeovers in a namespace.
func (d *round) planMoves(s *space) error {
	if len(s.tracked) == 0 {
		return nil
	}
	for _, p := range s.Placements {
		if err := d.split(s, p.Home, p.Prefix); err != nil || len(d.ops) > 0 {
			return err
		}
		if !s.tracked[p.Prefix] {
			continue
		}
		for _, step := range []func(*space, record.Placement) error{d.refresh, d.seal, d.observe, d.answerRelease, d.support} {
			if err := step(s, p); err != nil || len(d.ops) > 0 {
				return err
			}
		}
	}
	return nil
}

func (d *round) add(op record.Op, err error) error {
	d.ops = append(d.ops, op)
	return err
}

// waited returns the time since this node first waited for an attempt.
func (d *round) waited(a move.Attempt) time.Duration {
	if d.waits = true; d.since[a].IsZero() {
		d.since[a] = time.Now()
	}
	return time.Since(d.since[a])
}

// split creates a placement that a region has split off from one of this region's, in order to move it.
// That must precede any change of the shorter prefix, which no longer applies to those names.
func (d *round) split(s *space, by uint32, prefix string) error {
	for _, c := range s.unknown {
		if s.Home(c.prefix).Prefix != prefix || c.by != by && (by != state.AliasSelf || !s.missedByTakeover(c)) {
			continue
		}
		key := record.Key{Kind: record.KindPlacement, Scope: record.ScopeRegion, Name: fmt.Sprintf("%x/%s/%s", s.FederatedNamespace.Tenant, s.FederatedNamespace.Namespace, c.prefix)}
		if deleted, err := state.ChangedSince(s.rows, key, c.revision); err != nil {
			return err
		} else if !deleted {
			return d.add(s.update(c.prefix, s.moveState(prefix), d.writer("split off for a move")))
		}
	}
	return nil
}

// missedByTakeover reports whether a lost home had split off a prefix that the takeover did not know. The
// regions that have the prefix can follow the takeover only when the home has it too.
func (s *space) missedByTakeover(c *claim) bool {
	return slices.ContainsFunc(s.current(c.prefix).GetSteps(), func(step *pb.AdoptionStep) bool {
		lost := regionID(step.GetFrom())
		return isTakeover(step) && !hasStep(c.stored, step.GetTime()) && (s.id(c.by) == lost || stepFrom(c.stored, lost) != nil)
	})
}

// refresh copies the steps that this region has missed from the record of the home.
func (d *round) refresh(s *space, p record.Placement) error {
	theirs := s.governing(p.Home, p.Prefix)
	if s.history(p.Prefix) == s.current(p.Prefix) {
		d.waits = d.waits || theirs.home == p.Home && theirs.stored.GetTime() > s.current(p.Prefix).GetTime() // its records are under way
		return nil
	}
	if theirs.from > state.AliasSelf && theirs.from != p.Home {
		p.From = theirs.from
	}
	return d.add(s.place(&claim{home: p.Home, from: p.From, prefix: p.Prefix, stored: theirs.stored}, d.writer("copied the history from the home")))
}

// seal adds to this region's release how far the target must import. That is known only after the
// release has stopped the writes.
func (d *round) seal(s *space, p record.Placement) error {
	m := s.moveState(p.Prefix)
	release := m.GetRelease()
	if release == nil || release.GetIncarnation() > 0 {
		return nil
	}
	at, err := state.PositionsOf(s.rows)
	if err != nil {
		return err
	}
	release.Revision, release.Sequences = at.Data, map[uint32]uint64{}
	if err := s.eachPlacing(state.AliasSelf, func(c *record.Channel, f *record.FeedState) error {
		release.Incarnation, release.Sequences[c.ID] = f.Position.Incarnation, f.Position.Sequence
		return nil
	}); err != nil {
		return err
	}
	return d.add(s.update(p.Prefix, m, d.writer("all changes are exported")))
}

// observe ends a release that its target has refused, and a vote whose takeover has failed.
func (d *round) observe(s *space, p record.Placement) error {
	m := s.moveState(p.Prefix)
	if m.GetRelease() == nil && m.GetVote() == nil {
		return nil
	}
	own, peers := s.ownState(p.Prefix), s.peerRecords(p.Prefix)
	for _, c := range peers {
		own.Observe(s.peerState(own, c))
	}
	if own.Vote.Region == own.Self {
		if d.waited(own.Vote) > voteWithin || d.silence(regionID(m.GetVote().GetLost())) < silence {
			own.Withdraw()
		}
	} else if !slices.ContainsFunc(peers, func(c *claim) bool { return s.id(c.by) == own.Vote.Region }) {
		own.Vote = move.Attempt{} // the candidate was removed
	}
	switch {
	case m.GetRelease() != nil && own.Release.ID == move.Attempt{}:
		m.Release = nil
		return d.add(s.update(p.Prefix, m, d.writer("the target has refused the move")))
	case m.GetVote() != nil && own.Vote == move.Attempt{}:
		m.Vote = nil
		return d.add(s.update(p.Prefix, m, d.writer("the takeover was abandoned")))
	}
	return nil
}

// answerRelease accepts or refuses a move to this region.
func (d *round) answerRelease(s *space, p record.Placement) error {
	for _, c := range s.peerRecords(p.Prefix) {
		if c.prefix != p.Prefix || s.aliasOf(c.release().GetHome()) != state.AliasSelf || s.aliasOf(c.release().GetFrom()) != c.by {
			continue
		}
		own := s.ownState(p.Prefix)
		home, refusing := s.peerState(own, c), *own
		if refusing.Refuse(home); slices.Equal(refusing.Refused, own.Refused) {
			continue // it has been answered
		}
		reason, err := d.accept(s, c, own, home)
		if err != nil || reason == "" {
			return err
		}
		m := s.moveState(p.Prefix)
		m.Refused = append(slices.DeleteFunc(m.Refused, func(a *pb.MoveAttempt) bool { return bytes.Equal(a.GetRegion(), home.Self[:]) }),
			&pb.MoveAttempt{Region: home.Self[:], Number: c.release().GetTime(), Reason: reason})
		w := d.writer("refused a move")
		d.ops = append(d.ops, record.Op{Type: record.OpTxn, Txn: &record.Txn{Writer: w, Then: []record.TxnOp{{Type: record.TxnDelete, Key: s.consentKey(p.Prefix)}}}})
		return d.add(s.update(p.Prefix, m, w))
	}
	return nil
}

// accept plans the acceptance of a release once its changes have arrived, or returns why it must be refused.
func (d *round) accept(s *space, c *claim, own, home *move.State) (refusal string, err error) {
	release := c.stored.GetMove().GetRelease()
	consent, err := s.consent(c.prefix)
	if err != nil {
		return "", err
	}
	if s.Home(c.prefix).Home != c.by || s.aliasOf(consent.GetFrom()) != c.by || consent.GetHead() != c.stored.GetTime() {
		return "it had not agreed to this move", nil
	}
	if release.GetRevision() > record.MaxRevision/2 {
		return "the revision of the home leaves no room for takeovers", nil
	}
	if d.waited(home.Release.ID) > acceptWithin {
		return "the last changes of the home did not arrive in time", nil
	}
	if obstacle, err := s.obstacle(true); err != nil || obstacle != "" {
		return "it " + obstacle, err
	}
	if whole, err := s.copyOf(c.by, c.prefix); err != nil || whole != everything {
		return "its copy has become partial", err
	}
	if arrived, err := state.ImportedThrough(s.rows, c.by, release.GetIncarnation(), release.GetSequences()); err != nil || !arrived {
		return "", err
	}
	if proved, refusal, err := s.prove(c.by, c.prefix); !proved {
		return refusal, err
	}
	step := proto.CloneOf(release.GetStep())
	step.Kind, step.Adopted = pb.AdoptionStep_KIND_MOVE, map[uint32]*pb.AdoptedPosition{}
	err = s.eachPlacing(c.by, func(channel *record.Channel, f *record.FeedState) error {
		if step.Adopted[channel.ID] = (&pb.AdoptedPosition{Incarnation: release.GetIncarnation(), Revision: release.GetRevision()}); f.Position.Incarnation != release.GetIncarnation() {
			refusal = "the home was restored in the meantime"
		}
		return nil
	})
	if own.Revision = release.GetRevision(); err != nil || refusal != "" || !own.Accept(home) {
		return refusal, err
	}
	w := d.writer("accepted a move")
	if d.ops, err = s.recall(c.prefix, consent); err != nil {
		return "", err
	}
	d.ops = append(d.ops, record.Op{Type: record.OpAdvance, Advance: &record.Advance{Revision: own.Revision, Writer: w}})
	return "", d.add(s.become(c.prefix, w, step))
}

// support votes for a takeover that an operator has requested, unless this region hears the lost one.
func (d *round) support(s *space, p record.Placement) error {
	for _, c := range s.peerRecords(p.Prefix) {
		vote := c.stored.GetMove().GetVote()
		if vote == nil || c.prefix != p.Prefix || s.own(p.Prefix).stored.GetMove().GetVote() != nil {
			continue
		}
		own, lost := s.ownState(p.Prefix), s.aliasOf(vote.GetLost())
		if own.Support(s.peerState(own, c)); own.Vote == (move.Attempt{}) || lost <= state.AliasSelf || !s.lostWith(p, lost, c.by) {
			continue
		}
		if d.waits = true; d.silence(s.id(lost)) >= silence && d.operator(s, c.by, vote.GetPrincipal()) {
			m := s.moveState(p.Prefix)
			m.Vote = vote
			return d.add(s.update(p.Prefix, m, d.writer("voted for a takeover")))
		}
	}
	return nil
}

// lostWith reports whether a candidate can take a placement over from a lost region: that is its home, or
// the candidate had released the placement to it.
func (s *space) lostWith(p record.Placement, lost, candidate uint32) bool {
	return p.Home == lost || p.Home == candidate && s.aliasOf(s.governing(candidate, p.Prefix).release().GetHome()) == lost
}

// peerRecords returns the placement of a prefix in each peer that federates the namespace.
func (s *space) peerRecords(prefix string) (all []*claim) {
	for alias := state.AliasSelf + 1; int(alias) <= len(s.regions); alias++ {
		if c := s.governing(alias, prefix); c.by != 0 {
			all = append(all, c)
		}
	}
	return all
}

// Expects reports whether this region has ever taken part in a move or a takeover, or has agreed to.
func (a *Adopter) Expects() (expects bool) {
	_ = a.cfg.Here.Read(func(r state.Reader) error { // Duty reports a failing store
		consents, err := state.ReadRange(r, record.Range{Kind: record.KindSetting, Scope: record.ScopeRegion, From: "move/", To: record.PrefixEnd("move/"), Limit: 1, KeysOnly: true}, 0)
		if expects = a.hurry || len(consents.Records) > 0; err != nil || expects {
			return err
		}
		return state.EachFederated(r, func(_, _ uint32, ns *record.FederatedNamespace) error {
			expects = expects || slices.ContainsFunc(ns.Placements, func(p record.Placement) bool { return p.State != 0 })
			return nil
		})
	})
	return expects
}
