package cli

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// RunsPreviousRelease reports whether the server says that it runs release 0.5.0 or an older one.
func (c *Client) RunsPreviousRelease(ctx context.Context) bool {
	status, err := c.Cluster.GetStatus(ctx, &pb.GetStatusRequest{})
	return err == nil && status.GetVersionLevel() < record.LevelSafeDefaults
}
