package adoption

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// maxPrefix is the greatest length of a prefix, and bounds that of a principal, in a call from a peer.
const maxPrefix = 512

// Answer answers the call rpc.Move of a peer.
func (a *Adopter) Answer(ctx context.Context, peer [16]byte, payload []byte) ([]byte, error) {
	call := &pb.MoveCall{}
	if proto.Unmarshal(payload, call) != nil || len(call.GetPrefix()) > maxPrefix || len(call.GetPrincipal()) > 2*maxPrefix {
		return nil, fault.New(fault.Invalid, "a call about a move is malformed")
	}
	var in Space
	if err := a.cfg.Here.Read(func(r state.Reader) error {
		alias, _, _, err := state.FindRegion(r, peer)
		return errors.Join(err, state.EachFederated(r, func(tenant, namespace uint32, ns *record.FederatedNamespace) error {
			if ns.Namespace != call.GetNamespace() {
				return nil
			}
			remote, linked, err := state.LinkedTenant(r, alias, tenant)
			if linked && remote == regionID(call.GetTenant()) {
				in = Space{tenant, namespace}
			}
			return err
		}))
	}); err != nil {
		return nil, err
	}
	if in == (Space{}) {
		return nil, fault.New(fault.NotFound, "region %s does not share namespace %q with region %s", a.self(), call.GetNamespace(), a.cfg.Peers.Name(peer)).
			WithHint("run `supercluster tenant link` and `supercluster namespace federate` in that region")
	}
	report, err := a.answer(ctx, peer, in, call)
	if err != nil {
		return nil, err
	}
	return local.Encode(report)
}

func (a *Adopter) self() string { return a.cfg.Peers.Name(a.cfg.Here.Identity.RegionID) }

// answer carries out a call of a peer or of this region. An error of the kind Busy passes by itself.
func (a *Adopter) answer(ctx context.Context, caller [16]byte, in Space, call *pb.MoveCall) (report *pb.MoveReport, err error) {
	if _, err := a.cfg.Here.Store.Linearize(ctx); err != nil {
		return nil, err
	}
	w := record.Writer{Time: a.cfg.Here.Now().UnixNano(), Actor: call.GetPrincipal(), Message: "move to region " + a.cfg.Peers.Name(regionID(call.GetTo()))}
	if caller != a.cfg.Here.Identity.RegionID {
		w.Actor += "@" + a.cfg.Peers.Name(caller)
	}
	var ops []record.Op
	err = a.read(in, func(_ state.Reader, s *space) (err error) {
		if report, err = a.report(s, s.aliasOf(caller[:]), call); err != nil || call.GetAction() == pb.MoveCall_ACTION_UNSPECIFIED {
			return err
		}
		if !report.GetAllowed() {
			return fault.New(fault.Denied, "region %s does not allow %s to move the homes of this tenant", a.self(), w.Actor).
				WithHint("share the tenant with `supercluster federation invite`, or list the caller under `operators` in that region")
		}
		if call.GetAction() == pb.MoveCall_ACTION_VOTE_ON_SECRETS {
			return nil
		}
		if err := cmp.Or(a.checkMover(caller, call), a.check(s, call, report)); err != nil {
			return err
		}
		ops, err = s.act(call, report, w)
		return err
	})
	if err == nil && call.GetAction() == pb.MoveCall_ACTION_VOTE_ON_SECRETS {
		call.To = caller[:]
		return report, a.storeSecretVote(ctx, in, call, pb.AdoptionStep_KIND_UNSPECIFIED)
	}
	for i := 0; err == nil && i < len(ops); i++ {
		if _, err = a.cfg.Here.Propose(ctx, ops[i]); local.TooLate(err) {
			err = busy("the placement has just changed in region %s", a.self())
		}
	}
	return report, err
}

func busy(format string, args ...any) error { return fault.New(fault.Busy, format, args...) }

func (a *Adopter) report(s *space, caller uint32, call *pb.MoveCall) (*pb.MoveReport, error) {
	prefix, from := call.GetPrefix(), s.aliasOf(call.GetFrom())
	p := s.Home(prefix)
	home := s.id(p.Home)
	out := &pb.MoveReport{
		Home: home[:], State: s.moveState(prefix), Allowed: caller == state.AliasSelf || a.operator(s, caller, call.GetPrincipal()),
		Silence: durationpb.New(a.silence(regionID(call.GetFrom()))), Positions: map[uint32]*pb.AdoptedPosition{}, Exports: map[string]uint32{}, Imports: map[string]uint32{},
	}
	for _, step := range s.current(prefix).GetSteps() {
		out.Steps = append(out.Steps, step.GetTime())
	}
	if adopted := s.current(prefix).GetTime(); len(out.Steps) == 0 && adopted != 0 { // by a release without steps
		out.Steps = []int64{adopted}
	}
	for _, other := range s.Placements {
		if other.Prefix != prefix && strings.HasPrefix(other.Prefix, prefix) {
			out.Nested = append(out.Nested, other.Prefix)
		}
	}
	err := s.eachChannel(from, func(c *record.Channel, f *record.FeedState) error {
		if c.Class.Places() || c.Class == record.ClassControl {
			out.Positions[c.ID] = &pb.AdoptedPosition{Incarnation: f.Position.Incarnation, Revision: f.Position.Sequence}
		}
		return nil
	})
	for alias := state.AliasSelf + 1; err == nil && int(alias) <= len(s.regions); alias++ {
		if id := hex.EncodeToString(s.regions[alias-1].ID[:]); !s.regions[alias-1].Removed {
			if out.Exports[id], err = s.exported(state.AliasSelf, alias, s.FederatedNamespace.Tenant, prefix); err == nil {
				out.Imports[id], _, err = s.imported(alias, prefix)
			}
		}
	}
	if err == nil {
		out.SecretVote, _, err = s.secretVote(regionID(call.GetFrom()))
	}
	if err == nil {
		out.Settled, err = s.quiet(p)
	}
	return out, err
}

// quiet reports whether the last change of a placement's home has had all of its effects in this region.
func (s *space) quiet(p record.Placement) (bool, error) {
	own := s.own(p.Prefix)
	quiet, err := s.settled(s.rows)
	if err != nil || !quiet || p.State.Has(record.PlacementHeld) || own.from != 0 && !own.arrived || own.stored.GetMove().GetFollowedAt() != 0 {
		return false, err
	}
	if stale, err := s.defers(p.Home); err != nil || stale {
		return false, err
	}
	err = state.EachRetained(s.rows, func(k record.Key, mark *record.Retention) error {
		quiet = quiet && (mark.DeletedBy != p.Home || p.From == 0 || (Space{k.Tenant, k.Namespace}) != s.Space || s.Home(k.Name).Prefix != p.Prefix)
		return nil
	})
	if err == nil && p.State.Has(record.PlacementHandedOver) {
		err = s.each(s.rows, p.Prefix, func(rec *record.Record) { quiet = quiet && rec.Origin != record.Origin{} })
	}
	return quiet, err
}

// obstacle returns why this region cannot take part in a move or a takeover, or "".
func (s *space) obstacle(asNewHome bool) (string, error) {
	row, _, err := state.ReadFederation(s.rows)
	if err != nil {
		return "", err
	}
	summary, err := state.Summarize(s.rows)
	switch {
	case row.Fence != record.FenceNone:
		return "is fenced", err
	case asNewHome && len(summary.Alarms) > 0:
		return "is out of disk space", err
	}
	return "", err
}

func (a *Adopter) checkObstacle(s *space, asNewHome bool) error {
	obstacle, err := s.obstacle(asNewHome)
	if err != nil || obstacle == "" {
		return err
	}
	return fault.New(fault.Conflict, "region %s %s; nothing was changed", a.self(), obstacle).WithHint("run `supercluster doctor` in that region")
}

// check fails unless this region can be the home or the target of a move.
func (a *Adopter) check(s *space, call *pb.MoveCall, report *pb.MoveReport) error {
	prefix, from, to := call.GetPrefix(), s.aliasOf(call.GetFrom()), s.aliasOf(call.GetTo())
	other := max(from, to)
	if min(from, to) != state.AliasSelf || from == to || s.regions[other-1].Removed {
		return fault.New(fault.Invalid, "the home and the target are not peers of each other, according to region %s", a.self())
	}
	if err := cmp.Or(a.checkObstacle(s, to == state.AliasSelf), a.checkOverlap(s, prefix)); err != nil {
		return err
	}
	if s.Home(prefix).Home != from || !report.GetSettled() || s.governing(other, prefix).by == 0 {
		return busy("region %s has not caught up with region %s", a.self(), a.name(s, other))
	}
	if whole, err := s.copyOf(other, prefix); err != nil || whole != everything {
		return cmp.Or(err, busy("region %s does not have all channels of region %s", a.self(), a.name(s, other)))
	}
	if from == state.AliasSelf {
		return s.checkRollouts(prefix)
	}
	var stranger *record.Record
	err := s.each(s.rows, prefix, func(rec *record.Record) {
		if rec.Origin.Home != s.id(from) {
			stranger = rec
		}
	})
	if err != nil || stranger == nil {
		return err
	}
	return fault.New(fault.Conflict, "region %s has a %s %q that is not a copy from the home", a.self(), stranger.Key.Kind.Name(), stranger.Key.Name).
		WithHint("`supercluster federation status` in that region shows how to delete or discard it")
}

// checkOverlap fails while some of the same names, or those around them, are moving.
func (a *Adopter) checkOverlap(s *space, prefix string) error {
	for _, p := range s.Placements {
		overlaps := strings.HasPrefix(p.Prefix, prefix) || p.Prefix == s.Home(prefix).Prefix
		if release := s.own(p.Prefix).release(); overlaps && release != nil {
			return a.errMoving(s, p.Prefix, release)
		}
	}
	return nil
}

func (a *Adopter) errMoving(s *space, prefix string, release *pb.AdoptionStep) error {
	return fault.New(fault.Conflict, "%s is already moving to region %s", s.describe(prefix), a.cfg.Peers.Name(regionID(release.GetHome()))).
		WithHint("wait for that move; if its target is lost, run `supercluster region adopt` in the home")
}

func (s *space) describe(prefix string) string {
	if prefix == "" {
		return "namespace " + s.FederatedNamespace.Namespace
	}
	return fmt.Sprintf("prefix %q of namespace %s", prefix, s.FederatedNamespace.Namespace)
}

// checkRollouts fails while a policy has a new version that exists only in this region.
func (s *space) checkRollouts(prefix string) error {
	var running string
	err := state.EachRecord(s.rows, s.records(record.KindRollout, record.ScopeRegion, ""), 0, func(rec *record.Record) bool {
		rollout := &pb.RolloutRecord{}
		_, name, _ := strings.Cut(rec.Key.Name, "/")
		if s.covers(prefix, name) && proto.Unmarshal(rec.Value, rollout) == nil &&
			(rollout.GetState() == pb.RolloutState_ROLLOUT_STATE_RUNNING || rollout.GetState() == pb.RolloutState_ROLLOUT_STATE_WAITING) {
			running = rec.Key.Name
		}
		return running == ""
	})
	if err != nil || running == "" {
		return err
	}
	return fault.New(fault.Conflict, "the rollout of %s is in progress", running).WithHint("wait for it, or end it with `supercluster rollout`")
}

// act returns the operations of a call that has passed the checks, and adds their effect to the report.
func (s *space) act(call *pb.MoveCall, report *pb.MoveReport, w record.Writer) ([]record.Op, error) {
	prefix, isHome := call.GetPrefix(), s.aliasOf(call.GetFrom()) == state.AliasSelf
	switch action := call.GetAction(); {
	case action == pb.MoveCall_ACTION_CHECK:
		return nil, nil
	case s.history(prefix).GetTime() != call.GetHead():
		return nil, busy("the home and the target have different histories of the placement")
	case action == pb.MoveCall_ACTION_PREPARE && !isHome:
		return s.prepare(call, w)
	case action != pb.MoveCall_ACTION_RELEASE || !isHome:
		return nil, fault.New(fault.Unsupported, "this region cannot take the action %d of a move", action)
	}
	own := s.attemptState(prefix, w.Time)
	if err := own.Offer(regionID(call.GetTo())); err != nil {
		return nil, err
	}
	report.State.Attempts, report.State.Release = int64(own.Attempts), &pb.MoveRelease{Step: &pb.AdoptionStep{
		Kind: pb.AdoptionStep_KIND_MOVE, From: call.GetFrom(), Home: call.GetTo(), Time: int64(own.Release.ID.Number), Principal: w.Actor,
	}}
	op, err := s.update(prefix, report.GetState(), w)
	return []record.Op{op}, err
}

// prepare recalls most request IDs before writers have to wait, and stores the consent to a move. Without
// that, a home could give its records to a region in which the operator has no rights.
func (s *space) prepare(call *pb.MoveCall, w record.Writer) ([]record.Op, error) {
	consent, err := s.consent(call.GetPrefix())
	if err != nil {
		return nil, err
	}
	consent.From, consent.Head = call.GetFrom(), call.GetHead()
	ops, err := s.recall(call.GetPrefix(), consent)
	if err != nil {
		return nil, err
	}
	value, err := local.Encode(consent)
	put := record.TxnOp{Type: record.TxnPut, Key: s.consentKey(call.GetPrefix()), Value: value}
	return append(ops, record.Op{Type: record.OpTxn, Txn: &record.Txn{Writer: w, Then: []record.TxnOp{put}}}), err
}

func (in Space) consentKey(prefix string) record.Key {
	return record.Key{Kind: record.KindSetting, Scope: record.ScopeRegion, Name: fmt.Sprintf("move/%d/%d/%s", in.Tenant, in.Namespace, prefix)}
}

func (s *space) consent(prefix string) (*pb.MoveConsent, error) {
	consent := &pb.MoveConsent{}
	rec, _, err := state.Get(s.rows, s.consentKey(prefix), 0)
	return consent, errors.Join(err, proto.Unmarshal(rec.Value, consent))
}
