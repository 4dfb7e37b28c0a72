kind: role
name: web-deployer
rules:
  - {verbs: [get, list, watch, put, delete], kinds: [service, route, config], names: [web, "web/*"]}
  - {verbs: [put, delete, heartbeat], kinds: [instance], names: ["web/*"], regions: [dc1]}
