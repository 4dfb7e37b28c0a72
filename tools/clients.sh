#!/usr/bin/env bash
# Checks the Python, Node.js and Rust libraries. The check.sh of each installs what it needs.
#
#   tools/clients.sh lint   linters and type checkers
#   tools/clients.sh test   each library's tests and package, then the scenarios with every client
set -euo pipefail
cd "$(dirname "$0")/.."
export SUPERCLUSTER_BINARY="$PWD/bin/supercluster"

each() { for language in python node rust; do "client/$language/check.sh" "$1"; done; }

case "${1:-}" in
lint) each lint ;;
test)
	each test
	each package
	SUPERCLUSTER_SDKS=all go test -count=1 -vet=off -ldflags=-w -timeout 1200s ./client/scenario
	;;
*) echo "usage: tools/clients.sh lint|test" >&2 && exit 2 ;;
esac
