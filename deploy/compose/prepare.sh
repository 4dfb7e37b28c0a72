#!/bin/sh
# Creates certificates, identities and configurations in ./state. Existing files are kept.
set -eu
cd "$(dirname "$0")"
owner=$(id -u):$(id -g)
[ "$(id -u)" != 0 ] || owner=65532:65532
[ -e state/tls/ca.pem ] || supercluster tls ca --out state/tls
[ -e state/tls/ops.pem ] || supercluster tls issue ops --out state/tls
for region in eu us ap; do
	etc=state/$region/etc
	mkdir -p "$etc" "state/$region/data"
	[ -e "$etc/n1.pem" ] || supercluster tls issue n1 --host "$region" --host 127.0.0.1 --from state/tls --out "$etc"
	[ -e "$etc/identity" ] || supercluster region init --name "$region" --out "$etc/identity"
	cp state/tls/ca.pem "$etc"
	[ -e "$etc/server.yaml" ] || cat >"$etc/server.yaml" <<END
region: $region
node: n1
data-dir: /var/lib/supercluster
members: {n1: "127.0.0.1:8300"}
listen: {http: ":8500", grpc: ":8502", dns: ":8600", federation: ":8302", probe: ":8303", etcd: ":2379"}
advertise: {http: "$region:8500", grpc: "$region:8502", federation: "$region:8302"}
tls: {cert: /etc/supercluster/n1.pem, key: /etc/supercluster/n1.key, client-ca: /etc/supercluster/ca.pem}
identity: {dir: /etc/supercluster/identity}
federation: {host-group: true}
operators: [ops, ops@eu, ops@us, ops@ap] # includes calls forwarded by other regions
readers: [n1]
proxies: [edge=default]
END
	chown -R "$owner" "state/$region"
done
grep -qs '^OWNER=' .env || echo "OWNER=$owner" >>.env
