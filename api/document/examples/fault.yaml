kind: fault
name: example
target: {kind: service, name: web}
percent: 10
delay: 2s
# Set this to the end of your test.
until: "2030-01-01T00:00:00Z"
