package sidecar

import (
	"fmt"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

const upstreamPrefix = "upstream."

// UpstreamName returns the name of the listener of an upstream, for a sidecar in a namespace.
func UpstreamName(namespace string, u resources.Upstream) string {
	return upstreamPrefix + namespace + "@" + addressInName(u.Listen) + "@" + u.Cluster
}

// UpstreamCluster returns the cluster in a result of UpstreamName, and false for any other name.
func UpstreamCluster(listener string) (string, bool) {
	return listener[strings.LastIndexByte(listener, '@')+1:], strings.HasPrefix(listener, upstreamPrefix)
}

// UpstreamListener returns the listener that forwards local connections to a service.
func UpstreamListener(namespace string, u resources.Upstream, policies ir.Forwarding) (*resources.Resource, error) {
	chain, err := resources.UpstreamChain(u.Cluster, policies)
	if err != nil {
		return nil, err
	}
	l := resources.TCPListener(UpstreamName(namespace, u), u.Listen, corev3.TrafficDirection_OUTBOUND)
	l.FilterChains = append(resources.ChainPerGroup(chain, policies.Groups(nil)), resources.Refusing(policies, nil)...)
	var protection []string
	if policies.Restricted {
		protection = []string{fmt.Sprint(policies.Clients)}
	}
	if len(policies.Denied) > 0 {
		protection = append(protection, fmt.Sprint(policies.Denied))
	}
	return resources.EncodeProtected(resources.Listener, l.GetName(), l, protection...)
}
