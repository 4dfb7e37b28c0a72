#!/usr/bin/env bash
# Regenerates tools/server.pgo from CPU profiles of bin/supercluster under short forms of the benchmarks.
# Arguments go to each benchmark: tools/pgo.sh -binary FILE. If one fails, the profile is not changed.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

profile() {
  echo "profiling $1"
  tools/bench.sh "$@" -profile "$work" -out "$work" >"$work/log" || { cat "$work/log" && exit 1; }
}

# A load has the weight of its CPU time, so writes run at every size and the fleet is small.
profile write -against etcd -rounds 1 -round 200ms "$@"
profile batch -rounds 1 -round 1s "$@"
profile read -against etcd -quick -servers 1 "$@"
profile registry -quick "$@"
profile fleet -quick -services 300 "$@"
profile federation -quick -servers 1 -rate 1000 "$@"
profile builtin -rows http,tls,http2,grpc -proxies none -rounds 1 -round 2s "$@"
profile sidecars -quick "$@"

mapfile -d '' profiles < <(find "$work" -name '*.pprof' ! -name 'heap-*' -print0)
# The name of the binary replaces its absolute path in the result.
go tool pprof -proto -symbolize=none bin/supercluster "${profiles[@]}" >"$work/merged"
cp "$work/merged" tools/server.pgo
echo "merged ${#profiles[@]} profiles into tools/server.pgo; run 'make build' to use it"
