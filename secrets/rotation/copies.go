package rotation

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// Copies describes the copies of secrets in other regions. Package secrets/replica implements it.
type Copies interface {
	// CheckDelivery returns an error if a new version would not replace the one that a copy serves.
	CheckDelivery(ref registry.Ref) error
	// MayBeAhead reports whether a copy may serve a version that this region has lost.
	MayBeAhead(m *pb.Secret) (bool, error)
}

// noCopies is the Copies of a region that does not replicate secrets.
type noCopies struct{}

func (noCopies) CheckDelivery(registry.Ref) error { return nil }

func (noCopies) MayBeAhead(*pb.Secret) (bool, error) { return false, nil }
