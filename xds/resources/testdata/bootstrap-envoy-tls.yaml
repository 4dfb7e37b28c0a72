admin:
  address:
    socket_address:
      address: 127.0.0.1
      port_value: 0
bootstrap_extensions:
- name: envoy.bootstrap.internal_listener
  typed_config:
    '@type': type.googleapis.com/envoy.extensions.bootstrap.internal_listener.v3.InternalListener
cluster_manager:
  load_stats_config:
    api_type: GRPC
    grpc_services:
    - envoy_grpc:
        cluster_name: supercluster
    transport_api_version: V3
dynamic_resources:
  ads_config:
    api_type: DELTA_GRPC
    grpc_services:
    - envoy_grpc:
        cluster_name: supercluster
        retry_policy:
          retry_back_off:
            base_interval: 0.25s
            max_interval: 5s
    set_node_on_first_message_only: true
    transport_api_version: V3
  cds_config:
    ads: {}
    resource_api_version: V3
  lds_config:
    ads: {}
    resource_api_version: V3
layered_runtime:
  layers:
  - name: expressions
    static_layer:
      re2:
        max_program_size:
          error_level: 100000
  - admin_layer: {}
    name: admin
node:
  cluster: sidecar
  id: edge-1
  locality:
    region: dc1
    zone: a
  metadata:
    sc.listen: 127.0.0.1:10000
    sc.load: "true"
    sc.namespace: prod
    sc.role: sidecar
    sc.services: auto
    sc.tenant: acme
static_resources:
  clusters:
  - circuit_breakers:
      thresholds:
      - max_pending_requests: 65536
        max_requests: 65536
        max_retries: 65536
    connect_timeout: 1s
    dns_lookup_family: V4_PREFERRED
    lb_policy: ROUND_ROBIN
    load_assignment:
      cluster_name: supercluster
      endpoints:
      - lb_endpoints:
        - endpoint:
            address:
              socket_address:
                address: n1.example
                port_value: 8502
        - endpoint:
            address:
              socket_address:
                address: n2.example
                port_value: 8502
        - endpoint:
            address:
              socket_address:
                address: 10.0.0.3
                port_value: 8502
    name: supercluster
    outlier_detection:
      base_ejection_time: 3s
      consecutive_5xx: 10
      enforcing_success_rate: 0
      interval: 1s
      max_ejection_percent: 50
      max_ejection_time: 10s
    transport_socket:
      name: envoy.transport_sockets.tls
      typed_config:
        '@type': type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
        common_tls_context:
          alpn_protocols:
          - h2
          - supercluster-proxy
          tls_certificates:
          - certificate_chain:
              filename: client.pem
            private_key:
              filename: client-key.pem
          tls_params:
            tls_maximum_protocol_version: TLSv1_3
          validation_context:
            match_typed_subject_alt_names:
            - matcher:
                exact: n1.example
              san_type: DNS
            - matcher:
                exact: n2.example
              san_type: DNS
            - matcher:
                exact: 10.0.0.3
              san_type: IP_ADDRESS
            trusted_ca:
              filename: ca.pem
    type: STRICT_DNS
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config:
          http2_protocol_options:
            connection_keepalive:
              interval: 10s
              timeout: 3s
stats_config:
  histogram_bucket_settings:
  - buckets:
    - 0.5
    - 1
    - 2
    - 5
    - 10
    - 20
    - 50
    - 100
    - 200
    - 500
    - 1000
    - 2000
    - 5000
    - 10000
    - 30000
    match:
      suffix: .upstream_rq_time
  stats_matcher:
    inclusion_list:
      patterns:
      - safe_regex:
          regex: cluster\.[^.]+\.(upstream_rq_([1-5]xx|time|active)|upstream_cx_active|outlier_detection\.ejections_active)
      - safe_regex:
          regex: vhost\..+\.route\.[^.]+\.upstream_rq_([1-5]xx|time)
      - safe_regex:
          regex: (server|listener|http)\..+
stats_flush_interval: 5s
stats_sinks:
- name: envoy.stat_sinks.metrics_service
  typed_config:
    '@type': type.googleapis.com/envoy.config.metrics.v3.MetricsServiceConfig
    grpc_service:
      envoy_grpc:
        cluster_name: supercluster
    histogram_emit_mode: HISTOGRAM
    report_counters_as_deltas: true
    transport_api_version: V3
