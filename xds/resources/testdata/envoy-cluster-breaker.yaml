circuit_breakers:
  thresholds:
  - max_connections: 100
    max_pending_requests: 50
    max_requests: 1000
    max_retries: 1024
    retry_budget:
      budget_percent:
        value: 20
common_lb_config:
  healthy_panic_threshold: {}
  update_merge_window: 0s
connect_timeout: 2s
eds_cluster_config:
  eds_config:
    ads: {}
    resource_api_version: V3
lb_policy: LEAST_REQUEST
least_request_lb_config:
  slow_start_config:
    slow_start_window: 30s
name: breaker
outlier_detection:
  base_ejection_time: 5s
  consecutive_5xx: 5
  enforcing_consecutive_5xx: 100
  enforcing_failure_percentage: 100
  enforcing_success_rate: 0
  failure_percentage_minimum_hosts: 1
  failure_percentage_request_volume: 20
  failure_percentage_threshold: 50
  interval: 1s
  max_ejection_percent: 100
  max_ejection_time: 5s
type: EDS
typed_extension_protocol_options:
  envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
    '@type': type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
    common_http_protocol_options:
      idle_timeout: 4s
    explicit_http_config:
      http_protocol_options:
        enable_trailers: true
upstream_bind_config:
  socket_options:
  - description: TCP_USER_TIMEOUT
    int_value: "20000"
    level: "6"
    name: "18"
    type:
      stream: {}
upstream_connection_options:
  tcp_keepalive:
    keepalive_interval: 3
    keepalive_probes: 4
    keepalive_time: 8
