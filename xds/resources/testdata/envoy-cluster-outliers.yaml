circuit_breakers:
  thresholds:
  - max_connections: 65536
    max_pending_requests: 65536
    max_requests: 65536
    max_retries: 1024
common_lb_config:
  healthy_panic_threshold: {}
  update_merge_window: 0s
connect_timeout: 2s
eds_cluster_config:
  eds_config:
    ads: {}
    resource_api_version: V3
lb_policy: MAGLEV
name: outliers
outlier_detection:
  base_ejection_time: 10s
  consecutive_5xx: 5
  enforcing_consecutive_5xx: 100
  enforcing_success_rate: 0
  interval: 1s
  max_ejection_percent: 30
  max_ejection_time: 10s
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
