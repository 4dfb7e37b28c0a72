package heal

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// mergeRoots keeps publishing the workload roots that were added after the fork, so that peers still accept the running
// workloads. The higher sequence tells the CA of this region to trust them too.
func (s *lostSetup) mergeRoots(doc *pb.Region) {
	lost, merged := s.doc.GetMesh(), proto.CloneOf(doc.GetMesh())
	if merged == nil {
		merged = &pb.MeshTrust{Tenants: lost.GetTenants(), Acknowledged: lost.GetAcknowledged()}
	}
	merged.Sequence = max(merged.GetSequence(), lost.GetSequence()) + 1
	for _, d := range lost.GetDomains() {
		for _, root := range d.GetRoots() {
			if !hasRoot(merged, root) && !hasRoot(s.shared.GetMesh(), root) {
				addRoot(merged, d.GetName(), root)
				doc.Mesh = merged
			}
		}
	}
}

func hasRoot(mesh *pb.MeshTrust, root []byte) bool {
	return slices.ContainsFunc(mesh.GetDomains(), func(d *pb.TrustDomain) bool {
		return slices.ContainsFunc(d.GetRoots(), func(other []byte) bool { return bytes.Equal(root, other) })
	})
}

func addRoot(mesh *pb.MeshTrust, domain string, root []byte) {
	at := slices.IndexFunc(mesh.GetDomains(), func(d *pb.TrustDomain) bool { return d.GetName() == domain })
	if at < 0 {
		at, mesh.Domains = len(mesh.GetDomains()), append(mesh.Domains, &pb.TrustDomain{Name: domain})
	}
	mesh.Domains[at].Roots = append(mesh.Domains[at].Roots, root)
}
