#!/usr/bin/env bash
# Runs a test tier. CONTRIBUTING.md lists the tiers and their budgets.
#
#   tools/test.sh       every package, except the tests in tools/slow-tests.txt
#   tools/test.sh all   the slow tests, upgrades from each release, and the race detector on the product's packages
#   tools/test.sh long  every test under the race detector, and all seeds
#   tools/test.sh compile  only fills the build cache for `all`
set -euo pipefail
cd "$(dirname "$0")/.."
export PATH="$PWD/.tools/bin:$PATH"
export SUPERCLUSTER_BINARY="$PWD/bin/supercluster"

slow=$(sed -e '/^#/d' -e '/^$/d' -e 's,[^/]\{1\,\},^&$,g' tools/slow-tests.txt | paste -sd '|' -)

# testlines prints what `go test` prints, and the reason for each skipped test.
go build -o .tools/testlines ./internal/dev/testlines
# `make lint` runs vet. Omitting debug information halves the link time. The Makefile's GOGC is for the
# compiler, not for the tests.
flags=(-timeout 1200s -vet=off -ldflags=-w -exec 'env -u GOGC')
# Most tests wait for elections, timeouts and other programs, so four packages at a time keep two cores busy.
run() { go test -json -p "${at_once:-4}" "${flags[@]}" "$@" | .tools/testlines; }
# The race detector requires cgo, and its reports need nothing from the Makefile's GOFLAGS.
race() { at_once=2 CGO_ENABLED=1 GOFLAGS='' run -race "$@"; }

# These packages start no goroutines, or only read the source, so the race detector finds nothing in them.
pure='^supercluster/(client/flags|federation/(feed|liveness)|health/check|internal/(chunks|dev/(kindref|lint|testlines)|fault|pemtext|syntax)|region/(record|state)|limits/rule|waf/engine|region/roster|registry(/access|/rbac|/valid|/format|/policy|/plan)?|xds/(ir|resources))$'

fast_tier() {
	# `go test` starts packages in the order given, so the slowest go first.
	run -skip "$slow" ./cmd/supercluster ./xds ./federation ./region ./...
	(cd bench && go test "${flags[@]}" ./unary ./gate)
	echo "The slow tests in tools/slow-tests.txt, the race detector and the upgrade tests run in \`make test-all\`."
}

# other_versions builds the releases, and a build that imitates the next one.
other_versions() {
	go build -ldflags=-w -overlay "$(tools/overlay.sh next_release .generate/next_release)" -o bin/supercluster-next ./cmd/supercluster
	tools/released.sh bin/supercluster-released 770a1c6
	tools/released.sh bin/supercluster-level5 810831a
	export NEXT_SUPERCLUSTER="$PWD/bin/supercluster-next" RELEASED_SUPERCLUSTER="$PWD/bin/supercluster-released"
	export LEVEL5_SUPERCLUSTER="$PWD/bin/supercluster-level5"
}

# with_slow_tests prints the packages that define a slow test, which saves linking the others.
with_slow_tests() {
	sed -e '/^#/d' -e '/^$/d' -e 's,/.*,,' -e 's/.*/func &(/' tools/slow-tests.txt |
		grep -rlF -f - --include='*_test.go' --exclude-dir='.?*' --exclude-dir=bench --exclude-dir=node_modules --exclude-dir=target . |
		sed 's,/[^/]*$,,' | sort -u
}

slow_tier() {
	other_versions
	# `make test-clients` runs TestScenarios, with every library.
	at_once=2 run -run "$slow|^TestScripts$/^(next|released|released_[a-z0-9_]+)$" -skip '^TestDemo$|^TestScenarios$' ./cmd/supercluster $(with_slow_tests)
	race -skip "$slow|^TestEnvoy_" ./federation ./cmd/supercluster $(go list ./... | grep -vE "$pure|^supercluster/(chaos|internal/dev)")
	race -run '^TestEnvoy_(FailsClosed|SharesRequests)$' ./xds
	# The demo counts the requests that fail before a failover, so it must not compete with other tests for the CPU.
	run -run '^TestDemo$' ./chaos/demo
}

long_tier() {
	other_versions
	race -skip '^TestDemo$' ./cmd/supercluster $(go list ./... | grep -vE "$pure")
	(cd bench && CGO_ENABLED=1 GOFLAGS='' go test -race "${flags[@]}" ./unary ./gate)
	SUPERCLUSTER_SDKS=all SUPERCLUSTER_SCENARIO_ENTRIES=10000 run ./client/scenario
	FEED_SEEDS=3000 run -run Property ./federation/feed
	MEMBER_SEEDS=20 run -run TestMembers_Seeds ./region
}

case "${1:-}" in
'') fast_tier ;;
all) slow_tier ;;
long) long_tier ;;
compile) other_versions && CGO_ENABLED=1 GOFLAGS='' go build -race -o /dev/null ./cmd/supercluster ;;
*) echo "usage: tools/test.sh [all|long|compile]" >&2 && exit 2 ;;
esac
