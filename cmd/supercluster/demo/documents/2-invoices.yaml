# Accept invoices and larger orders
kind: config
name: shop/checkout
format: yaml
value: |
  currency: EUR
  max_items: 50
  payment_methods: [card, invoice]
