package registry

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// Version is an entry in the history of a record.
type Version struct {
	record.Record
	// Candidate is set for a version of a traffic policy that was written for a rollout, and has not been promoted.
	Candidate *pb.CandidateState
}

// RolloutKeyOf returns the key under which the candidates of a record are stored. Only traffic policies have one.
func RolloutKeyOf(key record.Key) (record.Key, bool) {
	if !IsTrafficKind(key.Kind) {
		return record.Key{}, false
	}
	return rolloutKey(key), true
}

// Versions merges the stored versions of a record with the candidates in the stored versions of its rollout. All
// lists are newest first. A promoted candidate appears only as the version that its promotion wrote.
func Versions(key record.Key, stored, rollout []record.Record) ([]Version, error) {
	all, err := candidates(key, rollout)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(v Version) bool { return v.Candidate == nil })
	for _, rec := range stored {
		all = append(all, Version{Record: rec})
	}
	slices.SortStableFunc(all, func(a, b Version) int { return cmp.Compare(b.ModifyRevision, a.ModifyRevision) })
	return all, nil
}

// candidates returns one version for each candidate, in the last state of its rollout.
func candidates(key record.Key, rollout []record.Record) (all []Version, _ error) {
	var newer *pb.RolloutRecord
	for i, row := range rollout {
		m := &pb.RolloutRecord{}
		if err := proto.Unmarshal(row.Value, m); err != nil {
			return nil, fault.Wrap(fault.Corrupt, err, "cannot decode %s", thing(row.Key))
		}
		if row.Deleted || m.GetBase() == copiedBase {
			continue
		}
		revision := candidateRevision(m, row.ModifyRevision)
		if newer == nil || m.GetId() != newer.GetId() && revision != all[len(all)-1].ModifyRevision {
			rec := record.Record{Key: key, Value: m.GetCandidate(), ModifyRevision: revision}
			all = append(all, Version{rec, candidateState(m.GetState(), i == 0)})
		}
		// The oldest row of a candidate has the time at which it was written.
		all[len(all)-1].Attributes.Writer = record.Writer{Actor: m.GetAuthor(), Message: m.GetMessage(), Time: m.GetSince().AsTime().UnixNano()}
		newer = m
	}
	return all, nil
}

// candidateState converts the last state of a rollout. It returns nil for one that was promoted.
func candidateState(state pb.RolloutState, current bool) *pb.CandidateState {
	switch {
	case state == pb.RolloutState_ROLLOUT_STATE_PROMOTED:
		return nil
	case state == pb.RolloutState_ROLLOUT_STATE_ROLLED_BACK:
		return pb.CandidateState_CANDIDATE_STATE_ROLLED_BACK.Enum()
	case state == pb.RolloutState_ROLLOUT_STATE_STOPPED:
		return pb.CandidateState_CANDIDATE_STATE_STOPPED.Enum()
	case current:
		return pb.CandidateState_CANDIDATE_STATE_PENDING.Enum()
	default:
		return pb.CandidateState_CANDIDATE_STATE_DISCARDED.Enum()
	}
}
