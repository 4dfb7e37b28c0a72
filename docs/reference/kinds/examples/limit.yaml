kind: limit
name: shop-api
target: {kind: route, name: shop-api}
scope: global
on_error: allow
timeout: 100ms
rates:
  # All clients together.
  - requests: 1000
    per: 1s
  # Each client address.
  - requests: 100
    per: 1m
    burst: 20
    key: [client]
  # A daily quota for each consumer on the free plan.
  - requests: 10000
    per: 24h
    key: [consumer]
    plans: [free]
connections:
  max: 50
  key: [client]
bandwidth:
  upload: 1048576 # 1 MiB/s
  download: 10485760 # 10 MiB/s
