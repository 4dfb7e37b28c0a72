#!/usr/bin/env bash
# Sends the same random requests to etcd and to SuperCluster, and compares responses, errors and events.
# SUPERCLUSTER_SEED_SCALE multiplies the 100 seeds. With -update, it also records etcd's responses for `make test`.
set -euo pipefail
cd "$(dirname "$0")/.."
if [ -z "${SUPERCLUSTER_ETCD:-}" ]; then
	export SUPERCLUSTER_ETCD=$PWD/.tools/bench/etcd
	(cd bench && go build -o "$SUPERCLUSTER_ETCD" ./peer/etcd)
fi
go test -tags grpcnotrace,integration,full -count=1 -vet=off -ldflags=-w -timeout 60m ./api/server -run '^TestEtcdDifferential_Live$' "$@"
