kind: transform
name: example
target: {kind: service, name: web}
request:
  headers:
    set: {x-environment: production}
