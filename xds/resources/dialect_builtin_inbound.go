package resources

import (
	"net/netip"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
)

// BuiltinMeshListener completes and encodes a listener on which a built-in proxy accepts the connections of the mesh.
func BuiltinMeshListener(name string, listen netip.AddrPort, l *pb.BuiltinListener) (*Resource, error) {
	l.Settings.Address, l.Settings.Port = listen.Addr().String(), uint32(listen.Port())
	packed, err := envoyconf.Pack(l)
	if err != nil {
		return nil, err
	}
	var protection []string
	if l.GetInbound() != nil {
		protection = []string{string(packed.GetValue())}
	}
	m := &listenerv3.Listener{Name: name, Address: SocketAddress(listen), ApiListener: &listenerv3.ApiListener{ApiListener: packed}}
	return EncodeProtected(Listener, name, m, protection...)
}

// BuiltinRefusal returns the body of the 503 response if the built-in proxy does not support an access policy, or "".
func BuiltinRefusal(levels []*pb.Access) string {
	for _, level := range levels {
		if text := builtinRefusal(level); text != "" {
			return text
		}
	}
	return ""
}
