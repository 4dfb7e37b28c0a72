#!/usr/bin/env bash
# Runs a test tier. CONTRIBUTING.md lists the tiers and their budgets.
#
#   tools/test.sh          every package, except the tests in tools/slow-tests.txt and tools/long-tests.txt
#   tools/test.sh all      the slow tests, upgrades from each release, and the race detector (see tools/race-tests.txt)
#   tools/test.sh compile  only builds the releases that `all` needs
#   tools/test.sh prepare  also compiles what `all` runs under the race detector
#   tools/test.sh cover    the default and the slow tests, with a report of their coverage
#
# The other tiers are parts of `make test-full`; see tools/full.sh.
set -euo pipefail
cd "$(dirname "$0")/.."
export PATH="$PWD/.tools/bin:$PATH"
export SUPERCLUSTER_BINARY="$PWD/bin/supercluster"

# names prints the tests in a list, and pattern a regular expression for `go test` that matches them.
names() { sed -e '/^#/d' -e '/^$/d' "tools/$1-tests.txt"; }
# A test binary compiles each alternative again for every subtest, unless it is in parentheses, so names are grouped by parent.
pattern() {
	names "$1" | sed 's/\*$/.*/' | awk -F / '
		{ parent = ""; for (i = 1; i < NF; i++) parent = parent "^" $i "$/"; group[parent] = group[parent] "|" $NF }
		END { for (parent in group) print parent "^(" substr(group[parent], 2) ")$" }' | LC_ALL=C sort | paste -sd '|' -
}
slow=$(pattern slow)
long=$(pattern long)
# These slow tests count the requests that fail before a failover, so they must not compete with others for the CPU.
alone='^TestDemo$|^TestKillLeader$'

# testlines prints what `go test` prints, and the reason for each skipped test.
go build -o .tools/testlines ./internal/dev/testlines
# `make lint` runs vet. Omitting debug information halves the link time. The Makefile's GOGC is for the
# compiler, not for the tests.
flags=(-timeout 1200s -vet=off -ldflags=-w -exec 'env -u GOGC')
# Most tests wait for elections, timeouts and other programs, so four packages at a time keep two cores busy.
run() { go test -json -p "${at_once:-4}" "${flags[@]}" "$@" | .tools/testlines; }
# Most tests have heaps of a few megabytes, which the default setting collects constantly. The long tests measure memory, so they keep it.
fewer_collections=(-exec 'env GOGC=400')
# The race detector requires cgo, with which Pebble imports a C library for zstd that no test uses. Optimizing it is slow.
with_cgo() { CGO_ENABLED=1 CGO_CFLAGS='-O0 -DZSTD_NO_INLINE' "$@"; }
race() { at_once=2 with_cgo run -race "$@"; }

# These packages start no goroutines, or only read the source, so the race detector finds nothing in them.
pure='^supercluster/(api/(origin|refusal|status)|client/flags|cmd/supercluster/(doctor|cli/(auditing|catalog|federation|resource|security))'
pure+='|federation/(feed|internal/move|link/protocol|liveness|local|placement)|health/check|limits/rule|region/(backup|record|roster|state)|secrets/envelope'
pure+='|internal/(chunks|config|dev/(kindref|lint|testlines)|dialguard|fault|pemtext|spill|syntax|telemetry/otelenv)|waf/engine|xds/(envoyconf|httpfilters|ir|resources)'
pure+='|registry(/access|/canary|/format|/plan|/policy|/rbac|/secretspec|/valid)?)$'
# These packages share no memory between goroutines themselves, so only the long tier runs their tests under the race detector.
serial='^supercluster/(agent/(consul/(checks|files)|render)|api/(consul/(convert|filter|wire)|etcd/snapshotfile|keyaudit|kv|sweep|vault)'
serial+='|api/proxylist|client/scenario|migrate/(conversion|gatewayapi|haproxy)|registry/(discoveryspec|policy/(pattern|template))|xds/balance'
serial+='|cmd/supercluster/cli/secrets|federation/channels|secrets/(handover|rekey)|xds/(proxyless|sidecar))$'
largest='^supercluster/(api/server|cmd/supercluster|federation|xds)$'

# Linking takes a third of the CPU time of a warm run, so the binaries are kept for the next tier and the next run.
keep=-toolexec= keep_race=-toolexec=
if [ "${KEEP_TEST_BINARIES:-1}" != 0 ]; then
	keep+="'$PWD/tools/link-cache.sh' '$PWD/.tools/test-binaries'"
	keep_race+="'$PWD/tools/link-cache.sh' '$PWD/.tools/test-binaries/race'"
fi

fast_tier() {
	# `go test` starts packages in the order given, so the slowest go first.
	run "$keep" "${fewer_collections[@]}" -skip "$slow|$long" ./cmd/supercluster ./xds ./federation ./region ./...
	(cd bench && go test "${flags[@]}" ./unary ./gate ./fleet/...)
	go -C kubernetes test -json "${flags[@]}" "${fewer_collections[@]}" ./... | .tools/testlines
	echo "The slow tests in tools/slow-tests.txt, the race detector and the upgrade tests run in \`make test-all\`."
}

build_releases() {
	tools/released.sh bin/supercluster-released 770a1c6
	tools/released.sh bin/supercluster-level5 810831a
	tools/released.sh bin/supercluster-level6 5ca196e
	export RELEASED_SUPERCLUSTER="$PWD/bin/supercluster-released" LEVEL5_SUPERCLUSTER="$PWD/bin/supercluster-level5"
	export LEVEL6_SUPERCLUSTER="$PWD/bin/supercluster-level6"
}

# packages_of prints the packages that define the tests in a list, which saves linking the others.
packages_of() {
	names "$1" | sed -e 's,/.*,,' -e 's/.*/func &(/' |
		grep -rlF -f - --include='*_test.go' --exclude-dir='.?*' --exclude-dir=bench --exclude-dir=kube --exclude-dir=node_modules --exclude-dir=target . |
		sed 's,/[^/]*$,,' | sort -u
}

raced() { go list ./... | grep -vE "$pure|$serial|$largest|^supercluster/(chaos|internal/dev|test)"; }
compile_race() { with_cgo nice -n 19 go list -race -export -test ./api/server ./xds ./federation ./cmd/supercluster $(raced) >/dev/null; }
# link_race runs no tests. It only keeps their binaries, and the run that uses them reports any error.
link_race() {
	[ "${KEEP_TEST_BINARIES:-1}" != 0 ] || return 0
	with_cgo nice -n 19 go test -race "${flags[@]}" "$keep_race" -count=1 -exec true ./api/server ./xds ./federation ./cmd/supercluster $(raced) >/dev/null
}

slow_tier() {
	build_releases
	# The slow tests mostly wait, which leaves time to compile and link the race build.
	(compile_race && link_race) &
	# `make test-clients` runs TestScenarios, with every library.
	at_once=2 run "$keep" "${fewer_collections[@]}" -parallel 3 \
		-run "$slow|^TestScripts$/^(released|released_[a-z0-9_]+)$" -skip "^TestScenarios$|$alone" ./cmd/supercluster $(packages_of slow)
	wait
	at_once=1 run "$keep" -run "$alone" ./chaos/demo ./chaos/leaders
	race "$keep_race" -run "$(pattern race)" -skip "$slow|$long" ./api/server ./xds ./federation ./cmd/supercluster
	# By default, each binary waits a second at its exit for races of leftover goroutines. goleak already rejects those.
	GORACE="atexit_sleep_ms=0 ${GORACE:-}" race "$keep_race" -skip "$slow|$long" ./region $(raced)
}

build_next_release() {
	go build -ldflags=-w -overlay "$(tools/overlay.sh next_release .generate/next_release)" -o bin/supercluster-next ./cmd/supercluster
	export NEXT_SUPERCLUSTER="$PWD/bin/supercluster-next"
}

long_tier() {
	build_releases
	build_next_release
	at_once=2 run -timeout 40m -run "$long" $(packages_of long)
}

# race_tier runs the tests of the given packages under the race detector, except those that must run alone.
race_tier() { race -timeout 40m -skip "$alone" "$@"; }

seeds_tier() {
	SUPERCLUSTER_SDKS=all SUPERCLUSTER_SCENARIO_ENTRIES=10000 run ./client/scenario
	SUPERCLUSTER_ROTATIONS=200 run -run TestPostgres/load ./secrets/rotation
	SUPERCLUSTER_VAULT_SEEDS=30 run -run TestVaultAPI ./cmd/supercluster
	SUPERCLUSTER_VAULT_SEEDS=200 SUPERCLUSTER_VAULT_LOGINS=100000 run -run 'TestVaultLogins_(AgainstVault|LeaveNoRecords)' ./cmd/supercluster
	SUPERCLUSTER_LEAF_ROTATIONS=1000 run -run TestMeshCA_RotationUnderLoad ./cmd/supercluster
	SUPERCLUSTER_WAF_SEEDS=30 run -run TestPrefilter ./waf/engine
	SUPERCLUSTER_MOVE_SEEDS=3000 run ./federation/internal/move
	SUPERCLUSTER_ENGINE_SEEDS=40 run -run TestEngines_Differential ./xds
	SUPERCLUSTER_PROXY_BODY_MB=5120 run ./proxy/internal/httpserver
	FEED_SEEDS=3000 run -run Property ./federation/feed
	MEMBER_SEEDS=20 run -run TestMembers_Seeds ./region
}

counts_tier() {
	SUPERCLUSTER_ETCD_SCALE=1 run -run TestEtcdKeys_ManyWatchersAndLeases ./api/server
	SUPERCLUSTER_ALL_SIDECARS=1 run -run TestSidecar_ChangedInstanceBuildsOnlyItsOwnResources ./xds
	SUPERCLUSTER_BLOCKING_QUERIES=5000 run -run 'TestCatalog_BlockingQueries|TestFront_BlockingQueriesEnd' ./api/consul
	SUPERCLUSTER_LEASES=100000 run -run TestKeeper_ManyLeases ./region/lease
	SUPERCLUSTER_NGINX_SEEDS=3000 SUPERCLUSTER_HAPROXY_SEEDS=1000 run -run 'TestImport_(Random|RoutesSelect)' ./migrate/nginx ./migrate/haproxy
	SUPERCLUSTER_DISCOVERY_ENDPOINTS=10000 SUPERCLUSTER_THIRD_PARTY=${SUPERCLUSTER_THIRD_PARTY:-$PWD/.tools/third-party} \
		run -parallel 1 -run TestThirdParty_DiscoveryScale ./test/programs
}

# The tests and the servers that they start write their counters to one directory. A process that is killed writes none.
cover_tier() {
	local out=$PWD/.tools/cover product status=0
	rm -rf "$out" && mkdir -p "$out/counters"
	product=$(go list -deps ./cmd/supercluster ./client/... | grep '^supercluster/' | grep -v '^supercluster/api/gen' | paste -sd , -)
	trap 'rm -f "$SUPERCLUSTER_BINARY"' EXIT # it prints a warning when it runs outside the tests
	go build -coverpkg "$product" -ldflags=-w -o "$SUPERCLUSTER_BINARY" ./cmd/supercluster
	run -count=1 -timeout 40m -coverpkg "$product" -exec "env -u GOGC 'GOCOVERDIR=$out/counters'" -skip "$long|$alone" \
		./cmd/supercluster ./xds ./federation ./region ./... -args -test.gocoverdir="$out/counters" |
		sed 's/[[:space:]]*coverage: .*//' || status=$?
	go tool covdata textfmt -i "$out/counters" -o "$out/profile"
	go tool covdata func -i "$out/counters" >"$out/functions.txt"
	go tool covdata percent -i "$out/counters"
	tail -n 1 "$out/functions.txt"
	echo "Each function is in .tools/cover/functions.txt. To see each line, run: go tool cover -html .tools/cover/profile"
	return $status
}

case "${1:-}" in
'') fast_tier ;;
all) slow_tier ;;
compile) build_releases ;;
prepare)
	build_releases
	compile_race
	;;
cover) cover_tier ;;
long) long_tier ;;
race)
	build_releases
	race_tier $(go list ./... | grep -vE "$pure|$largest|^supercluster/(chaos|test)(/|$)")
	(cd bench && with_cgo go test -race "${flags[@]}" ./unary ./gate ./fleet/...)
	;;
race-suites)
	build_releases
	race_tier ./test/... ./chaos/...
	race -run '^TestKillLeader$' ./chaos/leaders
	;;
race-controller) with_cgo go -C kubernetes test -race "${flags[@]}" ./... ;;
race-servers) race_tier ./api/server ./xds ;;
race-federation) race -timeout 40m -skip '^TestOperatorActions$' ./federation ;;
race-operator) race_tier -run '^TestOperatorActions$' ./federation ;;
race-commands)
	build_releases
	build_next_release
	race_tier ./cmd/supercluster
	;;
seeds) seeds_tier ;;
counts) counts_tier ;;
seeds-consul) SUPERCLUSTER_CONSUL_SEEDS=50 run -timeout 40m -run TestDifferential_Consul ./test/differential ;;
seeds-operator) SUPERCLUSTER_OPERATOR_SEEDS=300 run -timeout 40m -run TestOperatorActions ./federation ;;
*) echo "usage: tools/test.sh [all|compile|prepare|cover|long|race|race-suites|race-servers|race-federation|race-operator|race-commands|race-controller|seeds|seeds-consul|seeds-operator|counts]" >&2 && exit 2 ;;
esac
