kind: instance
service: web
id: web-1
address: 10.0.1.15
port: 8080
ports: {metrics: 9102}
zone: eu-west-1a
weight: 100
tags: [stable]
metadata: {version: 2.4.1}
checks:
  - id: ready
    type: http
    path: /healthz
    interval: 5s
    timeout: 1s
    rise: 2
    warn: 1
    fall: 3
  - id: database
    type: alias
    alias: {service: db, instance: db-1}
deregister_after: 1h
