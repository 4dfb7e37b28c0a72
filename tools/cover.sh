#!/usr/bin/env bash
# Runs every tier except the full one, and reports the coverage. The tests and the servers that they start write their
# counters to one directory. A process that is killed writes none.
set -euo pipefail
cd "$(dirname "$0")/.."
out=$PWD/.tools/cover status=0
rm -rf "$out" && mkdir -p "$out/counters"
product=$(go list -deps ./cmd/supercluster ./client/... | grep '^supercluster/' | grep -v '^supercluster/api/gen' | paste -sd , -)
trap 'rm -f bin/supercluster' EXIT # it prints a warning when it runs outside the tests
go build -coverpkg "$product" -ldflags=-w -o "$PWD/bin/supercluster" ./cmd/supercluster
tools/test.sh covered -- -coverpkg "$product" -exec "env -u GOGC 'GOCOVERDIR=$out/counters'" -args -test.gocoverdir="$out/counters" |
	sed 's/[[:space:]]*coverage: .*//' || status=$?
go tool covdata textfmt -i "$out/counters" -o "$out/profile"
go tool covdata func -i "$out/counters" >"$out/functions.txt"
go tool covdata percent -i "$out/counters"
tail -n 1 "$out/functions.txt"
echo "Each function is in .tools/cover/functions.txt. To see each line, run: go tool cover -html .tools/cover/profile"
exit $status
