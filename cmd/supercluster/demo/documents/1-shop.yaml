# Open the shop
kind: service
name: web
metadata: {team: storefront}
---
kind: service
name: catalog
metadata: {team: products}
---
kind: service
name: catalog-canary
metadata: {team: products}
---
kind: service
name: search
metadata: {team: products}
---
kind: service
name: reviews
metadata: {team: products}
---
kind: service
name: cart
metadata: {team: orders}
---
kind: service
name: checkout
metadata: {team: orders}
---
kind: service
name: payments
metadata: {team: orders}
fail_closed: true
---
kind: route
name: web
hosts: ["*"]
service: web
---
kind: route
name: catalog
hosts: ["*"]
prefix: /api/catalog
service: catalog
---
kind: route
name: search
hosts: ["*"]
prefix: /api/search
service: search
---
kind: route
name: reviews
hosts: ["*"]
prefix: /api/reviews
service: reviews
---
kind: route
name: cart
hosts: ["*"]
prefix: /api/cart
service: cart
---
kind: route
name: checkout
hosts: ["*"]
prefix: /api/checkout
service: checkout
timeouts: {total: 10s}
---
kind: route
name: payments
hosts: ["*"]
prefix: /api/payments
service: payments
---
kind: route
name: old-basket
hosts: ["*"]
prefix: /basket
redirect: {path: /api/cart, status: 301}
---
kind: resilience
name: payments
target: {kind: service, name: payments}
timeouts: {total: 3s}
breaker: {failures: 5, recovery: 10s}
---
kind: resilience
name: catalog
target: {kind: service, name: catalog}
balance: {policy: least_request}
timeouts: {total: 2s}
---
kind: limit
name: search
target: {kind: route, name: search}
rates:
  - {requests: 100, per: 1s}
---
kind: access
name: reviews
target: {kind: route, name: reviews}
allow:
  - methods: [GET, HEAD]
---
kind: transform
name: web
target: {kind: route, name: web}
response:
  headers:
    set: {x-frame-options: DENY}
---
kind: schema
name: checkout
prefix: shop/checkout
document: |
  type: object
  required: [currency, max_items]
  properties:
    currency: {enum: [EUR, GBP, USD]}
    max_items: {type: integer, minimum: 1, maximum: 500}
    free_shipping_from: {type: number, minimum: 0}
    payment_methods:
      type: array
      items: {enum: [card, invoice, wallet]}
  additionalProperties: false
---
kind: config
name: shop/checkout
format: yaml
value: |
  currency: EUR
  max_items: 20
  payment_methods: [card]
---
kind: config
name: shop/features
format: json
value: |
  {
    "reviews": true,
    "wishlist": false,
    "search_suggestions": false
  }
---
kind: config
name: shop/catalog/database
format: toml
value: |
  host = "catalog-db.shop.example"
  port = 5432

  [pool]
  size = 20
  idle_timeout = "5m"
---
kind: config
name: shop/catalog/cache
format: yaml
value: |
  ttl: 60s
  max_entries: 10000
---
kind: config
name: shop/web/banner
format: text
value: Free shipping on orders over 50 EUR
