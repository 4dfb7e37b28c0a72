package group

import (
	pb "supercluster/api/gen/supercluster/v1"
)

// members returns the member regions and the witness. While they change, it has both the joining and the leaving ones. The result
// must not be modified.
func (r *replica) members() *pb.Group { return r.doc.GetGroup() }
