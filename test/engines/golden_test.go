package engines

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testxds"
)

// staticConfig returns an Envoy bootstrap with static resources.
func staticConfig(t *testing.T, clusters []*clusterv3.Cluster, listeners []*listenerv3.Listener) []byte {
	t.Helper()
	list := func(key string, all []proto.Message) string {
		b := strings.Builder{}
		fmt.Fprintf(&b, "  %s:\n", key)
		for _, m := range all {
			text, err := protojson.Marshal(m)
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(&b, "  - %s\n", text)
		}
		return b.String()
	}
	var c, l []proto.Message
	for _, m := range clusters {
		c = append(c, m)
	}
	for _, m := range listeners {
		l = append(l, m)
	}
	return []byte(`node: {id: golden, cluster: golden}
dynamic_resources:
  ads_config: {api_type: DELTA_GRPC, transport_api_version: V3, grpc_services: [{envoy_grpc: {cluster_name: servers}}]}
static_resources:
` + list("listeners", l) + list("clusters", c) + `  - name: servers
    type: STATIC
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config: {http2_protocol_options: {}}
    load_assignment:
      cluster_name: servers
      endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 1}}}}]}]
`)
}

// TestEnvoy_AcceptsTheGoldenFiles: a real Envoy accepts every golden file.
func TestEnvoy_AcceptsTheGoldenFiles(t *testing.T) {
	bin := envoyBinary(t)
	named := func(names ...string) []*clusterv3.Cluster {
		var all []*clusterv3.Cluster
		for _, name := range names {
			c := testxds.ReadGolden(t, "../../xds/resources/testdata/envoy-cluster-http.yaml", &clusterv3.Cluster{})
			c.Name = name
			all = append(all, c)
		}
		return all
	}
	check := func(file string, clusters []*clusterv3.Cluster, listeners ...*listenerv3.Listener) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			procs.ValidateEnvoy(t, bin, staticConfig(t, clusters, listeners))
		})
	}
	for _, file := range testxds.GoldenFiles(t, "envoy-cluster") {
		check(file, []*clusterv3.Cluster{testxds.ReadGolden(t, file, &clusterv3.Cluster{})})
	}
	for _, file := range append(testxds.GoldenFiles(t, "envoy-endpoints"), testxds.GoldenFiles(t, "no-endpoints")...) {
		c := named("web")[0]
		c.EdsClusterConfig, c.ClusterDiscoveryType = nil, &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STATIC}
		c.LoadAssignment = testxds.ReadGolden(t, file, &endpointv3.ClusterLoadAssignment{})
		check(file, []*clusterv3.Cluster{c})
	}
	for _, file := range testxds.GoldenFiles(t, "envoy-listener") {
		check(file, nil, testxds.ReadGolden(t, file, &listenerv3.Listener{}))
	}
	for _, file := range testxds.GoldenFiles(t, "envoy-routes") {
		check(file, named("web", "api.prod.grpc", "breaker", "gradual", "outliers"),
			listenerWith(t, testxds.ReadGolden(t, file, &routev3.RouteConfiguration{})))
	}
}

// listenerWith returns the golden listener with inline routes.
func listenerWith(t *testing.T, routes *routev3.RouteConfiguration) *listenerv3.Listener {
	t.Helper()
	l := testxds.ReadGolden(t, "../../xds/resources/testdata/envoy-listener-edge.yaml", &listenerv3.Listener{})
	filter := l.GetFilterChains()[0].GetFilters()[0]
	var m hcmv3.HttpConnectionManager
	if err := filter.GetTypedConfig().UnmarshalTo(&m); err != nil {
		t.Fatal(err)
	}
	m.RouteSpecifier = &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: routes}
	packed, err := anypb.New(&m)
	if err != nil {
		t.Fatal(err)
	}
	filter.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: packed}
	return l
}
