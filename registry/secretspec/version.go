package secretspec

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// The states of a version.
const (
	Active    = "active"
	Deleted   = "deleted"
	Expired   = "expired"
	Destroyed = "destroyed"
)

// Version returns a retained version, or the current one for 0. It returns nil if there is none.
func Version(m *pb.Secret, number uint64) *pb.SecretVersion {
	all := m.GetStatus().GetVersions()
	i, found := slices.BinarySearchFunc(all, cmp.Or(number, m.GetStatus().GetVersion()), func(v *pb.SecretVersion, n uint64) int {
		return cmp.Compare(v.GetVersion(), n)
	})
	if !found {
		return nil
	}
	return all[i]
}

// Before returns the number of the version that was written before another, or 0. Numbers are not consecutive after a restore.
func Before(m *pb.Secret, number uint64) uint64 {
	for _, v := range slices.Backward(m.GetStatus().GetVersions()) {
		if v.GetVersion() < number {
			return v.GetVersion()
		}
	}
	return 0
}

// State returns the state of a version at a time. The stored state lags behind an expiry.
func State(v *pb.SecretVersion, now time.Time) string {
	if v.GetState() == Active && v.GetExpires() != nil && !now.Before(v.GetExpires().AsTime()) {
		return Expired
	}
	return v.GetState()
}

// ExpiresFromTTL reports whether the expiry of a version came from the TTL of its secret. Such an expiry
// starts again, like Vault's delete_version_after. Old versions do not record this,
// so it is inferred for them.
func ExpiresFromTTL(m *pb.Secret, v *pb.SecretVersion) bool {
	switch {
	case v.GetExpires() == nil:
		return false
	case v.ExpiresFromTtl != nil:
		return v.GetExpiresFromTtl()
	}
	return strings.HasPrefix(v.GetMessage(), ImportMark) ||
		m.GetTtl() != nil && v.GetExpires().AsTime().Equal(v.GetCreated().AsTime().Add(m.GetTtl().AsDuration()))
}

// InOverlap reports whether a rotation replaced a version, and its overlap period has not ended.
func InOverlap(v *pb.SecretVersion, now time.Time) bool {
	return v.GetValidUntil() != nil && now.Before(v.GetValidUntil().AsTime())
}

// Previous returns the newest version that is in its overlap period, or nil.
func Previous(m *pb.Secret, now time.Time) *pb.SecretVersion {
	for _, v := range slices.Backward(m.GetStatus().GetVersions()) {
		if InOverlap(v, now) {
			return v
		}
	}
	return nil
}

// NextExpiry returns the earliest expiry of the versions that are stored as active.
func NextExpiry(m *pb.Secret) (next time.Time, expires bool) {
	for _, v := range m.GetStatus().GetVersions() {
		if at := v.GetExpires(); at != nil && v.GetState() == Active && (!expires || at.AsTime().Before(next)) {
			next, expires = at.AsTime(), true
		}
	}
	return next, expires
}

// MarkExpired sets the state of the versions that have expired.
func MarkExpired(m *pb.Secret, now time.Time) {
	for _, v := range m.GetStatus().GetVersions() {
		v.State = State(v, now)
	}
}

// MaxMetadataBytes is the size of metadata that fits in one log entry with the largest value.
const MaxMetadataBytes = 256 << 10

// Fit removes the messages and then the authors of versions, oldest first, while the metadata exceeds
// MaxMetadataBytes. Only a secret that is at several of its limits is that large.
func Fit(m *pb.Secret) {
	excess := proto.Size(m) - MaxMetadataBytes
	for _, v := range m.GetStatus().GetVersions() {
		if excess > 0 {
			excess, v.Message = excess-len(v.GetMessage()), ""
		}
	}
	for _, v := range m.GetStatus().GetVersions() {
		if excess > 0 {
			excess, v.Author = excess-len(v.GetAuthor()), ""
		}
	}
}
