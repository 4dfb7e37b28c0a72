package readiness

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/rbac"
)

// secretHasCopy reports whether a secret is itself a copy, or its current version is replicated.
func secretHasCopy(s *pb.Secret) bool {
	status := s.GetStatus()
	return status.GetHomeId() != "" || slices.ContainsFunc(status.GetReplicas(), func(r *pb.SecretReplicaStatus) bool {
		return r.GetError() == "" && r.GetVersion() >= status.GetVersion() && slices.Contains(s.GetRegions(), r.GetRegion())
	})
}

// certificateHasCopy reports whether a certificate is itself a copy, or names other regions.
func certificateHasCopy(c *pb.TLSCertificate) bool {
	return c.GetOrigin() != "" || len(c.GetRegions()) > 0
}

// tokenWorksElsewhere reports whether a token names other regions.
func tokenWorksElsewhere(t *rbac.Token) bool { return len(t.GetRegions()) > 0 }
