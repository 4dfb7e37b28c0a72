package conversion

import (
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
)

// IsManagedHeader reports whether a lower-case header describes the connection or the length of a
// message. The gateway sets such headers itself.
func IsManagedHeader(name string) bool {
	return slices.Contains([]string{"connection", "content-length", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade"}, name)
}

// IsRedirect reports whether a redirect of a route can have a status.
func IsRedirect(status uint32) bool {
	return slices.Contains([]uint32{301, 302, 303, 307, 308}, status)
}

// Networks returns networks as documents list them: in CIDR notation, or as a single address.
func Networks(networks []netip.Prefix) []string {
	var names []string
	for _, p := range networks {
		if p.IsSingleIP() {
			names = append(names, p.Addr().String())
		} else {
			names = append(names, p.String())
		}
	}
	return names
}

// Targeted returns a copy of a policy with a name and a target.
func Targeted(policy proto.Message, name string, target *pb.Target) proto.Message {
	m := proto.Clone(policy).ProtoReflect()
	fields := m.Descriptor().Fields()
	m.Set(fields.ByName("name"), protoreflect.ValueOfString(name))
	m.Set(fields.ByName("target"), protoreflect.ValueOfMessage(target.ProtoReflect()))
	return m.Interface()
}
