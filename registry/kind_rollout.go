package registry

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// WantsRollout reports whether a resource is a traffic policy with `rollout`. What its write does depends on the view being current.
func WantsRollout(in *pb.Resource) bool {
	p, ok := ResourceRecord(in).(TrafficPolicy)
	return ok && p.GetRollout() != nil
}

// RollsOut reports whether an operation of PutResourceOp leaves the write of its policy to a rollout.
func RollsOut(op record.Op) bool {
	return op.Txn != nil && len(op.Txn.Then) > 0 && op.Txn.Then[0].Key.Kind == record.KindRollout
}

// rolloutKey returns the key of the rollout of a policy.
func rolloutKey(key record.Key) record.Key {
	return namespaceIDs{key.Tenant, key.Namespace}.key(record.KindRollout, rolloutName(key.Kind, key.Name))
}

// guard makes a transaction depend on the revision of a record, or with 0 on its absence, unless it does already.
func guard(t *record.Txn, k record.Key, revision uint64) {
	if slices.ContainsFunc(t.Compare, func(c record.Compare) bool { return c.Key == k && c.Number == revision }) {
		return
	}
	c := absent(k)
	if revision != 0 {
		c = unchanged(k, revision)
	}
	t.Compare, t.Else = append(t.Compare, c), append(t.Else, peek(k))
}

// PinPolicy makes a transaction fail if a policy differs from the view, or has a rollout that the view
// lacks. The steps of a known rollout do not matter.
func PinPolicy(v *View, t *record.Txn, ref Ref) error {
	key, err := ResourceKey(v, ref)
	if err != nil {
		return err
	}
	guard(t, key, v.WrittenAt(ref))
	if _, ok := v.Rollout(ref); !ok {
		guard(t, rolloutKey(key), 0)
	}
	return nil
}

// stage changes the put of a traffic policy into the start of a rollout, if the policy asks for one and differs from the stable version.
// Any other put that protectPending allows ends the rollout of the policy.
func stage(v *View, t *record.Txn, c Condition) error {
	key, value := t.Then[0].Key, t.Then[0].Value
	p, ok := decodePolicy(key.Kind.Name(), value)
	if !ok {
		return fault.New(fault.Internal, "cannot decode %s", thing(key))
	}
	in, _ := v.NamespaceNamed(key.Tenant, key.Namespace)
	ref := Ref{in, key.Kind, key.Name}
	stable, exists := findPolicy[*PolicyView](v, key.Kind, in.Tenant, in.Namespace, key.Name)
	last, ok := v.Rollout(ref)
	repeats := ok && !last.Promoted() && proto.Equal(last.Candidate.Policy, p)
	if err := protectPending(cmp.Or(c.committed, v), t, ref, key, c, repeats); err != nil {
		return err
	}
	if c.AtOnce || p.GetRollout() == nil || exists && sameSettings(stable.Policy, p) {
		t.Then = append(t.Then, remove(rolloutKey(key)))
		return nil
	}
	if exists && stable.Target != in.targetOf(p.GetTarget()) {
		return fault.Field(key.Kind.Name()+".target", "is currently %s, and a rollout cannot change it", stable.Target).
			WithHint("create a policy with a different name for the new target, or apply this policy with `supercluster apply --at-once`")
	}
	if !exists && mayProtect(key.Kind) && (c.firstRoute || v.lacksTarget(in.targetOf(p.GetTarget()))) {
		promoted := newRollout(v, ref, value, t.Writer) // scripts wait for a rollout
		promoted.State, promoted.Reason = pb.RolloutState_ROLLOUT_STATE_PROMOTED, reasonNewTarget
		guard(t, key, 0)
		stored, err := encode(promoted)
		t.Then = append(t.Then, put(rolloutKey(key), stored))
		return err
	}
	if repeats && last.Running() {
		t.Then = []record.TxnOp{get(rolloutKey(key))} // the rollout goes on
		return nil
	}
	if repeats {
		return fault.New(fault.Conflict, "this version of %s was rolled back: %s", ref, last.Record.GetReason()).
			WithHint("change the policy, or retry the rollout: supercluster rollout retry %s %s", key.Kind.Name(), key.Name)
	}
	guard(t, key, v.WrittenAt(ref))
	stored, err := encode(newRollout(v, ref, value, t.Writer))
	t.Then = []record.TxnOp{put(rolloutKey(key), stored)}
	return err
}

// sameSettings reports whether two versions of a policy differ in `rollout` at most.
func sameSettings(a, b TrafficPolicy) bool {
	bare := func(p TrafficPolicy) proto.Message {
		m := proto.Clone(p).ProtoReflect()
		m.Clear(m.Descriptor().Fields().ByName("rollout"))
		return m.Interface()
	}
	return proto.Equal(bare(a), bare(b))
}

// newRollout returns a rollout before its first step. Its id is above the revision, and so the id, of the one that it replaces.
func newRollout(v *View, of Ref, candidate []byte, by record.Writer) *pb.RolloutRecord {
	return &pb.RolloutRecord{
		Id: v.at.Of(record.ShardData) + 1, Candidate: candidate, Base: v.WrittenAt(of), Author: by.Actor, Message: by.Message,
		State: pb.RolloutState_ROLLOUT_STATE_RUNNING, Since: timestamppb.New(time.Unix(0, by.Time)),
	}
}

// Ended returns the record of the rollout in a final state.
func (r *RolloutView) Ended(state pb.RolloutState, reason string) *pb.RolloutRecord {
	next := proto.CloneOf(r.Record)
	next.State, next.Reason, next.Canaries = state, reason, nil
	return next
}

// UpdateRolloutOp replaces the record of a rollout, unless that changed since the view. A promotion writes the policy in the same
// revision, so no canary returns to the old version in between.
func UpdateRolloutOp(v *View, r *RolloutView, next *pb.RolloutRecord, w Write) (record.Op, error) {
	key, err := ResourceKey(v, r.Policy())
	if err = cmp.Or(err, w.check()); err != nil {
		return record.Op{}, err
	}
	next = proto.CloneOf(next)
	next.Since, next.Revision = timestamppb.New(time.Unix(0, w.Writer.Time)), r.Revision()
	stored, err := encode(next)
	op := w.txn(key.Tenant, record.ShardData, nil, []record.TxnOp{put(rolloutKey(key), stored)}, nil)
	guard(op.Txn, rolloutKey(key), r.ModifyRevision)
	if next.GetState() == pb.RolloutState_ROLLOUT_STATE_PROMOTED {
		guard(op.Txn, key, v.WrittenAt(r.Policy()))
		op.Txn.Then = append(op.Txn.Then, put(key, next.GetCandidate()))
	}
	return op, err
}

// ControlRolloutOp stops, promotes, retries or discards the rollout of a policy. If it is in that state already, the operation changes nothing.
// Unless expect is 0, the candidate must have that revision.
func ControlRolloutOp(v *View, of Ref, action pb.RolloutAction, expect uint64, w Write) (record.Op, error) {
	key, err := ResourceKey(v, of)
	if err = cmp.Or(err, w.check()); err != nil {
		return record.Op{}, err
	}
	r, ok := v.Rollout(of)
	if !ok {
		return record.Op{}, fault.New(fault.NotFound, "%s has no rollout", of).WithHint("list them: supercluster rollout status")
	}
	if r.IsCopy() {
		return record.Op{}, fault.New(fault.NotHome, "the rollout of %s is stored in the group", of).WithHint("allow forwarding")
	}
	if err := r.checkControl(action, expect, w.Writer.Actor); err != nil {
		return record.Op{}, err
	}
	stop, promote := action == pb.RolloutAction_ROLLOUT_ACTION_STOP, action == pb.RolloutAction_ROLLOUT_ACTION_PROMOTE
	by := " by " + w.Writer.Actor
	if w.Writer.Message != "" {
		by += ": " + w.Writer.Message
	}
	switch {
	case action == pb.RolloutAction_ROLLOUT_ACTION_DISCARD:
		op := w.txn(key.Tenant, record.ShardData, nil, []record.TxnOp{remove(rolloutKey(key))}, nil)
		guard(op.Txn, rolloutKey(key), r.ModifyRevision)
		return op, nil
	case r.Promoted() && !promote:
		return record.Op{}, fault.New(fault.Conflict, "the new version of %s has already been promoted", of).
			WithHint("`supercluster history %s %s` lists earlier versions, and `supercluster rollback` restores one", of.Kind.Name(), of.Name)
	case r.Promoted(), stop && !r.Running(), !stop && !promote && r.Running():
		op := w.txn(key.Tenant, record.ShardData, nil, []record.TxnOp{get(rolloutKey(key))}, nil)
		guard(op.Txn, rolloutKey(key), r.ModifyRevision)
		return op, nil
	case stop:
		return UpdateRolloutOp(v, r, r.Ended(pb.RolloutState_ROLLOUT_STATE_STOPPED, "stopped"+by), w)
	}
	// Another policy may have taken the target since the rollout ended.
	if _, _, err := PutResourceOp(v, ResourceOf(of.Kind, r.Candidate.Policy), Condition{AtOnce: true}, w); err != nil {
		return record.Op{}, err
	}
	if promote {
		return UpdateRolloutOp(v, r, r.Ended(pb.RolloutState_ROLLOUT_STATE_PROMOTED, "promoted"+by), w)
	}
	return UpdateRolloutOp(v, r, newRollout(v, of, r.Record.GetCandidate(), r.Writer()), w)
}

// Writer says who wrote the candidate, and why.
func (r *RolloutView) Writer() record.Writer {
	return record.Writer{Actor: r.Record.GetAuthor(), Message: r.Record.GetMessage()}
}

// CandidateAnswer returns the candidate as the resource API would show it, that is without secrets.
func CandidateAnswer(v *View, r *RolloutView) (*pb.Resource, error) {
	of := r.Policy()
	return ResourceAnswer(v, of.NamespaceKey, nil, &record.Record{
		Key: record.Key{Kind: of.Kind, Name: of.Name}, Value: r.Record.GetCandidate(), Attributes: record.Attributes{Writer: r.Writer()},
	})
}
