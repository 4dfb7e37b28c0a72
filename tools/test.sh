#!/usr/bin/env bash
# Builds and starts internal/dev/testrun, which runs the Go tests. Its parts.go defines the suites and parts.
#
#   tools/test.sh                        the unit tests and the end-to-end suite
#   tools/test.sh integration race-core  suites by name; an unknown name lists them
#   tools/test.sh run integration ./dns  the tests of some tiers and directories
#   tools/test.sh parts list             the parts of `make test-full`
set -euo pipefail
cd "$(dirname "$0")/.."
export PATH="$PWD/.tools/bin:$PATH"
go build -o .tools/testrun ./internal/dev/testrun
exec .tools/testrun "$@"
