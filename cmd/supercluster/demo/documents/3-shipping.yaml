# Offer free shipping and search suggestions
kind: config
name: shop/checkout
format: yaml
value: |
  currency: EUR
  max_items: 50
  free_shipping_from: 50
  payment_methods: [card, invoice]
---
kind: config
name: shop/features
format: json
value: |
  {
    "reviews": true,
    "wishlist": false,
    "search_suggestions": true
  }
