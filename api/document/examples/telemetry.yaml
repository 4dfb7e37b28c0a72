kind: telemetry
name: example
target: {kind: namespace}
access_log:
  to: /dev/stdout
  format: json
