package rotation

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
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
func leakTime(m *pb.Secret) time.Time {
	if at := m.GetStatus().GetRotation().GetUrgent(); at != nil {
		return at.AsTime().Truncate(time.Microsecond)
	}
	return time.Time{}
}

// awaitCopies finds out whether old credentials must stay valid for the copies, and stores the effect on
// their overlap periods.
func (j *job) awaitCopies(ctx context.Context) error {
	status := j.latest.GetStatus().GetRotation()
	j.overlapLimit = lifecycle.Earliest(j.overlapLimit, leakTime(j.latest))
	if j.urgent = status.GetUrgent() != nil && proto.Equal(status.GetUrgent(), status.GetLast()); j.urgent {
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

// deferOverlaps marks the overlap periods of undelivered rotations, and restarts them on delivery. A
// restarted period is no longer than that of a later rotation.
func deferOverlaps(m *pb.Secret, delivered bool, now time.Time) (changed bool) {
	var successor *pb.SecretVersion
	var restarted time.Time
	var waiting []uint64
	status := m.GetStatus().GetRotation()
	for _, v := range slices.Backward(m.GetStatus().GetVersions()) {
		if end := v.GetValidUntil().AsTime(); successor != nil && v.GetValidUntil() != nil && secretspec.Unrevoked(m, v) && end.After(leakTime(m)) {
			switch marked := slices.Contains(status.GetWaitingVersions(), v.GetVersion()); {
			case marked && delivered:
				restarted = lifecycle.Earliest(restarted, now.Add(end.Sub(successor.GetCreated().AsTime())))
				v.ValidUntil = timestamppb.New(later(end, restarted).Truncate(time.Microsecond))
			case marked, !delivered && successor.GetVersion() > status.GetCheckedVersion():
				waiting = append(waiting, v.GetVersion())
			}
		}
		if v.GetRotated() {
			successor = v
		}
	}
	if status == nil || slices.Equal(waiting, status.GetWaitingVersions()) {
		return false
	}
	status.WaitingVersions = waiting
	return true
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
