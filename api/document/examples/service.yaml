kind: service
name: example
protocol: http
