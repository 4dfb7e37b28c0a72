kind: role
name: example
rules:
  - verbs: [get, list, watch]
    kinds: [service, route]
