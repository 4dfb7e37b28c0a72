#!/usr/bin/env bash
# Runs Go tests by tier. CONTRIBUTING.md describes the tiers.
#
#   tools/test.sh              the unit tests and the end-to-end suite
#   tools/test.sh integration  the integration tests, including an upgrade from the last release
#   tools/test.sh race-core    the unit tests of region, federation, xds and proxy under the race detector
#   tools/test.sh all          both of these
#   tools/test.sh prepare      only compiles the dependencies of race-core
#   tools/test.sh cover        every tier except the full one, with a report of the coverage
#   tools/test.sh run ARG...   passes the arguments to internal/dev/testrun: tools/test.sh run integration ./dns
#
# The other commands are parts of `make test-full`; see tools/full.sh.
set -euo pipefail
cd "$(dirname "$0")/.."
export PATH="$PWD/.tools/bin:$PATH"
export SUPERCLUSTER_BINARY="$PWD/bin/supercluster"
export PREVIOUS_SUPERCLUSTER="$PWD/bin/supercluster-previous"
export LEVEL4_SUPERCLUSTER="$PWD/bin/supercluster-level4" LEVEL5_SUPERCLUSTER="$PWD/bin/supercluster-level5"
export LEVEL6_SUPERCLUSTER="$PWD/bin/supercluster-level6" LEVEL7_SUPERCLUSTER="$PWD/bin/supercluster-level7"

go build -o .tools/testrun ./internal/dev/testrun

# Most tests wait for elections, timeouts and other programs, so two packages for each core keep the machine busy.
at_once=$((2 * $(getconf _NPROCESSORS_ONLN)))
# Most tests have heaps of a few megabytes, which the default setting collects constantly. Some tests of the full tier
# measure memory, so they keep it.
case "${1:-}" in '' | run | integration | all) export GOGC=400 ;; *) unset GOGC ;; esac
flags=()
# `make lint` runs vet. Omitting debug information halves the link time.
run() {
	local separator=--
	[[ " $* " != *" -- "* ]] || separator=
	.tools/testrun "$@" $separator -p "$at_once" -timeout 40m -vet=off -ldflags='-s -w' ${flags[@]+"${flags[@]}"}
}
# The race detector requires cgo, with which Pebble imports a C library for zstd that no test uses. Optimizing it is slow.
with_cgo() { CGO_ENABLED=1 CGO_CFLAGS='-O0 -DZSTD_NO_INLINE' "$@"; }
race() (
	unset GOGC
	at_once=2 with_cgo run "$@" -- -race
)

core=(region/... federation/... xds/... proxy/...)
# These packages start no goroutines, so the race detector finds nothing in them.
pure=(
	api/origin api/refusal api/status client/flags cmd/supercluster/doctor cmd/supercluster/cli/auditing
	cmd/supercluster/cli/catalog cmd/supercluster/cli/federation cmd/supercluster/cli/resource cmd/supercluster/cli/security
	federation/feed federation/internal/move federation/link/protocol federation/liveness federation/local federation/placement
	health/check limits/rule region/backup region/record region/roster region/state secrets/envelope internal/base/chunks
	internal/base/fault internal/base/syntax internal/config internal/security/dialguard internal/certs/pemtext
	internal/global/spill internal/telemetry/otelenv waf/engine xds/envoyconf xds/httpfilters xds/ir xds/resources registry
	registry/access registry/canary registry/format registry/plan registry/policy registry/rbac registry/secretspec
	registry/valid
)
# These suites count the requests that fail before a failover, so they must not compete with others for the CPU.
alone=(chaos/demo chaos/leaders)
# The largest suites start first, and have their own parts in the full tier.
largest=(test/cli test/node test/engines federation)
# Under the race detector, these tests of test/node have their own parts too.
of_regions='^Test(Regions|Rejoin|Retire|MeshRegions|SecretHomes|SecretRegions|SharedAccess)'
of_survival='^TestSurvival_'
# These compare SuperCluster with other programs.
comparisons=(test/differential test/proxies)
# These need a cluster or further programs, which their own make targets provide.
external=(conformance/... test/kubernetes test/programs)

build_last_release() {
	tools/released.sh bin/supercluster-previous
}

# The releases before the last one only write data for this version to open.
build_releases() {
	build_last_release
	tools/released.sh bin/supercluster-level4 770a1c6
	tools/released.sh bin/supercluster-level5 810831a
	tools/released.sh bin/supercluster-level6 5ca196e
	tools/released.sh bin/supercluster-level7 e347c32
}

build_next_release() {
	go build -ldflags=-w -overlay "$(tools/overlay.sh next_release .generate/next_release)" -o bin/supercluster-next ./cmd/supercluster
	export NEXT_SUPERCLUSTER="$PWD/bin/supercluster-next"
}

# Each of these packages starts several processes, so fewer run at once.
integration() {
	local status=0
	build_last_release
	at_once=$((at_once * 3 / 4)) run integration "${largest[@]}" ./... "${alone[@]/#/!}" || status=$?
	at_once=1 run integration "${alone[@]}" || status=$?
	return $status
}

# By default, each binary waits a second at its exit for races of leftover goroutines. goleak already rejects those.
race_core() { GORACE="atexit_sleep_ms=0 ${GORACE:-}" race unit "${core[@]}" "${pure[@]/#/!}"; }

# race_with_server also instruments the processes that the tests start.
race_with_server() { with_race_server race all "$@"; }

with_race_server() {
	with_cgo go build -race -ldflags=-w -o bin/supercluster-race ./cmd/supercluster
	SUPERCLUSTER_BINARY=$PWD/bin/supercluster-race "$@"
}

full() { at_once=2 run full "$@"; }

seeds() {
	SUPERCLUSTER_SDKS=all SUPERCLUSTER_SCENARIO_ENTRIES=10000 run all client/scenario
	SUPERCLUSTER_ROTATIONS=200 run -run TestPostgres all secrets/rotation -- -run TestPostgres/load
	SUPERCLUSTER_VAULT_SEEDS=30 run -run TestVaultAPI all test/node
	SUPERCLUSTER_VAULT_SEEDS=200 SUPERCLUSTER_VAULT_LOGINS=100000 run -run 'TestVaultLogins_(AgainstVault|LeaveNoRecords)' all test/node
	SUPERCLUSTER_LEAF_ROTATIONS=1000 run -run TestMeshCA_RotationUnderLoad all test/node
	SUPERCLUSTER_WAF_SEEDS=30 run -run TestPrefilter all waf/engine
	SUPERCLUSTER_MOVE_SEEDS=3000 run all federation/internal/move
	SUPERCLUSTER_ENGINE_SEEDS=40 run -run TestEngines_Differential all test/engines
	SUPERCLUSTER_ENGINE_SEEDS=40 run -run Explain all test/engines
	SUPERCLUSTER_PEER_SEEDS=600 run -run TestPeers_Seeds all test/proxies
	SUPERCLUSTER_PROXY_BODY_MB=5120 run all proxy/internal/httpserver
	FEED_SEEDS=3000 run -run Property all federation/feed
	MEMBER_SEEDS=20 run -run TestMembers_Seeds all region
}

counts() {
	SUPERCLUSTER_ETCD_SCALE=1 run -run TestEtcdKeys_ManyWatchersAndLeases all api/server
	SUPERCLUSTER_ALL_SIDECARS=1 run -run TestSidecar_ChangedInstanceBuildsOnlyItsOwnResources all xds
	SUPERCLUSTER_BLOCKING_QUERIES=5000 run -run 'TestCatalog_BlockingQueries|TestFront_BlockingQueriesEnd' all api/consul
	SUPERCLUSTER_LEASES=100000 run -run TestKeeper_ManyLeases all region/lease
	SUPERCLUSTER_NGINX_SEEDS=3000 SUPERCLUSTER_HAPROXY_SEEDS=1000 run -run 'TestImport_(Random|RoutesSelect)' all migrate/nginx migrate/haproxy
	SUPERCLUSTER_DISCOVERY_ENDPOINTS=10000 SUPERCLUSTER_THIRD_PARTY=${SUPERCLUSTER_THIRD_PARTY:-$PWD/.tools/third-party} \
		run -run TestThirdParty_DiscoveryScale all test/programs -- -parallel 1
}

# The tests and the servers that they start write their counters to one directory. A process that is killed writes none.
cover() {
	local out=$PWD/.tools/cover product status=0
	rm -rf "$out" && mkdir -p "$out/counters"
	product=$(go list -deps ./cmd/supercluster ./client/... | grep '^supercluster/' | grep -v '^supercluster/api/gen' | paste -sd , -)
	trap 'rm -f "$SUPERCLUSTER_BINARY"' EXIT # it prints a warning when it runs outside the tests
	go build -coverpkg "$product" -ldflags=-w -o "$SUPERCLUSTER_BINARY" ./cmd/supercluster
	flags=(-coverpkg "$product" -exec "env -u GOGC 'GOCOVERDIR=$out/counters'" -args -test.gocoverdir="$out/counters")
	run unit,e2e,integration "${largest[@]}" ./... "${alone[@]/#/!}" '!bench/...' '!kubernetes/...' |
		sed 's/[[:space:]]*coverage: .*//' || status=$?
	go tool covdata textfmt -i "$out/counters" -o "$out/profile"
	go tool covdata func -i "$out/counters" >"$out/functions.txt"
	go tool covdata percent -i "$out/counters"
	tail -n 1 "$out/functions.txt"
	echo "Each function is in .tools/cover/functions.txt. To see each line, run: go tool cover -html .tools/cover/profile"
	return $status
}

case "${1:-}" in
long-node | long-chaos | race-suites | race-node) build_releases ;;
long | race | race-regions | race-survival*) build_last_release ;;
long-commands | race-commands)
	build_last_release
	build_next_release
	;;
esac

case "${1:-}" in
'') run unit,e2e ;;
run) run "${@:2}" ;;
integration | seeds | counts | cover) "$1" ;;
race-core) race_core ;;
all)
	integration
	race_core
	;;
prepare) with_cgo go list -race -export -test "${core[@]/#/./}" >/dev/null ;;
long) full "${largest[@]/#/!}" "${alone[@]/#/!}" "${comparisons[@]/#/!}" "${external[@]/#/!}" ;;
long-commands) full test/cli ;;
long-node) full test/node ;;
long-engines) full test/engines ;;
long-federation) full federation ;;
long-chaos) at_once=1 run full "${alone[@]}" ;;
comparisons) full "${comparisons[@]}" ;;
race) race all "${pure[@]/#/!}" '!'{test,chaos,conformance,kubernetes,internal/dev}/... '!'{api/server,xds,federation} ;;
race-suites)
	race all test/... chaos/... "${largest[@]/#/!}" "${alone[@]/#/!}"
	race all chaos/leaders
	flags=(-skip '^TestDemo$')
	race all chaos/demo
	;;
race-controller) race all kubernetes/... ;;
race-servers) race all api/server xds test/engines ;;
race-federation)
	flags=(-skip '^TestOperatorActions$')
	race all federation
	;;
race-operator) race -run '^TestOperatorActions$' all federation ;;
race-commands) race_with_server test/cli ;;
race-node)
	flags=(-skip "$of_regions|$of_survival")
	race_with_server test/node
	;;
race-regions) with_race_server race -run "$of_regions" all test/node ;;
race-survival) with_race_server race -run "${of_survival}[A-L]" all test/node ;;
race-survival-rest) with_race_server race -run "${of_survival}[^A-L]" all test/node ;;
race-proxy) at_once=1 with_race_server run -run '^Test(HTTP2Clients|Peers)_' full test/builtin test/proxies ;;
seeds-consul) SUPERCLUSTER_CONSUL_SEEDS=50 run -run TestDifferential_Consul all test/differential ;;
seeds-operator) SUPERCLUSTER_OPERATOR_SEEDS=300 run -run TestOperatorActions all federation ;;
*) echo "tools/test.sh has no command \"$1\"" >&2 && sed -n '4,12s/^#//p' tools/test.sh >&2 && exit 2 ;;
esac
