package policy

import (
	"fmt"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// checkProxyless rejects the health checks that can never pass against a proxyless gRPC server. It
// requires a workload certificate, which checks do not have, and its own has no host name.
func checkProxyless(in *pb.Instance) error {
	for n, c := range in.GetChecks() {
		if !in.GetProxyless() || c.GetPort() != 0 && c.GetPort() != in.GetPort() {
			continue
		}
		t := c.GetType()
		if t == pb.CheckType_CHECK_TYPE_HTTP || t == pb.CheckType_CHECK_TYPE_HTTPS || t == pb.CheckType_CHECK_TYPE_GRPC ||
			t == pb.CheckType_CHECK_TYPE_TLS && !c.GetTls().GetInsecureSkipVerify() {
			return fault.Field(fmt.Sprintf("instance.checks[%d]", n), "can never pass, because port %d of a proxyless instance accepts only mutual TLS", in.GetPort()).
				WithHint("use a tcp or ttl check, or serve the health endpoint on a separate port; see docs/guides/proxyless-mesh.md")
		}
	}
	return nil
}
