package store

import (
	"errors"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// Writable rejects a change to a secret that another region writes. For a copy, the hint has both ways to adopt it.
func Writable(m *pb.Secret) error {
	err := registry.WritableSecret(m)
	var rejected *fault.Error
	if home := m.GetStatus().GetHome(); home != "" && errors.As(err, &rejected) {
		if problem := m.GetStatus().GetReplicationProblem(); problem != "" && m.GetStatus().GetSuccessor() != "" {
			return rejected.WithHint("%s", problem) // that region is no longer the home
		}
		return rejected.WithHint("send the write to a server of that region; if the region is lost, run `supercluster region adopt %s`, "+
			"which keeps the rotation and the regions, or run `supercluster secret adopt` here, which drops them", home)
	}
	return err
}
