package resources

import (
	"slices"

	"supercluster/xds/envoyconf"
)

const (
	// MetadataFailover is "true" in the node.metadata of a client that also lists the servers of other regions.
	MetadataFailover = "sc.failover"
	// MetadataRelay is set by the relay of a gRPC client, which tries other servers for it. It is RelayRunning if the client has
	// resources, and otherwise RelayStarting.
	MetadataRelay = "sc.relay"
	RelayStarting = "starting"
	RelayRunning  = "running"

	// failoverCluster is the cluster of the ADS stream in a bootstrap with several regions. It is not a valid service name.
	failoverCluster = "supercluster_ads"
)

// RegionServers are the gRPC addresses of a region.
type RegionServers struct {
	Region  string
	Servers []string
}

// ServersByRegion returns the servers of each region in order of preference, starting with the proxy's own.
func (o *EnvoyBootstrapOptions) ServersByRegion() [][]string {
	all := [][]string{o.Servers}
	for _, r := range o.OtherRegions {
		all = append(all, r.Servers)
	}
	return all
}

// addOtherRegions moves the ADS stream to a cluster with one priority for each region. Global limits, statistics and
// load reports stay on the cluster of the own region.
func (o *EnvoyBootstrapOptions) addOtherRegions(bootstrap, metadata object) error {
	if len(o.OtherRegions) == 0 {
		return nil
	}
	cluster, err := o.prioritizedServers()
	if err != nil {
		return err
	}
	static := bootstrap["static_resources"].(object)
	o.Token.send(static, cluster)
	o.TLSSecrets.use(cluster)
	skipFailingServers(cluster)
	static["clusters"] = append(static["clusters"].([]any), cluster)
	metadata[MetadataFailover] = "true"
	bootstrap["dynamic_resources"].(object)["ads_config"].(object)["grpc_services"] = []any{object{
		"envoy_grpc": object{
			"cluster_name": failoverCluster,
			"retry_policy": object{"retry_back_off": object{"base_interval": "0.1s", "max_interval": "1s"}},
		},
	}}
	return nil
}

func (o *EnvoyBootstrapOptions) prioritizedServers() (object, error) {
	regions := o.ServersByRegion()
	cluster, err := serverCluster(slices.Concat(regions...), o.TLS, o.Token)
	if err != nil {
		return nil, err
	}
	var priorities []any
	for priority, servers := range regions {
		addresses, err := parseServers(servers)
		if err != nil {
			return nil, err
		}
		var endpoints []any
		for _, a := range addresses {
			endpoints = append(endpoints, object{"endpoint": object{"address": socket(a)}})
		}
		priorities = append(priorities, object{"priority": priority, "lb_endpoints": endpoints})
	}
	cluster["name"], cluster["alt_stat_name"], cluster["connect_timeout"] = failoverCluster, envoyconf.ServerClusterName, "3s"
	cluster["load_assignment"] = object{
		"cluster_name": failoverCluster, "endpoints": priorities,
		"policy": object{"overprovisioning_factor": 10_000}, // one usable server keeps the stream in its region
	}
	if o.TLS != nil && cluster["type"] != "STATIC" {
		cluster["transport_socket"].(object)["typed_config"].(object)["auto_host_sni"] = true
	}
	return cluster, nil
}

// skipFailingServers makes Envoy avoid servers that do not respond, and briefly those that have rejected its stream.
func skipFailingServers(cluster object) {
	cluster["common_lb_config"] = object{"healthy_panic_threshold": object{"value": 0}}
	cluster["health_checks"] = []any{object{
		"grpc_health_check": object{}, "timeout": "3s", "interval": "2s", "no_traffic_interval": "2s",
		"healthy_threshold": 1, "unhealthy_threshold": 1,
	}}
	// An ejection lasts long enough for Envoy to try the remaining servers.
	cluster["outlier_detection"] = object{
		"consecutive_5xx": 1, "interval": "0.5s", "base_ejection_time": "6s", "max_ejection_time": "6s", "max_ejection_percent": 100,
		"enforcing_success_rate": 0, "successful_active_health_check_uneject_host": false,
	}
	options := cluster["typed_extension_protocol_options"].(object)[httpOptionsName].(object)
	ejectOnRejection(options)
	// A failed health check does not end the stream, so keepalive must. By its timeout, the checks have found all hung
	// servers. The servers allow one ping in 5 s.
	options["explicit_http_config"] = object{"http2_protocol_options": object{
		"connection_keepalive": object{"interval": "5.2s", "timeout": "5s", "interval_jitter": object{"value": 5}},
	}}
}

// ejectOnRejection changes the status of a rejected stream to Unavailable. Outlier detection ignores statuses such as
// Unauthenticated, with which a region that has lost its tokens responds. Only a rejection has its status in the headers.
func ejectOnRejection(options object) {
	filters, ok := options["http_filters"].([]any)
	if !ok {
		filters = []any{upstreamFilter("upstream_codec", "UpstreamCodec", object{})}
	}
	unavailable := object{"header": object{"key": "grpc-status", "value": "14"}, "append_action": "OVERWRITE_IF_EXISTS"}
	options["http_filters"] = append([]any{upstreamFilter("header_mutation", "HeaderMutation", object{
		"mutations": object{"response_mutations": []any{object{"append": unavailable}}},
	})}, filters...)
}
