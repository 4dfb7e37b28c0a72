package outbound

import (
	"fmt"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/naming"
	"supercluster/xds/resources"
)

// connectTimeout allows for several lost packets, since there is no other endpoint to try.
const connectTimeout = 10 * time.Second

// clusterName returns the name of a target's cluster. No region's name starts with an underscore.
func (t *Table) clusterName(to target) string {
	switch to.way {
	case mutual:
		return fmt.Sprintf("%s@_%d_from.%s", to.cluster, to.sidecar, t.namespace)
	case plaintext:
		return to.cluster + "@_plain_from." + t.namespace
	}
	return to.cluster
}

// HasCluster reports whether the table has a cluster of its own with that name.
func (t *Table) HasCluster(name string) bool {
	_, ok := t.clusters[name]
	return ok
}

// Cluster builds such a cluster. It connects to the instance that the application chose, so it has no
// endpoints and does not change with them.
func (t *Table) Cluster(name string) (*resources.Resource, error) {
	to := t.clusters[name]
	return t.ports[to.cluster].clusterNamed(name, to)
}

func (p *port) buildCluster(name string, to target) (*resources.Resource, error) {
	of := p.cluster
	c := ir.Cluster{Name: name, Protocol: of.Protocol, Private: of.Private, HTTP: of.HTTP}
	if to.way == mutual {
		c.Peer, c.Sidecars = of.Peer, true
	} else {
		c.TLS, c.TLSAddresses, c.HostSNI, c.ProxyProtocol = of.TLS, of.TLSAddresses, of.HostSNI, of.ProxyProtocol
	}
	return originalDestination(c, to, "outbound.instance")
}

// PassName returns the name of PassCluster.
func (t *Table) PassName() string { return naming.Name("outbound:pass", t.namespace, "") }

// PassCluster builds the cluster that forwards connections unchanged.
func (t *Table) PassCluster() (*resources.Resource, error) {
	c := ir.Cluster{Name: t.PassName(), Protocol: pb.Protocol_PROTOCOL_TCP}
	return originalDestination(c, target{way: plaintext}, resources.PassStatName)
}

// originalDestination builds a cluster that connects to the address that the application dialed. stats
// must have a dot, so that it is not taken for the name of a service.
func originalDestination(c ir.Cluster, to target, stats string) (*resources.Resource, error) {
	usual, err := resources.EnvoyCluster(c)
	if err != nil {
		return nil, err
	}
	var m clusterv3.Cluster
	if err := proto.Unmarshal(usual.Message, &m); err != nil {
		return nil, err
	}
	m.ClusterDiscoveryType, m.LbPolicy = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_ORIGINAL_DST}, clusterv3.Cluster_CLUSTER_PROVIDED
	m.EdsClusterConfig, m.OutlierDetection, m.LbConfig, m.LoadBalancingPolicy, m.CommonLbConfig = nil, nil, nil, nil, nil
	m.AltStatName, m.ConnectTimeout = stats, durationpb.New(connectTimeout)
	m.PerConnectionBufferLimitBytes = wrapperspb.UInt32(envoyconf.BufferLimit)
	// The usual settings give up on a silent peer early, in order to fail over.
	m.UpstreamBindConfig, m.UpstreamConnectionOptions = nil, &clusterv3.UpstreamConnectionOptions{TcpKeepalive: resources.ClientKeepalive()}
	if to.way == mutual {
		if len(m.GetTransportSocketMatches()) == 0 {
			return nil, fmt.Errorf("cluster %q: mutual TLS requires a workload identity", c.Name)
		}
		m.TransportSocket = m.GetTransportSocketMatches()[0].GetTransportSocket()
	}
	if m.TransportSocketMatches = nil; to.sidecar != 0 {
		m.LbConfig = &clusterv3.Cluster_OriginalDstLbConfig_{OriginalDstLbConfig: &clusterv3.Cluster_OriginalDstLbConfig{
			UpstreamPortOverride: wrapperspb.UInt32(uint32(to.sidecar)),
		}}
	}
	r, err := resources.Encode(resources.Cluster, c.Name, &m)
	if err == nil {
		r.Secrets = usual.Secrets
	}
	return r, err
}
