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
      cluster: web
      timeout: 0s
    stat_prefix: all
  - match:
      prefix: /
    name: all
    route:
      cluster: web
      retry_policy:
        host_selection_retry_max_attempts: "5"
        num_retries: 2
        retry_host_predicate:
        - name: envoy.retry_host_predicates.previous_hosts
          typed_config:
            '@type': type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
        retry_on: connect-failure,refused-stream,reset-before-request,reset
      timeout: 0s
    stat_prefix: all
- domains:
  - '*.example.org'
  name: edge.default.hosts/*.example.org
  retry_policy:
    host_selection_retry_max_attempts: "5"
    num_retries: 2
    retry_host_predicate:
    - name: envoy.retry_host_predicates.previous_hosts
      typed_config:
        '@type': type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
    retry_on: connect-failure,refused-stream,reset-before-request
  routes:
  - direct_response:
      body:
        inline_string: |
          no service nobody
      status: 503
    match:
      prefix: /
    name: wild
    stat_prefix: wild
- domains:
  - shop.example
  name: edge.default.hosts/shop.example
  retry_policy:
    host_selection_retry_max_attempts: "5"
    num_retries: 2
    retry_host_predicate:
    - name: envoy.retry_host_predicates.previous_hosts
      typed_config:
        '@type': type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
    retry_on: connect-failure,refused-stream,reset-before-request
    retry_priority:
      name: envoy.retry_priorities.previous_priorities
      typed_config:
        '@type': type.googleapis.com/envoy.extensions.retry.priority.previous_priorities.v3.PreviousPrioritiesConfig
        update_frequency: 2
  routes:
  - match:
      prefix: /api/v1
    name: calls
    route:
      cluster: api.prod.grpc
      timeout: 0s
    stat_prefix: calls
  - direct_response:
      body:
        inline_string: |
          no service refused
      status: 503
    match:
      prefix: /api
    name: lost
    stat_prefix: lost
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
    name: shop
    route:
      cluster: web
      timeout: 0s
    stat_prefix: shop
  - match:
      prefix: /
    name: shop
    route:
      cluster: web
      retry_policy:
        host_selection_retry_max_attempts: "5"
        num_retries: 2
        retry_host_predicate:
        - name: envoy.retry_host_predicates.previous_hosts
          typed_config:
            '@type': type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
        retry_on: connect-failure,refused-stream,reset-before-request,reset
        retry_priority:
          name: envoy.retry_priorities.previous_priorities
          typed_config:
            '@type': type.googleapis.com/envoy.extensions.retry.priority.previous_priorities.v3.PreviousPrioritiesConfig
            update_frequency: 2
      timeout: 0s
    stat_prefix: shop
