kind: frontend
name: web
service: web
addresses: [10.96.0.20, "fd00:10:96::20"]
ports:
  - port: 80
  - port: 9090
    name: metrics
metadata:
  owner: platform
