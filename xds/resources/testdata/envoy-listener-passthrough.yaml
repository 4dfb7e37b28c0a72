address:
  socket_address:
    address: 0.0.0.0
    port_value: 8443
filter_chains:
- filter_chain_match:
    server_names:
    - '*.example'
  filters:
  - name: envoy.filters.network.tcp_proxy
    typed_config:
      '@type': type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
      backoff_options:
        base_interval: 0.025s
      cluster: web
      max_connect_attempts: 8
      stat_prefix: gateway.default.edge.passthrough
- filters:
  - name: envoy.filters.network.tcp_proxy
    typed_config:
      '@type': type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
      backoff_options:
        base_interval: 0.025s
      cluster: api.default.tls
      max_connect_attempts: 8
      stat_prefix: gateway.default.edge.passthrough
listener_filters:
- name: envoy.filters.listener.tls_inspector
  typed_config:
    '@type': type.googleapis.com/envoy.extensions.filters.listener.tls_inspector.v3.TlsInspector
name: gateway.default.edge.passthrough
per_connection_buffer_limit_bytes: 1048576
tcp_keepalive:
  keepalive_interval: 10
  keepalive_probes: 6
  keepalive_time: 60
