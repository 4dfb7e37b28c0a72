# The instances of the shop. Each is an HTTP server on a free loopback port.
#
#   region   1 is the first region. If there are fewer regions, the instance runs in the last one.
#   latency  The median response time in milliseconds.
#   errors   The percentage of requests that fail with status 500.
#   health   With `warning` or `critical`, /healthz fails and reports `problem`.
#   calls    The service that the instance calls. Such an instance has a sidecar, and is in the first region.
- {service: web, id: web-1, region: 1, zone: a, version: 3.8.0, latency: 12, errors: 0.2}
- {service: web, id: web-2, region: 1, zone: b, version: 3.8.0, latency: 14, errors: 0.2}
- {service: web, id: web-3, region: 2, zone: a, version: 3.8.0, latency: 12, errors: 0.2}
- {service: web, id: web-4, region: 3, zone: a, version: 3.8.0, latency: 12, errors: 0.2}

- {service: catalog, id: catalog-1, region: 1, zone: a, version: 1.14.2, latency: 25, errors: 0.5}
- service: catalog
  id: catalog-2
  region: 1
  zone: b
  version: 1.14.2
  latency: 70
  errors: 1
  health: warning
  problem: database pool nearly exhausted, 19 of 20 connections in use
- {service: catalog, id: catalog-3, region: 2, zone: a, version: 1.14.2, latency: 25, errors: 0.5}
- {service: catalog-canary, id: catalog-canary-1, region: 1, zone: a, version: 1.15.0-rc.1, latency: 16, errors: 5}

- {service: cart, id: cart-1, region: 1, zone: a, version: 2.2.1, latency: 8, errors: 0.3}
- {service: cart, id: cart-2, region: 2, zone: a, version: 2.2.1, latency: 8, errors: 0.3}
- {service: cart, id: cart-3, region: 2, zone: b, version: 2.2.1, latency: 9, errors: 0.3}

- {service: checkout, id: checkout-1, region: 1, zone: b, version: 5.0.3, latency: 90, errors: 3}
- {service: checkout, id: checkout-2, region: 3, zone: a, version: 5.0.3, latency: 90, errors: 3}

# The only instance in the first region is critical, so requests fail over to another region.
- service: payments
  id: payments-1
  region: 1
  zone: a
  version: 4.1.0
  latency: 140
  errors: 100
  health: critical
  problem: cannot reach the card processor, connection timed out
- {service: payments, id: payments-2, region: 2, zone: a, version: 4.1.0, latency: 140, errors: 2}
- {service: payments, id: payments-3, region: 3, zone: b, version: 4.1.0, latency: 150, errors: 2}

# These services do not run in the first region.
- {service: search, id: search-1, region: 2, zone: b, version: 0.9.7, latency: 45, errors: 0.5}
- {service: search, id: search-2, region: 3, zone: a, version: 0.9.7, latency: 45, errors: 0.5}
- {service: reviews, id: reviews-1, region: 3, zone: b, version: 1.3.0, latency: 30, errors: 1}

# These services are in the mesh. An intention denies the calls of inventory.
- {service: orders, id: orders-1, region: 1, zone: a, version: 2.6.0, latency: 35, calls: inventory}
- {service: inventory, id: inventory-1, region: 1, zone: b, version: 1.1.4, latency: 18, errors: 20, calls: orders}
