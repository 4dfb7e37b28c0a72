# Send the visitors that a region has no room for to the next one
kind: failover
name: web
target: {kind: service, name: web}
capacity: 2
