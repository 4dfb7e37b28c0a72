address:
  socket_address:
    address: 0.0.0.0
    port_value: 5432
filter_chains:
- filters:
  - name: envoy.filters.network.tcp_proxy
    typed_config:
      '@type': type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
      backoff_options:
        base_interval: 0.025s
      cluster: db
      max_connect_attempts: 8
      stat_prefix: gateway.default.edge.tcp
name: gateway.default.edge.tcp
per_connection_buffer_limit_bytes: 1048576
tcp_keepalive:
  keepalive_interval: 10
  keepalive_probes: 6
  keepalive_time: 60
