package registry

import (
	"cmp"
	"fmt"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// The candidate of a running rollout is the pending version of its policy. Reads of the policy do not show it, so a
// write must name its revision to replace it.

// Revision returns the revision at which the candidate was written. It does not change with the steps or with a retry.
func (r *RolloutView) Revision() uint64 { return candidateRevision(r.Record, r.ModifyRevision) }

// candidateRevision returns the revision of a rollout's candidate, given the revision of one version of its record.
// The first version cannot contain its own revision. Release 0.5.0 never stores one, and the ID takes its place.
func candidateRevision(m *pb.RolloutRecord, written uint64) uint64 {
	if m.GetStep() == 0 && m.GetState() == pb.RolloutState_ROLLOUT_STATE_RUNNING {
		return cmp.Or(m.GetRevision(), written)
	}
	return cmp.Or(m.GetRevision(), m.GetId())
}

// PendingRevision returns the revision that a write must expect while a rollout is running. It is 0 at other times.
func PendingRevision(s *pb.RolloutStatus) uint64 {
	if s.GetState() != pb.RolloutState_ROLLOUT_STATE_RUNNING && s.GetState() != pb.RolloutState_ROLLOUT_STATE_WAITING {
		return 0
	}
	return s.GetRevision()
}

// describe names the candidate in an error.
func (r *RolloutView) describe() string {
	text := fmt.Sprintf("revision %d by %s", r.Revision(), cmp.Or(r.Record.GetAuthor(), "an unknown author"))
	if r.Record.GetMessage() != "" {
		text += " (" + valid.Quote(r.Record.GetMessage()) + ")"
	}
	return text
}

// protectPending rejects a write of a policy that would discard a pending version without naming or repeating it.
// It also makes the transaction fail if the rollout differs from the view. The transaction must have no comparison yet
// other than that of the condition.
func protectPending(v *View, t *record.Txn, ref Ref, key record.Key, c Condition, repeats bool) error {
	if c.AtOnce && c.ExpectRevision == 0 && !c.CreateOnly {
		return nil // a rollback or a deletion must work during an outage, and the history keeps the version
	}
	r, ok := v.Rollout(ref)
	switch {
	case !ok || r.Promoted() || r.IsCopy():
	case c.ExpectRevision == r.Revision():
		t.Compare, t.Else = nil, nil
		guard(t, key, r.Record.GetBase())
	case r.Running() && !repeats:
		return errPending(r, c.CreateOnly)
	}
	guard(t, rolloutKey(key), v.WrittenAt(Ref{ref.NamespaceKey, record.KindRollout, rolloutKey(key).Name}))
	return nil
}

func errPending(r *RolloutView, create bool) error {
	kind, what := fault.Conflict, r.Policy().Kind.Name()+" "+r.Policy().Name
	if create {
		kind = fault.Exists
	}
	return fault.New(kind, "%s has a pending version: %s is rolling out", r.Policy(), r.describe()).WithRevision(r.Revision()).
		WithHint("`supercluster diff %s --level home` shows it; wait for the rollout, end it with `supercluster rollout stop %s`, "+
			"or name it with --if-revision %d in `put`, `rollback` or `delete`", what, what, r.Revision())
}

// checkControl rejects an action that is meant for another version than the candidate. A promotion skips the remaining
// steps, so only the author of the candidate may leave the revision out.
func (r *RolloutView) checkControl(action pb.RolloutAction, expect uint64, actor string) error {
	what := r.Policy().Kind.Name() + " " + r.Policy().Name
	switch {
	case expect != 0 && expect != r.Revision():
		return fault.New(fault.Conflict, "the new version of %s is %s, expected revision %d", r.Policy(), r.describe(), expect).
			WithHint("review it: supercluster diff %s --level home", what).WithRevision(r.Revision())
	case expect == 0 && action == pb.RolloutAction_ROLLOUT_ACTION_PROMOTE && !r.Promoted() && actor != r.Record.GetAuthor():
		return fault.Field("expect_revision", "is required to promote another author's version of %s, which is %s", r.Policy(), r.describe()).
			WithHint("review it with `supercluster diff %s --level home`, then add --if-revision %d", what, r.Revision())
	}
	return nil
}
