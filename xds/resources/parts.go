package resources

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/structpb"
)

// These are the parts from which other packages build resources.

// ConfigSource returns the source of all references.
func ConfigSource() *corev3.ConfigSource { return configSource() }

// ClientKeepalive returns the TCP keepalive of a listener.
func ClientKeepalive() *corev3.TcpKeepalive { return clientKeepalive() }

// Unlogged returns the metadata of a route whose requests are not logged.
func Unlogged() *corev3.Metadata {
	return &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{routeMetadata: {}}}
}

// ProxyProtocolSocket returns a plaintext transport socket that starts each connection with a PROXY header.
func ProxyProtocolSocket() (*corev3.TransportSocket, error) {
	plain, err := orPlaintext(nil)
	if err != nil {
		return nil, err
	}
	return withProxyHeader(plain, corev3.ProxyProtocolConfig_V2)
}
