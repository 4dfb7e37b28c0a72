package wording

import (
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
)

// ChecksGRPC reports whether one of the checks of an instance calls its default port with gRPC.
func ChecksGRPC(in *pb.Instance, checks []*pb.Check) bool {
	return slices.ContainsFunc(checks, func(c *pb.Check) bool {
		return c.GetType() == pb.CheckType_CHECK_TYPE_GRPC &&
			(c.GetPort() == 0 || c.GetPort() == in.GetPort()) && (c.GetAddress() == "" || c.GetAddress() == in.GetAddress())
	})
}

// NeedsProtocol is the warning about a service without a protocol, if ChecksGRPC is true for an instance.
func NeedsProtocol(service string) string {
	return fmt.Sprintf("service %q has a grpc check but no protocol, so proxies call it with HTTP/1.1 and gRPC calls fail: "+
		"set `protocol: grpc` in its definition, or create one with `supercluster service put %[1]s --protocol grpc`", service)
}
