package policy

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// MeshGatewayService is the service whose instances announce the mesh gateways of a region to its peers.
const MeshGatewayService = "supercluster-mesh-gateway"

// CheckMeshGateway checks an instance that may announce a mesh gateway.
func CheckMeshGateway(in *pb.Instance) error {
	const hint = "register only the address and port at which other regions reach the gateway"
	switch {
	case in.GetService() != MeshGatewayService:
		return nil
	case in.GetSidecarPort() != 0:
		return fault.Field("instance.sidecar_port", "is not valid for a mesh gateway").WithHint(hint)
	case in.GetProxyless():
		return fault.Field("instance.proxyless", "is not valid for a mesh gateway").WithHint(hint)
	}
	return nil
}
