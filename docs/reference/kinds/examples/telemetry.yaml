kind: telemetry
name: edge
target: {kind: gateway, name: edge}
access_log:
  to: /var/log/envoy/access.log
  otlp: {service: otel-collector}
  format: json
  fields:
    client_version: "{header:x-client-version}"
  # Log server errors, slow requests and a 10% sample of all requests.
  only:
    status: 500
    slower: 1s
    percent: 10
tracing:
  service: otel-collector
  percent: 5
