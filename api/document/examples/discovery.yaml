kind: discovery
name: old
consul:
  address: http://consul.example.com:8500
services: [web, "api-*"]
