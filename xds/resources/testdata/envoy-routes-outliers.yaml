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
      cluster: outliers
      hash_policy:
      - header:
          header_name: x-user
        terminal: true
      retry_policy:
        host_selection_retry_max_attempts: "5"
        num_retries: 0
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
      cluster: outliers
      hash_policy:
      - header:
          header_name: x-user
        terminal: true
      retry_policy:
        host_selection_retry_max_attempts: "5"
        num_retries: 0
        retry_host_predicate:
        - name: envoy.retry_host_predicates.previous_hosts
          typed_config:
            '@type': type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
        retry_on: connect-failure,refused-stream,reset-before-request,reset
      timeout: 0s
    stat_prefix: all
