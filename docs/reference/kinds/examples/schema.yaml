kind: schema
name: checkout
prefix: shop/checkout
document: |
  type: object
  required: [currency, max_items]
  properties:
    currency: {enum: [EUR, USD]}
    max_items: {type: integer, minimum: 1}
    payment_methods: {type: array, items: {type: string}}
  additionalProperties: false
