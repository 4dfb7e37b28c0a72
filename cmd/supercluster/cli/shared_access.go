package cli

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

// RequireSharedAccess fails if the server is of a release that would ignore the fields of shared
// access. It leaves other errors to the request that follows.
func RequireSharedAccess(ctx context.Context, c *Client, tenant string) error {
	_, err := c.RBAC.ListSharedAccess(ctx, &pb.ListSharedAccessRequest{Tenant: tenant})
	if err != nil && fault.Is(status.FromGRPC(err), fault.Unsupported) {
		return fault.Wrap(fault.Unsupported, err, "the server does not support shared access").WithHint("upgrade the region first")
	}
	return nil
}
