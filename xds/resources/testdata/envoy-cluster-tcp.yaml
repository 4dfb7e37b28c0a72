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
name: data
outlier_detection:
  base_ejection_time: 2s
  enforcing_consecutive_5xx: 0
  enforcing_local_origin_success_rate: 0
  enforcing_success_rate: 0
  interval: 1s
  max_ejection_percent: 50
  max_ejection_time: 10s
  split_external_local_origin_errors: true
type: EDS
upstream_connection_options:
  tcp_keepalive:
    keepalive_interval: 3
    keepalive_probes: 4
    keepalive_time: 8
