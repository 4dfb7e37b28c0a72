package rotation

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// Copies describes the copies of secrets in other regions. Package secrets/replica implements it.
type Copies interface {
	// CheckDelivery returns an error if a new version would not replace the one that a copy serves.
	CheckDelivery(ref registry.Ref) error
	// AwaitDelivery returns an error if a copy may still serve an older version than the current one of m.
	AwaitDelivery(ctx context.Context, ref registry.Ref, m *pb.Secret) error
	// MayBeAhead reports whether a copy may serve a version that this region has lost.
	MayBeAhead(m *pb.Secret) (bool, error)
}

// noCopies is the Copies of a region that does not replicate secrets.
type noCopies struct{}

func (noCopies) CheckDelivery(registry.Ref) error { return nil }

func (noCopies) AwaitDelivery(context.Context, registry.Ref, *pb.Secret) error { return nil }

func (noCopies) MayBeAhead(*pb.Secret) (bool, error) { return false, nil }

// urgent reports whether a request has asked for no overlap period, as it does after a leak. Such a
// rotation ends the old credentials even if copies still serve them.
func (a *attempt) urgent() bool { return a.Overlap != nil && *a.Overlap == 0 }

// leakTime returns the time of an urgent rotation that has yet to revoke the old credentials, or zero.
// Such a rotation schedules the cleanup for its own time. Any other cleanup is after the last rotation.
func leakTime(m *pb.Secret) time.Time {
	if status := m.GetStatus().GetRotation(); status.GetCleanup() != nil && !status.GetCleanup().AsTime().After(status.GetLast().AsTime()) {
		return status.GetCleanup().AsTime().Truncate(time.Microsecond)
	}
	return time.Time{}
}

// awaitCopies finds out whether old credentials must stay valid for the copies, and stores the effect on
// their overlap periods.
func (j *job) awaitCopies(ctx context.Context) error {
	status := j.latest.GetStatus().GetRotation()
	j.overlapLimit = earlier(j.overlapLimit, leakTime(j.latest))
	if j.urgent = status.GetCleanup() != nil && proto.Equal(status.GetCleanup(), status.GetLast()); j.urgent {
		return nil
	}
	j.undelivered = j.withUrgentHint(j.cfg.Copies.AwaitDelivery(ctx, j.ref, j.latest))
	if !deferOverlaps(proto.CloneOf(j.latest), j.undelivered == nil, time.Now()) {
		return nil
	}
	_, err := j.update(ctx, record.Writer{}, func(d *store.Draft, _ *pb.SecretRotationStatus) error {
		deferOverlaps(d.Secret, j.undelivered == nil, d.Now)
		return nil
	})
	return err
}

// deferredMark is added to the stored end of an overlap period that waits for the copies. Other ends are
// whole microseconds.
const deferredMark = time.Nanosecond

// deferOverlaps marks the overlap periods of undelivered rotations, and restarts them on delivery. A
// restarted period is no longer than that of a later rotation.
func deferOverlaps(m *pb.Secret, delivered bool, now time.Time) (changed bool) {
	var successor *pb.SecretVersion
	var restarted time.Time
	for _, v := range slices.Backward(m.GetStatus().GetVersions()) {
		if end := v.GetValidUntil().AsTime(); successor != nil && v.GetValidUntil() != nil && secretspec.Unrevoked(m, v) && end.After(leakTime(m)) {
			switch marked := end.Sub(end.Truncate(time.Microsecond)) == deferredMark; {
			case marked && delivered:
				restarted = earlier(restarted, now.Add(end.Sub(successor.GetCreated().AsTime())))
				v.ValidUntil, changed = timestamppb.New(later(end, restarted).Truncate(time.Microsecond)), true
			case !marked && !delivered && successor.GetVersion() > m.GetStatus().GetRotation().GetCheckedVersion():
				v.ValidUntil, changed = timestamppb.New(end.Truncate(time.Microsecond).Add(deferredMark)), true
			}
		}
		if v.GetRotated() {
			successor = v
		}
	}
	return changed
}

// checkCopies returns the reason why only an urgent rotation can start, or nil.
func (j *job) checkCopies(ctx context.Context) error {
	// The versions that wait for a region must leave room for urgent rotations.
	if countUnrevoked(j.began) >= secretspec.MaxVersions/2 {
		return j.withUrgentHint(j.cfg.Copies.AwaitDelivery(ctx, j.ref, j.began))
	}
	return j.withUrgentHint(j.cfg.Copies.CheckDelivery(j.ref))
}

func (j *job) withUrgentHint(err error) error {
	e, ok := fault.As(err)
	if !ok {
		return err
	}
	hinted := *e
	hinted.Hint = strings.TrimPrefix(e.Hint+"; after a leak, `supercluster secret rotate "+j.ref.Name+
		" --overlap 0s` ends the old credentials at once, even if copies still serve them", "; ")
	return &hinted
}
