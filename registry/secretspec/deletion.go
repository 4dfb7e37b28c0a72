package secretspec

import (
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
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
