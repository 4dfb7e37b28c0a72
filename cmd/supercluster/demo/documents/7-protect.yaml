# Protect the orders and the login page
kind: route
name: orders
hosts: ["*"]
prefix: /api/orders
service: orders
---
kind: mesh
name: inventory
target: {kind: service, name: inventory}
mtls: strict
default_action: deny
---
kind: intention
name: orders-inventory
source: orders
destination: inventory
action: allow
---
kind: intention
name: inventory-orders
source: inventory
destination: orders
action: deny
---
kind: route
name: login
hosts: ["*"]
prefix: /login
service: web
---
kind: waf
name: login
target: {kind: route, name: login}
timeout: 10s
rules:
  - {id: 1, in: "arg:user", pattern: "^admin$", action: block}
