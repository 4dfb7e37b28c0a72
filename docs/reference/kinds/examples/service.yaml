kind: service
name: payments
protocol: grpc
ports:
  - name: admin
    port: 9443
    protocol: http
metadata: {team: checkout}
fail_closed: true
tls:
  ca: system
  name: payments.internal.example
  # A client certificate for mutual TLS, on the host of each proxy.
  certificate: /etc/envoy/client.pem
  key: /etc/envoy/client.key
