package resources

import "supercluster/xds/envoyconf"

// EnvoyName returns the name of a cluster in Envoy.
//
// Deprecated: use [envoyconf.EnvoyName].
func EnvoyName(cluster string) string { return envoyconf.EnvoyName(cluster) }

// ClusterName is the reverse of EnvoyName.
//
// Deprecated: use [envoyconf.ClusterName].
func ClusterName(envoy string) string { return envoyconf.ClusterName(envoy) }
