kind: binding
name: example
roles: [reader]
subjects:
  - token: example
