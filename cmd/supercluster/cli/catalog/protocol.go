package catalog

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/registry/access"
	"supercluster/xds/wording"
)

// warnOfProtocol warns if a check shows that an instance serves gRPC, but proxies will call it with HTTP/1.1.
func warnOfProtocol(ctx context.Context, a *cli.App, c *cli.Client, in *pb.Instance) {
	if !wording.ChecksGRPC(in, in.GetChecks()) || !c.May(ctx, access.VerbList, "service", c.Tenant, c.Namespace, "") {
		return
	}
	// The instance is registered, so an error only costs the warning.
	r, _ := c.Registry.ListServices(ctx, &pb.ListServicesRequest{Tenant: c.Tenant, Namespace: c.Namespace, Names: []string{in.GetService()}})
	for _, s := range r.GetServices() {
		if s.GetName() == in.GetService() && !s.GetDefined() && s.GetProtocol() == pb.Protocol_PROTOCOL_HTTP {
			a.Remark("warning: %s", wording.NeedsProtocol(s.GetName()))
		}
	}
}
