package resources

import (
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	familyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/common/dns/v3"
	dnsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/dns/v3"
	caresv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/network/dns_resolver/cares/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

const (
	dnsRefresh = 5 * time.Second
	// Envoy accepts no other cluster while a new one waits for its first answers, so a silent DNS server must not
	// get the default of four tries that start at 5 s.
	dnsTimeoutSeconds = 1
	dnsTries          = 2
	// addressesPerName is the number of addresses of a host name for which a priority keeps its requests as long as
	// one of them works.
	addressesPerName = 16
)

// dnsCluster returns a cluster whose endpoints Envoy resolves. Each address of a name becomes an endpoint.
func dnsCluster(name string, e *ir.Endpoints) (*clusterv3.Cluster, error) {
	resolver, err := envoyconf.Pack(&caresv3.CaresDnsResolverConfig{
		QueryTimeoutSeconds: wrapperspb.UInt64(dnsTimeoutSeconds), QueryTries: wrapperspb.UInt32(dnsTries),
	})
	if err != nil {
		return nil, err
	}
	config, err := envoyconf.Pack(&dnsv3.DnsCluster{
		DnsRefreshRate:         durationpb.New(dnsRefresh),
		DnsLookupFamily:        familyv3.DnsLookupFamily_V4_PREFERRED,
		TypedDnsResolverConfig: &corev3.TypedExtensionConfig{Name: "envoy.network.dns_resolver.cares", TypedConfig: resolver},
	})
	if err != nil {
		return nil, err
	}
	a := newAssignment(name)
	a.resolves, a.checked = true, e.Checked
	a.tiers(e.Tiers, a.locality)
	m := &clusterv3.Cluster{
		Name: name, LbPolicy: clusterv3.Cluster_ROUND_ROBIN, LoadAssignment: a.message(),
		ClusterDiscoveryType: &clusterv3.Cluster_ClusterType{ClusterType: &clusterv3.Cluster_CustomClusterType{Name: "envoy.cluster.dns", TypedConfig: config}},
	}
	if e.Near == "" || e.Backups { // as in EnvoyEndpoints
		m.LoadAssignment.Policy = &endpointv3.ClusterLoadAssignment_Policy{OverprovisioningFactor: wrapperspb.UInt32(a.overprovisioning())}
	}
	return m, nil
}
