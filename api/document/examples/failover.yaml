kind: failover
name: web
target: {kind: service, name: web}
spill_below: 80
capacity: 200
