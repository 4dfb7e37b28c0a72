package client

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// CheckMeshSupport fails if an instance has SidecarPort or Proxyless, and the server is of a release
// without the service mesh. Such a server would accept the registration and ignore these fields.
// It does the same for Backup.
// Register calls it; call it yourself before you use the RegisterInstance RPC.
func (c *Client) CheckMeshSupport(ctx context.Context, instance *pb.Instance) error {
	if instance.GetSidecarPort() == 0 && !instance.GetProxyless() && !instance.GetBackup() {
		return nil
	}
	// Every caller can ask this, and an older server rejects the verb. The answer does not matter.
	_, err := pb.NewRBACServiceClient(c).CheckAccess(ctx, &pb.CheckAccessRequest{Verb: "assume", Kind: "workload"})
	if e, ok := fault.As(err); ok && (e.Kind == fault.Unsupported || e.Kind == fault.Invalid && e.Field == "verb") {
		if instance.GetBackup() {
			return fault.New(fault.Unsupported, "the server does not support backup instances").WithHint("upgrade all servers of the region")
		}
		return fault.New(fault.Unsupported, "the server does not support the service mesh, so it cannot register an instance with a sidecar port or as proxyless").
			WithHint("upgrade all servers of the region")
	}
	if fault.Is(err, fault.Denied) {
		return nil
	}
	return err
}
