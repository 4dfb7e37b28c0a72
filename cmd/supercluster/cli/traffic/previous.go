package traffic

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// requireRevisions fails if the home of a policy runs release 0.5.0, which would ignore the expected revision.
func requireRevisions(ctx context.Context, c *cli.Client, req *pb.ControlRolloutRequest) error {
	r, err := lastRollout(ctx, c, req)
	if err != nil || r == nil || r.GetRevision() != 0 {
		return err
	}
	return fault.New(fault.Unsupported, "the home of the policy runs a version that cannot check --if-revision; nothing was changed").
		WithHint("upgrade its servers, or omit the flag")
}
