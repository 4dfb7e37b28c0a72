address:
  socket_address:
    address: 0.0.0.0
    port_value: 80
filter_chains:
- filters:
  - name: envoy.filters.network.http_connection_manager
    typed_config:
      '@type': type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
      add_proxy_protocol_connection_state: false
      common_http_protocol_options:
        idle_timeout: 600s
      http_filters:
      - disabled: true
        name: compress
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.composite.v3.Composite
          named_filter_chains:
            br:
              typed_config:
              - name: br
                typed_config:
                  '@type': type.googleapis.com/envoy.extensions.filters.http.compressor.v3.Compressor
                  compressor_library:
                    name: br
                    typed_config:
                      '@type': type.googleapis.com/envoy.extensions.compression.brotli.compressor.v3.Brotli
                  response_direction_config:
                    common_config:
                      min_content_length: 1024
                    weaken_etag_on_compress: true
            gzip:
              typed_config:
              - name: gzip
                typed_config:
                  '@type': type.googleapis.com/envoy.extensions.filters.http.compressor.v3.Compressor
                  compressor_library:
                    name: gzip
                    typed_config:
                      '@type': type.googleapis.com/envoy.extensions.compression.gzip.compressor.v3.Gzip
                  response_direction_config:
                    common_config:
                      min_content_length: 1024
                    weaken_etag_on_compress: true
            zstd:
              typed_config:
              - name: zstd
                typed_config:
                  '@type': type.googleapis.com/envoy.extensions.filters.http.compressor.v3.Compressor
                  compressor_library:
                    name: zstd
                    typed_config:
                      '@type': type.googleapis.com/envoy.extensions.compression.zstd.compressor.v3.Zstd
                  response_direction_config:
                    common_config:
                      min_content_length: 1024
                    weaken_etag_on_compress: true
      - disabled: true
        name: envoy.filters.http.cors
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.cors.v3.Cors
      - disabled: true
        name: rates
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.set_metadata.v3.Config
      - disabled: true
        name: limit
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
          stat_prefix: limit
      - disabled: true
        name: access
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.filter_chain.v3.FilterChainConfig
      - disabled: true
        name: quota
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.filter_chain.v3.FilterChainConfig
      - disabled: true
        name: waf
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.composite.v3.Composite
      - disabled: true
        name: envoy.filters.http.lua
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
          clear_route_cache: false
          default_source_code:
            inline_string: -- transform.lua
      - disabled: true
        name: ext_proc
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.composite.v3.Composite
      - disabled: true
        name: envoy.filters.http.header_mutation
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
      - disabled: true
        name: envoy.filters.http.fault
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.fault.v3.HTTPFault
      - name: envoy.filters.http.router
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
      http_protocol_options:
        accept_http_10: true
        default_host_for_http_10: host.invalid
        ignore_http_11_upgrade:
        - ignore_case: true
          prefix: TLS/
      http2_protocol_options:
        allow_connect: true
        initial_connection_window_size: 4194304
        initial_stream_window_size: 262144
        max_concurrent_streams: 1000
      normalize_path: true
      path_with_escaped_slashes_action: KEEP_UNCHANGED
      request_headers_timeout: 10s
      route_config:
        name: gateway.default.edge.redirect
        validate_clusters: false
        virtual_hosts:
        - domains:
          - '*'
          name: https
          routes:
          - match:
              prefix: /
            redirect:
              https_redirect: true
      server_name: supercluster
      stat_prefix: edge
      stream_flush_timeout: 300s
      stream_idle_timeout: 3600s
      strip_any_host_port: true
      strip_trailing_host_dot: true
      upgrade_configs:
      - upgrade_type: websocket
      use_remote_address: true
name: gateway.default.edge.redirect
per_connection_buffer_limit_bytes: 1048576
tcp_keepalive:
  keepalive_interval: 10
  keepalive_probes: 6
  keepalive_time: 60
