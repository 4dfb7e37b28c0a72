package policy

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// MaxBackupOrder is the highest backup_order of an instance.
const MaxBackupOrder = 15

// CheckBackup validates the fields that make an instance a backup.
func CheckBackup(in *pb.Instance) error {
	switch order := in.GetBackupOrder(); {
	case order > MaxBackupOrder:
		return fault.Field("instance.backup_order", "%d exceeds the maximum of %d", order, MaxBackupOrder)
	case order > 0 && !in.GetBackup():
		return fault.Field("instance.backup_order", "requires `backup`")
	case in.GetBackup() && (in.GetService() == MeshGatewayService || in.GetConsulNode() != nil):
		return fault.Field("instance.backup", "is not valid for a mesh gateway or a catalog node")
	}
	return nil
}

// CheckSocket validates an instance whose address is a Unix socket.
func CheckSocket(in *pb.Instance) error {
	if err := valid.Socket("instance.address", in.GetAddress()); err != nil {
		return err
	}
	if in.GetService() == MeshGatewayService {
		return fault.Field("instance.address", "a mesh gateway cannot be a Unix socket")
	}
	for _, f := range []named{
		{"port", in.GetPort() != 0},
		{"ports", len(in.GetPorts()) > 0},
		{"sidecar_port", in.GetSidecarPort() != 0},
		{"proxyless", in.GetProxyless()},
		{"node", in.GetNode() != ""},
		{"consul", in.GetConsul() != nil},
		{"consul_node", in.GetConsulNode() != nil},
	} {
		if f.there {
			return fault.Field("instance."+f.name, "is not valid for a Unix socket").WithHint("remove it")
		}
	}
	return nil
}
