package importing

import (
	"cmp"
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

// survivedRegion returns the name of the server's region if the namespace survives its loss, and otherwise "".
func survivedRegion(ctx context.Context, a *cli.App, c *cli.Client) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	for req := (&pb.ListNamespacesRequest{Tenant: c.Tenant}); ; {
		res, err := pb.NewTenantServiceClient(c.Conn).ListNamespaces(ctx, req)
		for _, n := range res.GetNamespaces() {
			if n.GetName() == cmp.Or(c.Namespace, "default") && n.GetSurvive() == pb.Survive_SURVIVE_REGION {
				return res.GetHeader().GetRegion(), nil
			}
		}
		req.PageToken = res.GetNextPageToken()
		if req.GetPageToken() == "" {
			return "", err
		}
	}
}
