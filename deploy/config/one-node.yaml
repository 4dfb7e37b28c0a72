# A region of one node that serves this machine only. The packages install this file as /etc/supercluster/server.yaml.
# docs/configuration.md has every key. After a change: supercluster server validate --config FILE

# Choose both names before the first start: the data folder belongs to them.
region: dc1
node: n1

# A local SSD. Every write waits for its fsync.
data-dir: /var/lib/supercluster

# The nodes that found the region, with their Raft addresses. Three survive the loss of one; see docs/getting-started/day-one.md.
# A region that is to grow later needs tls, and an address here that other machines reach.
members:
  n1: 127.0.0.1:8300

# Without tls, HTTP and gRPC listen on loopback only, and every user of this machine is an operator.
listen:
  http: 127.0.0.1:8500 # JSON API, /metrics, /readyz
  grpc: 127.0.0.1:8502 # command line, proxies
  dns: 127.0.0.1:8600

# With tls every caller needs a certificate of client-ca, and the name in it decides the role; see docs/guides/tls.md.
#tls: {cert: /etc/supercluster/node.pem, key: /etc/supercluster/node.key, client-ca: /etc/supercluster/ca.pem}
#operators: [ops]
#readers: [prometheus]
#proxies: [edge=default]

# To exchange with other regions: make it with `supercluster region init`, before the first start.
#identity: {dir: /etc/supercluster/identity}

# To store certificates for gateways: 32 random bytes in base64, mode 0600.
#secrets: {key: /etc/supercluster/secrets.key}

log:
  level: info # `systemctl reload supercluster` applies a change
