kind: schema
name: example
prefix: example/
document: |
  type: object
  properties:
    max_items: {type: integer, minimum: 1}
