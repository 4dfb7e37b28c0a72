ignore_port_in_host_matching: true
internal_only_headers:
- verified-consumer
- verified_consumer
- verified-plan
- verified_plan
- verified-subject
- verified_subject
- verified-claims
- verified_claims
name: edge.default.hosts
virtual_hosts:
- domains:
  - '*'
  name: edge.default.hosts/*
  retry_policy:
    host_selection_retry_max_attempts: "5"
    num_retries: 2
    retry_host_predicate:
    - name: envoy.retry_host_predicates.previous_hosts
      typed_config:
        '@type': type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
    retry_on: connect-failure,refused-stream,reset-before-request
  routes:
  - match:
      headers:
      - invert_match: true
        name: :method
        string_match:
          exact: GET
      - invert_match: true
        name: :method
        string_match:
          exact: HEAD
      - invert_match: true
        name: :method
        string_match:
          exact: OPTIONS
      prefix: /
    name: all
    route:
      cluster: breaker
      idle_timeout: 60s
      retry_policy:
        host_selection_retry_max_attempts: "5"
        num_retries: 3
        per_try_timeout: 1s
        retry_back_off:
          base_interval: 0.010s
        retry_host_predicate:
        - name: envoy.retry_host_predicates.previous_hosts
          typed_config:
            '@type': type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
        retry_on: connect-failure,refused-stream,reset-before-request
      timeout: 0s
    stat_prefix: all
  - match:
      prefix: /
    name: all
    route:
      cluster: breaker
      hedge_policy:
        hedge_on_per_try_timeout: true
      idle_timeout: 60s
      retry_policy:
        host_selection_retry_max_attempts: "5"
        num_retries: 3
        per_try_timeout: 1s
        retriable_status_codes:
        - 503
        - 502
        retry_back_off:
          base_interval: 0.010s
        retry_host_predicate:
        - name: envoy.retry_host_predicates.previous_hosts
          typed_config:
            '@type': type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
        retry_on: connect-failure,refused-stream,reset-before-request,reset,retriable-status-codes,unavailable
      timeout: 0s
    stat_prefix: all
