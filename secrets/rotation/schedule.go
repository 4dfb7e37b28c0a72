package rotation

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/registry/secretspec"
)

// The functions in this file derive the schedule of a secret from its metadata. The zero time means
// never.

const (
	firstBackoff = time.Second
	maxBackoff   = 5 * time.Minute
	// sealedPause is the time between attempts while the leader is sealed.
	sealedPause = 2 * time.Second
)

// atOnce is a time in the past.
var atOnce = time.Unix(0, 0)

// external reports whether a secret's method changes another system.
func external(m *pb.Secret) bool {
	return m.GetRotation().GetPostgres() != nil || m.GetRotation().GetWebhook() != nil
}

// withdrawn reports whether a user has deleted or destroyed the current version.
func withdrawn(m *pb.Secret) bool {
	state := secretspec.Version(m, 0).GetState()
	return state == secretspec.Deleted || state == secretspec.Destroyed
}

// rotationDue returns the time of the next rotation. It counts from the last one, so periods that
// were missed cause a single rotation.
func rotationDue(m *pb.Secret) time.Time {
	status, every := m.GetStatus(), m.GetRotation().GetEvery()
	switch {
	case m.GetRotation() == nil || withdrawn(m):
		return time.Time{}
	case status.GetRotation().GetPending() != "":
		return status.GetRotation().GetAttempted().AsTime()
	case every == nil:
		return time.Time{}
	case status.GetVersion() == 0:
		return status.GetCreated().AsTime()
	}
	return cmp.Or(status.GetRotation().GetLast(), status.GetCreated()).AsTime().Add(every.AsDuration())
}

// retirementDue returns the time at which old credentials next need attention.
func retirementDue(m *pb.Secret) (due time.Time) {
	if !external(m) {
		return due
	}
	status, versions := m.GetStatus().GetRotation(), m.GetStatus().GetVersions()
	unrevoked := func(v *pb.SecretVersion) bool { return secretspec.Unrevoked(m, v) }
	// A new version may have ended an old credential or brought one back.
	if len(status.GetAbandoned()) > 0 || status.GetCheckedVersion() != m.GetStatus().GetVersion() && slices.ContainsFunc(versions, unrevoked) {
		return atOnce
	}
	due = leakTime(m)
	if status.GetCleanup() != nil {
		due = lifecycle.Earliest(due, status.GetCleanup().AsTime())
	}
	for _, v := range versions {
		if unrevoked(v) && v.GetValidUntil() != nil {
			due = lifecycle.Earliest(due, v.GetValidUntil().AsTime())
		}
	}
	return due
}

// workDue returns the time of the next attempt at either task.
func workDue(m *pb.Secret) time.Time {
	due, status := lifecycle.Earliest(rotationDue(m), retirementDue(m)), m.GetStatus().GetRotation()
	if due.IsZero() || status.GetFailures() == 0 {
		return due
	}
	return later(due, status.GetAttempted().AsTime().Add(backoff(status.GetFailures())))
}

// obsoleteFailure reports whether the work that failed is no longer due, for example because the
// schedule has changed, so that no retry would clear the error.
func obsoleteFailure(m *pb.Secret) bool {
	status := m.GetStatus().GetRotation()
	return status.GetFailures() > 0 && !reached(lifecycle.Earliest(rotationDue(m), retirementDue(m)), status.GetAttempted().AsTime())
}

// backoff returns the pause after at least one failure.
func backoff(failures uint32) time.Duration {
	return retry.Pause(firstBackoff, maxBackoff, int(failures))
}

// nextTime returns the value for `status.rotation.next`.
func nextTime(m *pb.Secret) *timestamppb.Timestamp {
	if m.GetStatus().GetRotation().GetFailures() > 0 {
		return timestamp(workDue(m))
	}
	return timestamp(rotationDue(m))
}

// wakeTime returns the time at which the leader must next look at a secret.
func wakeTime(m *pb.Secret) time.Time {
	switch status := m.GetStatus().GetRotation(); {
	case m.GetStatus().GetHome() != "", m.GetStatus().GetSuccessor() != "":
		return time.Time{}
	case m.GetRotation() == nil && status.GetPending() != "", obsoleteFailure(m), !proto.Equal(status.GetNext(), nextTime(m)):
		return atOnce // the status is outdated
	}
	return workDue(m)
}

func reached(due, now time.Time) bool { return !due.IsZero() && !due.After(now) }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

func timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}
