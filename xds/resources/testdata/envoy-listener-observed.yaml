address:
  socket_address:
    address: 127.0.0.1
    port_value: 10000
filter_chains:
- filters:
  - name: envoy.filters.network.http_connection_manager
    typed_config:
      '@type': type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
      access_log:
      - filter:
          and_filter:
            filters:
            - extension_filter:
                name: envoy.access_loggers.extension_filters.cel
                typed_config:
                  '@type': type.googleapis.com/envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                  expression: '!(has(xds.route_metadata) && ''supercluster'' in xds.route_metadata.filter_metadata)'
            - or_filter:
                filters:
                - extension_filter:
                    name: envoy.access_loggers.extension_filters.cel
                    typed_config:
                      '@type': type.googleapis.com/envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                      expression: request.headers['content-type'].startsWith('application/grpc')
                        && response.grpc_status in [2, 4, 12, 13, 14, 15]
                - status_code_filter:
                    comparison:
                      op: GE
                      value:
                        default_value: 500
                        runtime_key: supercluster.access_log
                - duration_filter:
                    comparison:
                      op: GE
                      value:
                        default_value: 1000
                        runtime_key: supercluster.access_log
                - runtime_filter:
                    percent_sampled:
                      denominator: MILLION
                      numerator: 1000
                    runtime_key: supercluster.access_log
        name: otlp
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.access_loggers.open_telemetry.v3.OpenTelemetryAccessLogConfig
          attributes:
            values:
            - key: bytes
              value:
                string_value: '%BYTES_SENT%'
            - key: client
              value:
                string_value: '%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%'
            - key: duration
              value:
                string_value: '%DURATION%'
            - key: flags
              value:
                string_value: '%RESPONSE_FLAGS%'
            - key: grpc_status
              value:
                string_value: '%GRPC_STATUS%'
            - key: host
              value:
                string_value: '%CEL(((''x-envoy-original-host'' in request.headers
                  ? request.headers[''x-envoy-original-host''] : request.host).matches(''^[
                  -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$'')
                  ? (''x-envoy-original-host'' in request.headers ? request.headers[''x-envoy-original-host'']
                  : request.host) : ''?''))%'
            - key: method
              value:
                string_value: '%CEL((request.method.matches(''^[ -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$'')
                  ? request.method : ''?''))%'
            - key: path
              value:
                string_value: '%CEL(((''x-envoy-original-path'' in request.headers
                  ? request.headers[''x-envoy-original-path''] : request.path).split(''?'')[0].matches(''^[
                  -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$'')
                  ? (''x-envoy-original-path'' in request.headers ? request.headers[''x-envoy-original-path'']
                  : request.path).split(''?'')[0] : ''?''))%'
            - key: protocol
              value:
                string_value: '%PROTOCOL%'
            - key: received
              value:
                string_value: '%BYTES_RECEIVED%'
            - key: request_id
              value:
                string_value: '%CEL((request.headers[''x-request-id''].matches(''^[
                  -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$'')
                  ? request.headers[''x-request-id''] : ''?''))%'
            - key: route
              value:
                string_value: '%ROUTE_NAME%'
            - key: server_name
              value:
                string_value: '%REQUESTED_SERVER_NAME%'
            - key: service
              value:
                string_value: '%UPSTREAM_CLUSTER%'
            - key: status
              value:
                string_value: '%RESPONSE_CODE%'
            - key: tenant
              value:
                string_value: default
            - key: time
              value:
                string_value: '%START_TIME(%Y-%m-%dT%H:%M:%S.%3fZ)%'
            - key: trace_id
              value:
                string_value: '%TRACE_ID%'
            - key: upstream
              value:
                string_value: '%UPSTREAM_HOST%'
            - key: user_agent
              value:
                string_value: '%CEL((request.headers[''user-agent''].matches(''^[
                  -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$'')
                  ? request.headers[''user-agent''] : ''?''))%'
          body:
            string_value: '%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT% - - [%START_TIME(%Y-%m-%dT%H:%M:%S.%3fZ)%]
              "%CEL((request.method.matches(''^[ -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$'')
              ? request.method : ''?'').replace(''\x5c'', ''\\x5C'').replace(''\x22'',
              ''\\x22'').replace(''\x20'', ''\\x20''))% %CEL(((''x-envoy-original-path''
              in request.headers ? request.headers[''x-envoy-original-path''] : request.path).split(''?'')[0].matches(''^[
              -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$'') ?
              (''x-envoy-original-path'' in request.headers ? request.headers[''x-envoy-original-path'']
              : request.path).split(''?'')[0] : ''?'').replace(''\x5c'', ''\\x5C'').replace(''\x22'',
              ''\\x22'').replace(''\x20'', ''\\x20''))% %PROTOCOL%" %RESPONSE_CODE%
              %BYTES_SENT% "%CEL((request.headers[''referer''].matches(''^[ -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$'')
              ? request.headers[''referer''] : ''?'').replace(''\x5c'', ''\\x5C'').replace(''\x22'',
              ''\\x22''))%" "%CEL((request.headers[''user-agent''].matches(''^[ -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$'')
              ? request.headers[''user-agent''] : ''?'').replace(''\x5c'', ''\\x5C'').replace(''\x22'',
              ''\\x22''))%"'
          formatters:
          - name: envoy.formatter.cel
            typed_config:
              '@type': type.googleapis.com/envoy.extensions.formatter.cel.v3.Cel
              cel_config:
                enable_string_functions: true
          grpc_service:
            envoy_grpc:
              cluster_name: collector
            timeout: 5s
          resource_attributes:
            values:
            - key: service.name
              value:
                string_value: edge
      - filter:
          and_filter:
            filters:
            - extension_filter:
                name: envoy.access_loggers.extension_filters.cel
                typed_config:
                  '@type': type.googleapis.com/envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                  expression: '!(has(xds.route_metadata) && ''supercluster'' in xds.route_metadata.filter_metadata)'
            - or_filter:
                filters:
                - extension_filter:
                    name: envoy.access_loggers.extension_filters.cel
                    typed_config:
                      '@type': type.googleapis.com/envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                      expression: request.headers['content-type'].startsWith('application/grpc')
                        && response.grpc_status in [2, 4, 12, 13, 14, 15]
                - status_code_filter:
                    comparison:
                      op: GE
                      value:
                        default_value: 500
                        runtime_key: supercluster.access_log
                - duration_filter:
                    comparison:
                      op: GE
                      value:
                        default_value: 1000
                        runtime_key: supercluster.access_log
                - runtime_filter:
                    percent_sampled:
                      denominator: MILLION
                      numerator: 1000
                    runtime_key: supercluster.access_log
        name: file
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.access_loggers.stream.v3.StderrAccessLog
          log_format:
            formatters:
            - name: envoy.formatter.cel
              typed_config:
                '@type': type.googleapis.com/envoy.extensions.formatter.cel.v3.Cel
                cel_config:
                  enable_string_functions: true
            text_format_source:
              inline_string: |
                %DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT% - - [%START_TIME(%d/%b/%Y:%H:%M:%S +0000)%] "%CEL((request.method.matches('^[ -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$') ? request.method : '?').replace('\x5c', '\\x5C').replace('\x22', '\\x22').replace('\x20', '\\x20'))% %CEL((('x-envoy-original-path' in request.headers ? request.headers['x-envoy-original-path'] : request.path).split('?')[0].matches('^[ -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$') ? ('x-envoy-original-path' in request.headers ? request.headers['x-envoy-original-path'] : request.path).split('?')[0] : '?').replace('\x5c', '\\x5C').replace('\x22', '\\x22').replace('\x20', '\\x20'))% %PROTOCOL%" %RESPONSE_CODE% %BYTES_SENT% "%CEL((request.headers['referer'].matches('^[ -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$') ? request.headers['referer'] : '?').replace('\x5c', '\\x5C').replace('\x22', '\\x22'))%" "%CEL((request.headers['user-agent'].matches('^[ -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$') ? request.headers['user-agent'] : '?').replace('\x5c', '\\x5C').replace('\x22', '\\x22'))%"
      add_proxy_protocol_connection_state: false
      common_http_protocol_options:
        idle_timeout: 600s
      early_header_mutation_extensions:
      - name: envoy.http.early_header_mutation.header_mutation
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
          mutations:
          - remove: tracestate
          - remove: x-client-trace-id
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
      rds:
        config_source:
          ads: {}
          resource_api_version: V3
        route_config_name: edge.default.hosts
      request_headers_timeout: 10s
      request_id_extension:
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.request_id.uuid.v3.UuidRequestIdConfig
          pack_trace_reason: false
      server_name: supercluster
      stat_prefix: edge
      stream_flush_timeout: 300s
      stream_idle_timeout: 3600s
      strip_trailing_host_dot: true
      tracing:
        client_sampling: {}
        custom_tags:
        - tag: http.url
          value: '%REQ(:SCHEME)%://%REQ(X-ENVOY-ORIGINAL-HOST?:AUTHORITY)%%PATH(NQ:ORIG_OR_PATH)%'
        - literal:
            value: '-'
          tag: user_agent
        - literal:
            value: default
          tag: tenant
        operation: '%REQ(:METHOD)% %ROUTE_NAME%'
        provider:
          name: envoy.tracers.opentelemetry
          typed_config:
            '@type': type.googleapis.com/envoy.config.trace.v3.OpenTelemetryConfig
            grpc_service:
              envoy_grpc:
                cluster_name: collector
              timeout: 5s
            service_name: edge
        random_sampling:
          value: 5
        spawn_upstream_span: true
      upgrade_configs:
      - upgrade_type: websocket
      use_remote_address: true
name: edge.default@127.0.0.1:10000
per_connection_buffer_limit_bytes: 1048576
tcp_keepalive:
  keepalive_interval: 10
  keepalive_probes: 6
  keepalive_time: 60
