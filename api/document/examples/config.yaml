kind: config
name: example
format: yaml
value: |
  max_items: 50
