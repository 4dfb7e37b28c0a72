# The first node of region eu; n2 and n3 differ in node, listen and tls. Peers are added by invitation; see docs/guides/federation.md.
region: eu
node: n1
data-dir: /var/lib/supercluster
members: {n1: "10.1.0.1:8300", n2: "10.1.0.2:8300", n3: "10.1.0.3:8300"}
listen:
  http: 10.1.0.1:8500
  grpc: 10.1.0.1:8502
  dns: 10.1.0.1:8600
  federation: 10.1.0.1:8302 # UDP, from other regions
  probe: 10.1.0.1:8303 # TCP, from other regions
tls: {cert: /etc/supercluster/n1.pem, key: /etc/supercluster/n1.key, client-ca: /etc/supercluster/ca.pem}
# These two must be the same on every node of a region and different in each region.
identity: {dir: /etc/supercluster/identity}
secrets: {key: /etc/supercluster/secrets.key}
# Set this on every node to store namespaces with `survive: region`. The nodes then also reach each other at listen.federation.
#federation: {host-group: true}
# Operators of the other regions can write here through their own region, and can adopt this region's records if it is lost.
# `ops` is their certificate, and `token:ops` the token that the deployment guide creates for daily work.
operators: [ops, ops@us, ops@ap, "token:ops@us", "token:ops@ap"]
readers: [prometheus]
proxies: [edge=default]
