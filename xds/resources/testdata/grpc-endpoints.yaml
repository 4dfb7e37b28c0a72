cluster_name: web
endpoints:
- lb_endpoints:
  - endpoint:
      address:
        socket_address:
          address: 10.0.0.1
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
          address: 10.0.0.2
          port_value: 80
    health_status: HEALTHY
    load_balancing_weight: 1
  load_balancing_weight: 1
  locality:
    region: dc1
    sub_zone: weight-1
    zone: a
- lb_endpoints:
  - endpoint:
      address:
        socket_address:
          address: 2001:db8::1
          port_value: 80
    health_status: HEALTHY
    load_balancing_weight: 1
  load_balancing_weight: 50
  locality:
    region: dc1
    sub_zone: weight-50
    zone: b
- lb_endpoints:
  - endpoint:
      address:
        socket_address:
          address: 10.3.0.1
          port_value: 80
    health_status: HEALTHY
    load_balancing_weight: 1
  load_balancing_weight: 10
  locality:
    region: dc3
    sub_zone: weight-10
    zone: "y"
  priority: 1
