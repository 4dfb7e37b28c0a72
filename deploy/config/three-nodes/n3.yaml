# One of three nodes, each in its own zone. See docs/getting-started/day-one.md to create the referenced files.
region: dc1
node: n3
data-dir: /var/lib/supercluster
members: {n1: "10.0.0.1:8300", n2: "10.0.0.2:8300", n3: "10.0.0.3:8300"}
listen:
  http: 10.0.0.3:8500
  grpc: 10.0.0.3:8502
  dns: 10.0.0.3:8600
  federation: 10.0.0.3:8302 # UDP, from other regions
  probe: 10.0.0.3:8303 # TCP, from other regions
tls: {cert: /etc/supercluster/n3.pem, key: /etc/supercluster/n3.key, client-ca: /etc/supercluster/ca.pem}
# These two must be the same on every node of a region and different in each region.
identity: {dir: /etc/supercluster/identity}
secrets: {key: /etc/supercluster/secrets.key}
operators: [ops]
readers: [prometheus]
proxies: [edge=default]
