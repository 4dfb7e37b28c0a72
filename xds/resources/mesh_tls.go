package resources

import (
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/workload"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// The secrets of the mesh have the same names for all proxies, so that these can share clusters. Each
// stream supplies its own content.
const (
	WorkloadSecret = "mesh:certificate"
	RootsSecret    = "mesh:roots"
)

// IsMeshSecret reports whether a name is one of the secrets of the mesh.
func IsMeshSecret(name string) bool { return name == WorkloadSecret || name == RootsSecret }

// MeshPlaceholder returns the empty resource that stands for a secret of the mesh in the cache.
func MeshPlaceholder(name string) (*Resource, error) {
	return Encode(Secret, name, &tlsv3.Secret{Name: name})
}

// MeshRoots returns the secret with the roots of each trust domain. A root is valid only for the
// identities of its own domain.
func MeshRoots(trust *workload.Trust) (*Resource, error) {
	config := &tlsv3.SPIFFECertValidatorConfig{}
	for _, d := range trust.All() {
		config.TrustDomains = append(config.TrustDomains, &tlsv3.SPIFFECertValidatorConfig_TrustDomain{
			Name: d.Name, TrustBundle: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: d.Roots}},
		})
	}
	packed, err := envoyconf.Pack(config)
	if err != nil {
		return nil, err
	}
	return Encode(Secret, RootsSecret, &tlsv3.Secret{Name: RootsSecret, Type: &tlsv3.Secret_ValidationContext{
		ValidationContext: &tlsv3.CertificateValidationContext{
			CustomValidatorConfig: &corev3.TypedExtensionConfig{Name: "envoy.tls.cert_validator.spiffe", TypedConfig: packed},
		},
	}})
}

// meshTLS returns the settings of both sides. Without ids, the peer may be any workload.
func meshTLS(ids, protocols []string) *tlsv3.CommonTlsContext {
	expected := &tlsv3.CertificateValidationContext{}
	for _, id := range ids {
		expected.MatchTypedSubjectAltNames = append(expected.MatchTypedSubjectAltNames,
			&tlsv3.SubjectAltNameMatcher{SanType: tlsv3.SubjectAltNameMatcher_URI, Matcher: envoyconf.Exactly(id)})
	}
	return &tlsv3.CommonTlsContext{
		TlsParams:                      &tlsv3.TlsParameters{TlsMinimumProtocolVersion: tlsv3.TlsParameters_TLSv1_2, TlsMaximumProtocolVersion: tlsv3.TlsParameters_TLSv1_3},
		AlpnProtocols:                  protocols,
		TlsCertificateSdsSecretConfigs: []*tlsv3.SdsSecretConfig{{Name: WorkloadSecret, SdsConfig: configSource()}},
		ValidationContextType: &tlsv3.CommonTlsContext_CombinedValidationContext{CombinedValidationContext: &tlsv3.CommonTlsContext_CombinedCertificateValidationContext{
			DefaultValidationContext:         expected,
			ValidationContextSdsSecretConfig: &tlsv3.SdsSecretConfig{Name: RootsSecret, SdsConfig: configSource()},
		}},
	}
}

func tlsSocket(context proto.Message) (*corev3.TransportSocket, error) {
	options, err := envoyconf.Pack(context)
	return &corev3.TransportSocket{Name: "envoy.transport_sockets.tls", ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: options}}, err
}

// MeshServerTLS returns the transport socket on which a sidecar accepts mutual TLS. Sessions are not
// resumed, so that every connection verifies a certificate that is still valid.
func MeshServerTLS(protocols []string) (*corev3.TransportSocket, error) {
	return tlsSocket(&tlsv3.DownstreamTlsContext{
		CommonTlsContext:                 meshTLS(nil, protocols),
		RequireClientCertificate:         wrapperspb.Bool(true),
		SessionTicketKeysType:            &tlsv3.DownstreamTlsContext_DisableStatelessSessionResumption{DisableStatelessSessionResumption: true},
		DisableStatefulSessionResumption: true,
	})
}

var (
	meshMatch = &structpb.Struct{Fields: map[string]*structpb.Value{"mesh": structpb.NewBoolValue(true)}}
	// inMesh is the metadata of the endpoints that are called with mutual TLS.
	inMesh = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{"envoy.transport_socket_match": meshMatch}}
)

// meshTransport returns the transport socket for the endpoints of a cluster that are in the mesh. A
// cluster has it even without such endpoints: otherwise the first one could arrive while the changed
// cluster is warming, and receive plaintext.
func meshTransport(c ir.Cluster) ([]*clusterv3.Cluster_TransportSocketMatch, error) {
	if c.Peer == nil {
		return nil, nil
	}
	socket, err := tlsSocket(&tlsv3.UpstreamTlsContext{
		CommonTlsContext: meshTLS(c.Peer.IDs, alpn(c.Protocol)), Sni: c.Peer.ServerName, MaxSessionKeys: wrapperspb.UInt32(0),
	})
	name := "mesh"
	if c.Connection.GetThroughSidecars() {
		name = TunnelMatch
	}
	return []*clusterv3.Cluster_TransportSocketMatch{{Name: name, Match: meshMatch, TransportSocket: socket}}, err
}

// TunnelMatch names a mesh transport inside which the built-in proxy starts the default transport of the cluster. Other
// proxies receive no endpoints for it.
const TunnelMatch = "mesh-tunnel"

func passesSidecars(b *pb.Backend) bool { return b.GetConnection().GetTls().GetThroughSidecars() }
