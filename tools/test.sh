#!/usr/bin/env bash
# Runs a test tier. CONTRIBUTING.md lists the tiers and their budgets.
#
#   tools/test.sh        every package, except the tests in tools/slow-tests.txt
#   tools/test.sh all    the rest: slow tests, the race detector, all seeds, and servers of other versions
#   tools/test.sh envoy  the tests with real Envoy under the race detector; `all` runs two of them there
set -euo pipefail
cd "$(dirname "$0")/.."
export PATH="$PWD/.tools/bin:$PATH"
export SUPERCLUSTER_BINARY="$PWD/bin/supercluster"

slow=$(sed -e '/^#/d' -e '/^$/d' -e 's,[^/]\{1\,\},^&$,g' tools/slow-tests.txt | paste -sd '|' -)

# testlines prints what `go test` prints, and the reason for each skipped test.
go build -o .tools/testlines ./internal/dev/testlines
# `make lint` runs vet. Omitting debug information halves the link time. Most tests wait for elections,
# timeouts and other programs, so four packages at a time keep two cores busy; with the race detector, two do.
run() { go test -json -p "${at_once:-4}" -timeout 1200s -vet=off -ldflags=-w "$@" | .tools/testlines; }

if [ "${1:-}" = envoy ]; then
	run -race -run '^TestEnvoy_' ./xds
	exit
fi

if [ "${1:-}" != all ]; then
	# `go test` starts packages in the order given, so the slowest go first.
	run -skip "$slow" ./cmd/supercluster ./xds ./region ./...
	(cd bench && go test -vet=off -ldflags=-w ./unary ./gate)
	echo "The slow tests in tools/slow-tests.txt, the race detector and the upgrade tests run in \`make test-all\`."
	exit
fi

# These packages start no goroutines, or only read the source, so the race detector finds nothing in them.
pure='^supercluster/(federation/(feed|liveness)|health/check|internal/(chunks|dev/(kindref|lint|testlines)|fault|pemtext|syntax)|region/(record|state)|limits/rule|waf/engine|region/roster|registry(/access|/rbac|/valid|/format|/policy|/plan)?|xds/(ir|resources))$'

# A build that imitates the next release, and builds of the earlier ones.
overlay=$(tools/overlay.sh next_release .generate/next_release)
go build -overlay "$overlay" -o bin/supercluster-next ./cmd/supercluster
export NEXT_SUPERCLUSTER="$PWD/bin/supercluster-next"
tools/released.sh bin/supercluster-released 770a1c6
tools/released.sh bin/supercluster-level5 810831a
export RELEASED_SUPERCLUSTER="$PWD/bin/supercluster-released" LEVEL5_SUPERCLUSTER="$PWD/bin/supercluster-level5"

# The race run includes the slow tests. In cmd/supercluster it skips most scripts, because each start of the
# program takes ten times as long, so the slow tests of that package and of the pure ones run separately.
at_once=2 run -race -skip '^TestDemo$|^TestEnvoy_' ./cmd/supercluster $(go list ./... | grep -vE "$pure")
run -race -run '^TestEnvoy_(FailsClosed|SharesRequests)$' ./xds
run -run "$(grep '^TestEnvoy_' tools/slow-tests.txt | sed 's/.*/^&$/' | paste -sd '|' -)" ./xds
(cd bench && go test -race -vet=off ./unary ./gate)
run -run "$slow|^TestScripts$/^(next|released|released_[a-z0-9_]+)$" ./cmd/supercluster $(go list ./... | grep -E "$pure")
# The demo counts the requests that fail before a failover, so it must not compete with other tests for the CPU.
run -run '^TestDemo$' ./chaos/demo
FEED_SEEDS=3000 run -run Property ./federation/feed
MEMBER_SEEDS=20 run -run TestMembers_Seeds ./region
