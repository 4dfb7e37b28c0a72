kind: resilience
name: web
target: {kind: service, name: web}
balance:
  policy: least_request
  slow_start: 30s
  zone_aware: true
retry:
  attempts: 2
  on: [unavailable, bad_gateway]
  budget: 20
  backoff: 50ms
timeouts:
  total: 3s
  try: 1s
outliers:
  failures: 5
  recovery: 30s
  max_ejected: 30
bounds:
  connections: 200
  pending: 100
  requests: 1000
