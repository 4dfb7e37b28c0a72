#!/usr/bin/env bash
# Builds the peers from their Go modules into .tools/bench and runs one benchmark, or with `gate` a short form of all, which fails on
# a wrong count or a lost order. Its figures go beside the others, never over them.
set -euo pipefail
cd "$(dirname "$0")/.."
name=${1:?"which benchmark: write, read, etcd, registry, xds, fleet, envoy, traffic, features, mesh, guard, waf, client, secrets, start, federation, ui or gate"}
shift
if [ "$name" = ui ]; then exec tools/ui.sh bench; fi
mkdir -p .tools/bench
if [ "$name" = registry ]; then tools/third-party.sh consul; fi
if [ "$name" = registry ] || [ "$name" = secrets ] || [ "$name" = mesh ] || [ "$name" = fleet ]; then
  (cd bench && go build -o ../.tools/bench/ ./run)
  PATH=$PWD/.tools/bin:$PATH exec .tools/bench/run "$@" "$name"
fi
(cd bench && go build -o ../.tools/bench/ ./peer/... ./run)
if [ "$name" = traffic ] || [ "$name" = features ] || [ "$name" = guard ]; then tools/proxies.sh; fi
if [ "$name" = traffic ]; then exec .tools/bench/run "$@" traffic features; fi
if [ "$name" = guard ]; then exec .tools/bench/run "$@" guard waf; fi
if [ "$name" = gate ]; then
  exec .tools/bench/run -quick -gate -out bench/out/gate "$@" write read etcd xds fleet envoy start federation
fi
exec .tools/bench/run "$@" "$name"
