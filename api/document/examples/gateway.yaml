kind: gateway
name: example
listeners:
  - name: http
    port: 8080
