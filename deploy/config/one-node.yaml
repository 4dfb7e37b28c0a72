# A single-node region that serves only this machine. The packages install this file as /etc/supercluster/server.yaml.
# See docs/configuration.md for all keys. After a change, run: supercluster server validate --config FILE

# Choose both names before the first start: they are recorded in the data directory.
region: dc1
node: n1

# Use a local SSD: every write waits for an fsync.
data-dir: /var/lib/supercluster

# The founding nodes and their Raft addresses. Three nodes tolerate one failure; see docs/getting-started/day-one.md.
# To add nodes later, configure tls and use an address that other machines can reach.
members:
  n1: 127.0.0.1:8300

# Without tls, HTTP and gRPC listen on loopback only, and every user of this machine is an operator until `supercluster rbac init`.
listen:
  http: 127.0.0.1:8500 # JSON API, /metrics, /readyz
  grpc: 127.0.0.1:8502 # command line, proxies
  dns: 127.0.0.1:8600
  #etcd: 127.0.0.1:2379 # etcd v3 API; see docs/reference/etcd.md

# With tls, every caller needs a certificate issued by client-ca, and its name determines the caller's role; see docs/guides/tls.md.
#tls: {cert: /etc/supercluster/node.pem, key: /etc/supercluster/node.key, client-ca: /etc/supercluster/ca.pem}
#operators: [ops]
#readers: [prometheus]
#proxies: [edge=default]

# Required for federation. Create it with `supercluster region init` before the first start.
#identity: {dir: /etc/supercluster/identity}

# Required to store namespaces that survive the loss of a region; see docs/guides/survive-a-region.md.
#federation: {host-group: true}

# Encrypts backups, and is required to store gateway certificates: 32 random bytes in base64, mode 0600.
#secrets: {key: /etc/supercluster/secrets.key}

log:
  level: info # `systemctl reload supercluster` applies a change
