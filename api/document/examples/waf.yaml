kind: waf
name: example
target: {kind: service, name: web}
mode: block
