package cli

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// RunsPreviousRelease reports whether the server runs release 0.5.0 or an older one. A caller who may not read the whole status
// only learns the level of the region, so for that caller it is true until the upgrade has finished.
func (c *Client) RunsPreviousRelease(ctx context.Context) bool {
	status, _ := c.Cluster.GetStatus(ctx, &pb.GetStatusRequest{}) // without a response, the next call fails too
	level := max(status.GetFeatureLevel(), status.GetVersionLevel())
	return level != 0 && level < record.LevelSafeDefaults
}
