kind: access
name: shop-api
target: {kind: route, name: shop-api}
# Either an API key or a token authenticates a request.
api_key:
  header: x-api-key
jwt:
  issuer: https://id.example
  audiences: [shop]
  keys:
    url: https://id.example/keys
    keep: 10m
  clock_skew: 30s
allow:
  # Every authenticated client can read.
  - methods: [GET, HEAD]
  # Administrators can change items.
  - methods: [POST, PUT, DELETE]
    paths: [/api/items]
    claims: {realm.roles: admin}
  # The billing consumer can export data from the internal network.
  - paths: [/api/export]
    consumers: [billing]
    clients: [10.0.0.0/8]
external:
  service: fraud-check
  path: /check
  send: [x-device-id]
  take: [x-risk-score]
  timeout: 200ms
  on_error: deny
