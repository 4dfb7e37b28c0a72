package resources

import (
	"strconv"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"supercluster/xds/ir"
)

// RouteName returns the name of an Envoy's route configuration. There is one for each namespace and role.
func RouteName(role ir.Role, namespace string) string {
	return string(role) + "." + namespace + ".hosts"
}

// ListenerName returns the name of an Envoy's listener. There is one for each address and number of trusted proxies
// within a namespace and role.
func ListenerName(role ir.Role, namespace, address string, hops uint32) string {
	name := string(role) + "." + namespace + "@" + address
	if hops > 0 {
		name += "+" + strconv.FormatUint(uint64(hops), 10)
	}
	return name
}

// OnDemandSuffix ends the listener name of a sidecar that may load on demand. That listener always records the addresses
// of connections, so other sidecars on the same address do not share it.
const OnDemandSuffix = "~auto"

// configSource is the source of all references: the same stream. It must never change (invariant I3).
func configSource() *corev3.ConfigSource {
	return &corev3.ConfigSource{
		ResourceApiVersion:    corev3.ApiVersion_V3,
		ConfigSourceSpecifier: &corev3.ConfigSource_Ads{Ads: &corev3.AggregatedConfigSource{}},
	}
}
