kind: binding
name: ci
namespaces: [default]
roles: [editor]
subjects:
  - token: ci
  - oidc: {issuer: corporate, group: shop-dev}
  - kubernetes: {cluster: eu1, account: shop/deployer}
