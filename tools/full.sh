#!/usr/bin/env bash
# Runs parts of `make test-full`. A part must finish within 40 minutes on two cores. Split one that does not.
#
#   tools/full.sh                       all parts
#   tools/full.sh PART...               these parts
#   tools/full.sh list                  prints the parts
#   BASE=COMMIT tools/full.sh changed   the parts that the changes since a commit concern, including uncommitted ones
#
# With DRY_RUN=1, it prints the commands instead of running them.
set -euo pipefail
cd "$(dirname "$0")/.."

# Groups of paths. Each path is a regular expression for a prefix. Most suites start their servers and proxies through cmd.
store='region/ node/ internal/protocol/regioninfo/ internal/tasks/'
regions="$store federation/ registry/ internal/global/"
traffic='cmd/ node/ xds/ proxy/ auth/ limits/ waf/ registry/ api/gen/ internal/routing/ internal/mesh/ internal/certs/ internal/security/'
apis='cmd/ api/ node/ region/ registry/ secrets/ health/ dns/ agent/ internal/compat/ internal/security/ internal/protocol/batch/'
cluster='cmd/ client/.*\.go$ kubernetes/ deploy/ test/kubernetes/ docs/kubernetes/ tools/kubernetes.sh tools/cluster.sh tools/proxies.sh internal/compat/kube internal/config/'
gateway="$cluster $traffic internal/compat/gatewayapi/ conformance/gateway-api/ tools/gateway-api.sh"
product="$regions $traffic $apis audit/ webhook/ migrate/ client/ internal/ ui/.*\.go$"
# These concern every part.
everything='go.mod go.sum Makefile tools/test.sh tools/full.sh tools/install.sh tools/released.sh internal/base/ internal/testutil/'
everything+=' internal/dev/testrun/'

# Name, description, arguments of make, and the paths that concern the part.
parts="
tests              | the unit, end-to-end and integration tests      | test-all             | $product test/ chaos/ bench/ kubernetes/ deploy/ docs/ README.md
long               | the full tier of most packages                  | tier-long            | $product test/ chaos/ bench/ kubernetes/ deploy/ docs/
long-commands      | that of test/cli                                | tier-long-commands   | $product test/cli/ docs/ tools/overlay.sh
long-node          | that of test/node                               | tier-long-node       | $product test/node/
long-engines       | that of test/engines                            | tier-long-engines    | $traffic test/engines/
long-federation    | that of federation                              | tier-long-federation | $regions
long-chaos         | leader failures, and the data of every release  | tier-long-chaos      | $regions api/ cmd/ chaos/
comparisons        | comparisons with Consul, NGINX and HAProxy      | tier-comparisons     | $apis $traffic migrate/ test/differential/ test/proxies/
race               | most packages under the race detector           | tier-race            | $product bench/
race-suites        | the suites in test and chaos, likewise          | tier-race-suites     | $store test/ chaos/
race-servers       | api/server, xds and test/engines, likewise      | tier-race-servers    | $apis $traffic test/engines/
race-federation    | federation, likewise                            | tier-race-federation | $regions
race-operator      | its sequences of operator actions, likewise     | tier-race-operator   | federation/
race-commands      | test/cli, likewise                              | tier-race-commands   | cmd/ node/ test/cli/
race-node          | most of test/node, likewise                     | tier-race-node       | $product test/node/
race-regions       | its tests of federated regions, likewise        | tier-race-regions    | $product test/node/
race-survival      | those of surviving namespaces, A to L, likewise | tier-race-survival   | $product test/node/
race-survival-rest | the others of surviving namespaces, likewise    | tier-race-survival-rest | $product test/node/
race-proxy         | the proxy with real clients and peers, likewise | tier-race-proxy      | $traffic test/builtin/ test/proxies/
race-controller    | the Kubernetes controller, likewise             | tier-race-controller | kubernetes/ client/ internal/compat/
seeds              | all seeds, and the full counts of large tests   | tier-seeds           | $product test/node/ test/engines/ test/proxies/
seeds-consul       | all seeds of the comparison with Consul         | tier-seeds-consul    | $apis test/differential/
seeds-operator     | all seeds of operator actions in one process    | tier-seeds-operator  | $regions
counts             | many watchers, leases, endpoints and imports    | tier-counts          | $apis xds/ migrate/ test/programs/
fuzz               | fuzz targets in packages a to l, 30 s each      | fuzz FUZZTIME=30s FUZZ=^[a-l]  | [a-l].*\.go$ tools/fuzz.sh
fuzz-rest          | the other fuzz targets, likewise                | fuzz FUZZTIME=30s FUZZ=^[^a-l] | [^a-l].*\.go$ tools/fuzz.sh
ui                 | all browser tests                               | test-ui              | ui/ api/ cmd/supercluster/demo/ tools/ui.sh
docs               | the site of the manual, and its links           | docs                 | docs/ .*\.md$ tools/docs
clients            | the client libraries and their scenarios        | test-clients         | client/ api/ internal/protocol/batch/ internal/global/ tools/clients.sh
clients-released   | those of 0.5.0, against the current server      | test-clients-released | $apis tools/clients.sh
programs           | third-party programs                            | test-programs        | $apis migrate/ test/programs/ test/node/ conformance/consul/ tools/third-party.sh
conformance        | the suites of etcd and Consul                   | test-etcd test-consul test-etcd-differential | $apis conformance/ tools/etcd-
deploy             | packages, the image and the chart               | test-deploy          | deploy/ cmd/ node/ internal/config/ docs/ tools/version.sh
kube-mesh          | injection and the mesh in a real cluster        | test-kubernetes RUN=^Test(Mesh$|Ordinary)/^envoy | $cluster $traffic
kube-mesh-builtin  | the same with built-in sidecars                 | test-kubernetes RUN=^Test(Mesh$|Ordinary)/^builtin | $cluster $traffic
kube-mesh-mixed    | calls between sidecars of both engines          | test-kubernetes RUN=^Test(Mesh$|Ordinary)/^mixed | $cluster $traffic
kube-controller    | the mesh guide, its upgrade, and the controller | test-kubernetes RUN=^Test(MeshGuide|MeshUpgrade|Controller) | $cluster $traffic
kube-policies      | policies of pods, and hosts of Ingresses        | test-kubernetes RUN=^Test(Enforcement|IngressHosts) | $cluster $traffic
kube-servers       | upgrades, scaling and lost volumes, likewise    | test-kubernetes RUN=^TestServers         | $cluster $store
kube-chart         | certificates, gateways and federation, likewise | test-kubernetes RUN=^TestChart           | $cluster federation/ internal/certs/
kube-resources     | custom resources, likewise                      | test-kubernetes RUN=^TestCustomResources | $cluster api/gen/ registry/
kube-gateway       | the suite of the Gateway API, likewise          | test-gateway-api ENGINE=builtin | $gateway
kube-gateway-envoy | the same suite with Envoy                       | test-gateway-api ENGINE=envoy   | $gateway
kube-injection     | the delay that injection adds to a pod          | bench BENCH=injection | $cluster internal/mesh/
story              | the tutorial, with the package and the image    | test-story           | $cluster cmd/ migrate/ docs/getting-started/
bench              | the benchmark gate                              | bench BENCH=gate     | $product bench/ tools/bench.sh tools/server.pgo
demo               | the tour                                        | demo                 | $regions $traffic chaos/
chaos              | fault plans, killed leaders and upgrades        | chaos                | $regions limits/ chaos/
chaos-full         | fault plans on real processes                   | chaos-full           | $regions chaos/
chaos-survival     | fault plans on a group of regions               | chaos-survival       | $regions api/ chaos/
chaos-bugs         | seeded bugs, which tests and faults must find   | chaos-bugs           | $regions chaos/ tools/overlay.sh
chaos-scenes       | lost regions and long partitions                | chaos-scenes         | $regions chaos/
chaos-power        | power loss and corrupted files                  | chaos-power          | $store chaos/
chaos-operator     | restores, adoptions and removals of regions     | chaos-operator       | $regions secrets/ chaos/
chaos-data         | moves and restores of every kind of data        | chaos-data           | $regions $apis chaos/
chaos-moves        | moves of a home under writes                    | chaos-moves          | $regions chaos/
soak               | every feature under random faults               | soak                 | $product chaos/
"
set -f # the table has regular expressions
column() { awk -F ' *[|] ' -v name="$1" -v column="$2" '$1 == name { print $column }' <<<"$parts"; }
list() { awk -F '[|]' 'NF { sub(/ +$/, "", $2); print $1 $2 }' <<<"$parts"; }
names=$(list | cut -d ' ' -f 1)

# select_changed divides the parts into concerned and left_out.
select_changed() {
	local changed part
	if ! git rev-parse --quiet --verify "${BASE:-}^{commit}" >/dev/null; then
		echo "PART=changed requires a commit in BASE, not \"${BASE:-}\": make test-full PART=changed BASE=origin/main" >&2
		exit 2
	fi
	changed=$({ git diff -z --name-only --no-renames "$BASE" -- && git ls-files -z --others --exclude-standard; } | tr '\0' '\n')
	concerned='' left_out=''
	for part in $names; do
		if grep -q -f <(printf '^%s\n' $everything $(column "$part" 4)) <<<"$changed"; then concerned+=" $part"; else left_out+=" $part"; fi
	done
}

summary=()
case "$*" in
list) list && exit ;;
'') set -- $names ;;
changed)
	select_changed
	summary=("== left out:${left_out:- none}")
	printf '%s\n' "== concerned by the changes since $BASE:${concerned:- none}" "${summary[@]}"
	set -- $concerned
	;;
esac
for part; do
	if [ -z "$(column "$part" 3)" ]; then
		{ echo "test-full has no part \"$part\". The parts are:" && list; } >&2
		exit 2
	fi
	[ -z "${DRY_RUN:-}" ] || echo "make $(column "$part" 3)"
done
[ $# -gt 0 ] && [ -z "${DRY_RUN:-}" ] || exit 0

# A missing program fails a test instead of skipping it.
export SUPERCLUSTER_REQUIRE_CLIENTS=1
tools/install.sh --all
tools/third-party.sh install

status=0
for part; do
	echo "== $part: make $(column "$part" 3)"
	SECONDS=0 result=passed
	make $(column "$part" 3) || result=FAILED status=1
	summary+=("== $part $result after $SECONDS s")
done
printf '%s\n' "${summary[@]}"
exit $status
