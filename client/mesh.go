package client

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
)

// CheckMeshSupport returns nil.
//
// Deprecated: every server that this client supports has the service mesh and backup instances.
func (c *Client) CheckMeshSupport(context.Context, *pb.Instance) error { return nil }
