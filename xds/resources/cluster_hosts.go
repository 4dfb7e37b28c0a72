package resources

import (
	"maps"
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/registry"
	"supercluster/xds/ir"
)

const (
	// HostMatch is the key of a transport socket match whose value is the host name of an endpoint.
	HostMatch = "host"
	// AddressesMetadata is the metadata of an endpoint with a host name. Its field FailingAddresses lists the IP
	// addresses that fail a check, separated by commas. Only built-in proxies receive it.
	AddressesMetadata = "supercluster.addresses"
	FailingAddresses  = "failing"
)

// verifiedHosts returns the sorted host names of the instances whose certificates may have that name.
func verifiedHosts(c ir.Cluster) (hosts []string) {
	if c.Resolved == nil || c.Connection != nil || !registry.AcceptsHostNames(c.Service.Namespace, c.Service.Name, c.TLS) {
		return nil
	}
	for _, tier := range c.Resolved.Tiers {
		for _, l := range tier.Localities {
			for _, ep := range l.Endpoints {
				if ep.Host != "" && !ep.Mutual {
					hosts = append(hosts, ep.Host)
				}
			}
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// verifyHosts gives each of these hosts a transport of its own, so that none can use the certificate of another.
func verifyHosts(m *clusterv3.Cluster, c ir.Cluster, certificate []*Resource) error {
	hosts := verifiedHosts(c)
	if len(hosts) == 0 {
		return nil
	}
	for _, host := range hosts {
		socket, err := backendTLS(c, certificate, host)
		if err != nil {
			return err
		}
		m.TransportSocketMatches = append(m.TransportSocketMatches,
			&clusterv3.Cluster_TransportSocketMatch{Name: HostMatch, Match: oneField(HostMatch, host), TransportSocket: socket})
	}
	for _, group := range m.GetLoadAssignment().GetEndpoints() {
		for _, lb := range group.GetLbEndpoints() {
			const matching = "envoy.transport_socket_match"
			host := lb.GetEndpoint().GetAddress().GetSocketAddress().GetAddress()
			if _, ok := slices.BinarySearch(hosts, host); ok && lb.GetMetadata().GetFilterMetadata()[matching] == nil {
				lb.Metadata = withMetadata(lb.GetMetadata(), matching, HostMatch, host)
			}
		}
	}
	return nil
}

func oneField(name, value string) *structpb.Struct {
	return &structpb.Struct{Fields: map[string]*structpb.Value{name: structpb.NewStringValue(value)}}
}

// withMetadata returns a copy of m, which may be shared or nil, with one more namespace.
func withMetadata(m *corev3.Metadata, namespace, name, value string) *corev3.Metadata {
	all := map[string]*structpb.Struct{namespace: oneField(name, value)}
	maps.Copy(all, m.GetFilterMetadata())
	return &corev3.Metadata{FilterMetadata: all}
}
