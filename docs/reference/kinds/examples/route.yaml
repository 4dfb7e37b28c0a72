# Send 10% of the API requests to a canary, and remove the /api prefix.
kind: route
name: shop-api
hosts: [shop.example, "*.shop.example"]
prefix: /api
match:
  methods: [DELETE, GET, HEAD, POST, PUT]
  header_patterns: {x-api-version: "2(\\.[0-9]+)?"}
backends:
  - service: web
    weight: 90
  - service: web-canary
    weight: 10
rewrite:
  prefix: /
mirror:
  service: web-shadow
  percent: 5
timeouts:
  total: 10s
---
# Redirect a former host name.
kind: route
name: old-shop
hosts: [store.example]
redirect:
  scheme: https
  host: shop.example
  status: 301
---
# Respond without a service.
kind: route
name: robots
hosts: [shop.example]
match:
  path: /robots.txt
answer:
  status: 200
  body: |
    User-agent: *
    Disallow: /api/
