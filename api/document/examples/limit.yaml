kind: limit
name: example
target: {kind: service, name: web}
rates:
  - requests: 100
    per: 1s
