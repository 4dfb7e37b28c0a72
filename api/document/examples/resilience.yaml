kind: resilience
name: example
target: {kind: service, name: web}
retry:
  attempts: 2
timeouts:
  total: 5s
