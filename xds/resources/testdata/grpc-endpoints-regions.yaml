cluster_name: web
endpoints:
- lb_endpoints:
  - endpoint:
      address:
        socket_address:
          address: 10.1.0.1
          port_value: 80
    health_status: HEALTHY
    load_balancing_weight: 1
  load_balancing_weight: 100
  locality:
    region: dc1
    zone: a
- lb_endpoints:
  - endpoint:
      address:
        socket_address:
          address: 10.2.0.1
          port_value: 80
    health_status: HEALTHY
    load_balancing_weight: 1
  load_balancing_weight: 100
  locality:
    region: dc2
    zone: a
  priority: 1
