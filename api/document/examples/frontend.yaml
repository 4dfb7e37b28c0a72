kind: frontend
name: web
addresses: [10.96.0.20]
ports:
  - port: 80
