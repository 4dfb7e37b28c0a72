package envoyconf

import "supercluster/registry"

// ServerClusterName is the name of the cluster of the SuperCluster servers in every Envoy's bootstrap. It must never
// change, since bootstraps are files that live as long as their Envoys.
const ServerClusterName = "supercluster"

// EnvoyName returns the name of a cluster in Envoy. It equals the name for gRPC clients, except for a service that is
// named like ServerClusterName. Envoy never replaces a cluster of its bootstrap, so requests for that service would
// reach the servers. Its name gets the namespace appended, which no other cluster has.
func EnvoyName(cluster string) string {
	if cluster == ServerClusterName {
		return cluster + "." + registry.DefaultNamespace
	}
	return cluster
}

// ClusterName is the reverse of EnvoyName.
func ClusterName(envoy string) string {
	if envoy == EnvoyName(ServerClusterName) {
		return ServerClusterName
	}
	return envoy
}

// ServerName identifies SuperCluster in the configuration, for example in the Server header.
const ServerName = "supercluster"

// RequestID is the header with the ID of a request.
const RequestID = "x-request-id"
