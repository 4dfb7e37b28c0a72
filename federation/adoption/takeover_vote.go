package adoption

import (
	"cmp"
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/internal/move"
	"supercluster/federation/local"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/upgrade/normalize"
)

// commit plans a step for every pending placement before it proposes any, so that a takeover does not
// begin with a part of its votes.
func (t *takeover) commit(ctx context.Context, plan func(*space, *survey, record.Writer) ([]record.Op, error)) (err error) {
	var ops []record.Op
	w := record.Writer{Time: t.cfg.Here.Now().UnixNano(), Actor: t.Principal, Message: "take over region " + t.cfg.Peers.Name(t.Region)}
	for i := 0; err == nil && i < len(t.pending); i++ {
		w.Time++ // it identifies the step
		err = t.read(t.pending[i].in, func(_ state.Reader, s *space) error {
			if !s.lostWith(s.Home(t.pending[i].call.GetPrefix()), s.aliasOf(t.Region[:]), state.AliasSelf) {
				return busy("a placement has just changed")
			}
			some, err := plan(s, t.pending[i], w)
			ops = append(ops, some...)
			return err
		})
	}
	for i := 0; err == nil && i < len(ops); i++ {
		if _, err = t.cfg.Here.Propose(ctx, ops[i]); local.TooLate(err) {
			return busy("a placement has just changed")
		}
	}
	return err
}

// stand asks the other regions for their votes.
func (t *takeover) stand(s *space, v *survey, w record.Writer) ([]record.Op, error) {
	prefix := v.call.GetPrefix()
	own, m := s.attemptState(prefix, w.Time), s.moveState(prefix)
	if own.Vote.Region == own.Self {
		return nil, nil
	}
	if err := own.Start(); err != nil {
		return nil, err
	}
	m.Attempts, m.Vote = int64(own.Attempts), &pb.MoveAttempt{Region: own.Self[:], Number: int64(own.Vote.Number), Lost: t.Region[:], Principal: t.Principal}
	op, err := s.update(prefix, m, w)
	return []record.Op{op}, err
}

func (t *takeover) withdraw(s *space, v *survey, w record.Writer) ([]record.Op, error) {
	m := s.moveState(v.call.GetPrefix())
	if s.aliasOf(m.GetVote().GetRegion()) != state.AliasSelf {
		return nil, nil
	}
	m.Vote = nil
	op, err := s.update(v.call.GetPrefix(), m, w)
	return []record.Op{op}, err
}

// take makes this region the home, if it has the votes or needs none.
func (t *takeover) take(s *space, v *survey, w record.Writer) ([]record.Op, error) {
	prefix, lost := v.call.GetPrefix(), s.aliasOf(t.Region[:])
	at, err := state.PositionsOf(s.rows)
	if err != nil {
		return nil, err
	}
	steps, err := s.stepsTo(&claim{home: state.AliasSelf, from: lost, prefix: prefix, stored: &pb.StoredAdoption{Principal: t.Principal}})
	if err != nil {
		return nil, err
	}
	own, step := s.attemptState(prefix, w.Time), steps[len(steps)-1]
	own.Local = at.Data
	if err := s.eachPlacing(lost, func(_ *record.Channel, f *record.FeedState) error {
		own.Revision = max(own.Revision, f.Revision)
		return nil
	}); err != nil {
		return nil, err
	}
	if step.Kind, err = t.decide(s, v, own); err != nil {
		return nil, err
	}
	step.Time, steps = int64(own.Chain.Head().ID.Number), []*pb.AdoptionStep{step}
	ops, err := s.recall(prefix, &pb.MoveConsent{})
	if release := s.own(prefix).release(); err == nil && release != nil { // the lost region may have accepted it
		var puts []record.TxnOp
		puts, err = s.keepAccepted(prefix, lost)
		ops, step.Adopted, steps = transactions(puts, w), nil, []*pb.AdoptionStep{release, step}
	}
	if err != nil {
		return nil, err
	}
	op, err := s.become(prefix, w, steps...)
	return append(ops, record.Op{Type: record.OpAdvance, Advance: &record.Advance{Revision: own.Revision, Writer: w}}, op), err
}

func (t *takeover) decide(s *space, v *survey, own *move.State) (pb.AdoptionStep_Kind, error) {
	if t.Force {
		return pb.AdoptionStep_KIND_FORCED, own.Force(nil)
	}
	if own.Vote.Region != own.Self {
		return 0, busy("the takeover is starting again")
	}
	var peers []move.State
	for _, c := range s.peerRecords(v.call.GetPrefix()) {
		if s.id(c.by) != t.Region && !t.cfg.Peers.IsGroup(s.id(c.by)) {
			peers = append(peers, *s.peerState(own, c))
		}
	}
	return pb.AdoptionStep_KIND_MAJORITY, own.TakeOver(peers, len(v.regions))
}

// keepAccepted sets aside what the lost target of a move wrote before all of its records had arrived here.
func (s *space) keepAccepted(prefix string, lost uint32) (puts []record.TxnOp, err error) {
	remote, _, err := state.LinkedTenant(s.rows, lost, s.Space.Tenant)
	released, seen := s.own(prefix).stored.GetMove().GetRelease().GetRevision(), map[record.Key]bool{}
	failed := s.eachPlacing(lost, func(c *record.Channel, f *record.FeedState) error {
		return eachImported(s.rows, lost, c.ID, &record.FeedKey{Tenant: remote, Namespace: s.FederatedNamespace.Namespace}, func(k *record.FeedKey, e *record.FeedEntry) {
			d := record.Dropped{
				Record: record.Key{Shard: record.ShardData, Tenant: s.Space.Tenant, Namespace: s.Space.Namespace, Kind: k.Kind, Name: k.Name},
				Alias:  lost, Incarnation: f.Position.Incarnation, Revision: e.Revision,
			}
			if err != nil || e.Revision <= released || !s.covers(prefix, k.Name) || seen[d.Key()] {
				return
			}
			own, found, getErr := state.Get(s.rows, d.Record, 0)
			err, seen[d.Key()] = getErr, true
			if !found || !normalize.SameValue(k.Kind, own.Value, e.Value) {
				puts = append(puts, record.TxnOp{Type: record.TxnPut, Key: d.Key(), Value: e.Value, Attributes: record.Attributes{Format: e.Attributes.Format}})
			}
		})
	})
	return puts, cmp.Or(err, failed)
}
