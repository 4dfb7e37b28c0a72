kind: access
name: example
target: {kind: service, name: web}
allow:
  - clients: [10.0.0.0/8]
