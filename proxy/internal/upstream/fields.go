package upstream

import (
	"fmt"
	"time"

	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/proxy/internal/known"
)

const (
	clusterTypes     = "envoy.config.cluster.v3."
	coreTypes        = "envoy.config.core.v3."
	endpointTypes    = "envoy.config.endpoint.v3."
	socketTypes      = "envoy.extensions.transport_sockets."
	tlsTypes         = socketTypes + "tls.v3."
	httpOptions      = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"
	admissionControl = "envoy.extensions.filters.http.admission_control.v3.AdmissionControl"
)

// allowed lists the fields that this package implements. The parsers reject the values that it does not.
var allowed = known.Fields{
	clusterTypes + "Cluster": "name alt_stat_name type cluster_type eds_cluster_config load_assignment connect_timeout lb_policy " +
		"common_lb_config round_robin_lb_config least_request_lb_config outlier_detection circuit_breakers upstream_connection_options " +
		"upstream_bind_config connection_pool_per_downstream_connection typed_extension_protocol_options transport_socket " +
		"transport_socket_matches health_checks close_connections_on_host_health_failure ignore_health_on_host_removal metadata " +
		"original_dst_lb_config per_connection_buffer_limit_bytes",
	clusterTypes + "Cluster.OriginalDstLbConfig": "upstream_port_override",
	clusterTypes + "OutlierDetection": "split_external_local_origin_errors consecutive_5xx enforcing_consecutive_5xx " +
		"consecutive_local_origin_failure enforcing_success_rate enforcing_local_origin_success_rate enforcing_failure_percentage " +
		"failure_percentage_threshold failure_percentage_request_volume failure_percentage_minimum_hosts max_ejection_percent " +
		"interval base_ejection_time max_ejection_time successful_active_health_check_uneject_host",
	clusterTypes + "Cluster.EdsClusterConfig":               "eds_config",
	clusterTypes + "Cluster.CommonLbConfig":                 "healthy_panic_threshold update_merge_window locality_weighted_lb_config",
	clusterTypes + "Cluster.RoundRobinLbConfig":             "slow_start_config",
	clusterTypes + "Cluster.LeastRequestLbConfig":           "slow_start_config",
	clusterTypes + "Cluster.SlowStartConfig":                "slow_start_window",
	clusterTypes + "Cluster.TransportSocketMatch":           "name match transport_socket",
	clusterTypes + "CircuitBreakers":                        "thresholds",
	clusterTypes + "CircuitBreakers.Thresholds":             "max_connections max_pending_requests max_requests max_retries retry_budget",
	clusterTypes + "CircuitBreakers.Thresholds.RetryBudget": "budget_percent",
	clusterTypes + "UpstreamConnectionOptions":              "tcp_keepalive",

	coreTypes + "ConfigSource":            "ads resource_api_version",
	coreTypes + "BindConfig":              "socket_options",
	coreTypes + "SocketOption":            "description level name int_value type",
	coreTypes + "SocketOption.SocketType": "stream",
	coreTypes + "TcpKeepalive":            "keepalive_time keepalive_interval keepalive_probes",
	coreTypes + "Address":                 "socket_address pipe",
	coreTypes + "SocketAddress":           "address port_value",
	coreTypes + "Pipe":                    "path",
	coreTypes + "Metadata":                "filter_metadata",
	coreTypes + "DataSource":              "filename inline_string",
	coreTypes + "ProxyProtocolConfig":     "version",
	coreTypes + "HttpProtocolOptions":     "idle_timeout",
	coreTypes + "Http1ProtocolOptions":    "enable_trailers header_key_format",
	coreTypes + "Http2ProtocolOptions":    "",

	coreTypes + "Http1ProtocolOptions.HeaderKeyFormat":                                     "stateful_formatter",
	"envoy.extensions.http.header_formatters.preserve_case.v3.PreserveCaseFormatterConfig": "",

	coreTypes + "HealthCheck": "interval no_traffic_interval timeout interval_jitter_percent healthy_threshold unhealthy_threshold " +
		"reuse_connection http_health_check grpc_health_check tcp_health_check transport_socket_match_criteria",
	coreTypes + "HealthCheck.HttpHealthCheck": "host path method receive response_buffer_size retriable_statuses expected_statuses " +
		"codec_client_type request_headers_to_add",
	coreTypes + "HealthCheck.GrpcHealthCheck": "service_name authority",
	coreTypes + "HealthCheck.TcpHealthCheck":  "send receive",
	coreTypes + "HealthCheck.Payload":         "text",
	coreTypes + "HeaderValueOption":           "header append_action keep_empty_value",
	coreTypes + "HeaderValue":                 "key value",

	endpointTypes + "ClusterLoadAssignment":        "cluster_name endpoints policy",
	endpointTypes + "ClusterLoadAssignment.Policy": "overprovisioning_factor",
	endpointTypes + "LocalityLbEndpoints":          "locality lb_endpoints load_balancing_weight priority",
	endpointTypes + "LbEndpoint":                   "endpoint health_status metadata load_balancing_weight",
	endpointTypes + "Endpoint":                     "address health_check_config",
	endpointTypes + "Endpoint.HealthCheckConfig":   "port_value disable_active_health_check",

	socketTypes + "proxy_protocol.v3.ProxyProtocolUpstreamTransport": "config transport_socket",

	tlsTypes + "UpstreamTlsContext":           "common_tls_context sni auto_host_sni max_session_keys",
	tlsTypes + "CommonTlsContext":             "tls_params alpn_protocols tls_certificate_sds_secret_configs validation_context combined_validation_context",
	tlsTypes + "TlsParameters":                "tls_minimum_protocol_version tls_maximum_protocol_version",
	tlsTypes + "CertificateValidationContext": "trusted_ca match_typed_subject_alt_names",
	tlsTypes + "SubjectAltNameMatcher":        "san_type matcher",

	tlsTypes + "CommonTlsContext.CombinedCertificateValidationContext": "default_validation_context validation_context_sds_secret_config",

	httpOptions:                           "common_http_protocol_options explicit_http_config http_filters outlier_detection",
	httpOptions + ".ExplicitHttpConfig":   "http_protocol_options http2_protocol_options",
	httpOptions + ".OutlierDetection":     "error_matcher",
	admissionControl:                      "success_criteria sampling_window sr_threshold rps_threshold max_rejection_probability",
	admissionControl + ".SuccessCriteria": "",

	"envoy.type.matcher.v3.StringMatcher":           "exact",
	"envoy.config.common.matcher.v3.MatchPredicate": "http_response_headers_match",
	"envoy.config.route.v3.HeaderMatcher":           "name present_match",
	"envoy.extensions.clusters.dns.v3.DnsCluster":   "dns_refresh_rate dns_lookup_family typed_dns_resolver_config",

	"envoy.extensions.filters.network.http_connection_manager.v3.HttpFilter": "name typed_config",
	"envoy.extensions.network.dns_resolver.cares.v3.CaresDnsResolverConfig":  "query_timeout_seconds query_tries",
}

// validated is a message with the constraints of Envoy's API.
type validated interface {
	proto.Message
	Validate() error
}

func validate(m validated) error {
	if err := allowed.Check(m); err != nil {
		return err
	}
	return m.Validate()
}

// unpack decodes an extension, which must have the type of m, and validates it.
func unpack(packed *anypb.Any, m validated) error {
	if !packed.MessageIs(m) {
		return unsupported("extension %q", packed.GetTypeUrl())
	}
	if err := packed.UnmarshalTo(m); err != nil {
		return err
	}
	return validate(m)
}

func unsupported(format string, args ...any) error {
	return fmt.Errorf("the built-in proxy does not support %s", fmt.Sprintf(format, args...))
}

func numberOr(v *wrapperspb.UInt32Value, unset int64) int64 {
	if v == nil {
		return unset
	}
	return int64(v.GetValue())
}

func durationOr(v *durationpb.Duration, unset time.Duration) time.Duration {
	if v == nil {
		return unset
	}
	return v.AsDuration()
}

func percentOr(v *typev3.Percent, unset float64) float64 {
	if v == nil {
		return unset
	}
	return v.GetValue()
}
