package rotation

import (
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/registry"
	"supercluster/registry/secretspec"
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

// urgentRetirement reports whether an urgent rotation has yet to revoke the old credentials. Only such
// a rotation schedules the cleanup for its own time.
func urgentRetirement(m *pb.Secret) bool {
	status := m.GetStatus().GetRotation()
	return status.GetCleanup() != nil && proto.Equal(status.GetCleanup(), status.GetLast())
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
