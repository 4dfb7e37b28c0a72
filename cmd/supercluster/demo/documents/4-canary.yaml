# Send 10% of the catalog requests to 1.15.0-rc.1
kind: route
name: catalog
hosts: ["*"]
prefix: /api/catalog
backends:
  - {service: catalog, weight: 90}
  - {service: catalog-canary, weight: 10}
