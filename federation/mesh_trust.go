package federation

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// PublishMeshTrust stores the roots of the workload CA in this region's document. It leaves newer ones, which a healing
// has recovered and the CA has yet to inherit.
func (f *Federation) PublishMeshTrust(ctx context.Context, mesh *pb.MeshTrust) error {
	_, err := f.peers.ChangeSelf(ctx, record.Writer{Actor: "federation"}, func(doc *pb.Region) error {
		if mesh.GetSequence() >= doc.GetMesh().GetSequence() {
			doc.Mesh = mesh
		}
		return nil
	})
	return err
}
