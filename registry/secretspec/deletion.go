package secretspec

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// Deletable returns the versions that the deletion of a whole secret covers: the current one, and all that are readable.
func Deletable(m *pb.Secret, now time.Time) (numbers []uint64) {
	for _, v := range m.GetStatus().GetVersions() {
		if v.GetVersion() == m.GetStatus().GetVersion() || State(v, now) == Active {
			numbers = append(numbers, v.GetVersion())
		}
	}
	return numbers
}

// LastDeleted returns the deleted versions that the latest deletion has covered.
func LastDeleted(m *pb.Secret) (numbers []uint64) {
	var last time.Time
	for _, v := range m.GetStatus().GetVersions() {
		at := v.GetDeleted().AsTime()
		if v.GetState() != Deleted || at.Before(last) {
			continue
		}
		if at.After(last) {
			last, numbers = at, nil
		}
		numbers = append(numbers, v.GetVersion())
	}
	return numbers
}

// InState returns the numbers of the versions that are stored with a state.
func InState(m *pb.Secret, state string) (numbers []uint64) {
	for _, v := range m.GetStatus().GetVersions() {
		if v.GetState() == state {
			numbers = append(numbers, v.GetVersion())
		}
	}
	return numbers
}

// JoinVersions formats version numbers as the value of the flag --version.
func JoinVersions(numbers []uint64) string {
	texts := make([]string, len(numbers))
	for i, n := range numbers {
		texts[i] = strconv.FormatUint(n, 10)
	}
	return strings.Join(texts, ",")
}

// LostByLimit returns the number of values that no longer fit if max_versions of a secret is lowered to a limit, or to the default for 0.
// The next write of a value destroys them.
func LostByLimit(m *pb.Secret, limit uint32) (lost int) {
	versions, keep := m.GetStatus().GetVersions(), int(cmp.Or(limit, DefaultMaxVersions))
	if keep >= int(cmp.Or(m.GetMaxVersions(), DefaultMaxVersions)) {
		return 0
	}
	for _, v := range versions[:max(len(versions)-keep, 0)] {
		if v.GetState() != Destroyed {
			lost++
		}
	}
	return lost
}

// CheckLimit rejects a max_versions that gives up values of a secret. Every native write that sets it must pass this check, or
// confirm the loss. how names that confirmation.
func CheckLimit(stored *pb.Secret, limit uint32, field, how string) error {
	lost := LostByLimit(stored, limit)
	if lost == 0 {
		return nil
	}
	return fault.Field(field, "is lowered, so the next write of a value would destroy at least %d of the versions", lost).
		WithHint("keep the limit of %d; if the loss is intended, %s", cmp.Or(stored.GetMaxVersions(), DefaultMaxVersions), how)
}

// DeletedWithCurrent returns the current version and those that the same write has deleted. It is empty if the current version is
// not deleted.
func DeletedWithCurrent(m *pb.Secret) (numbers []uint64) {
	current := Version(m, 0)
	if current.GetState() != Deleted {
		return nil
	}
	for _, v := range m.GetStatus().GetVersions() {
		if v.GetState() == Deleted && proto.Equal(v.GetDeleted(), current.GetDeleted()) {
			numbers = append(numbers, v.GetVersion())
		}
	}
	return numbers
}
