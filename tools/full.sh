#!/usr/bin/env bash
# Runs parts of `make test-full`: tools/full.sh [list | PART...]. Without arguments, it runs all of them.
# A part must finish within 40 minutes on two cores. Split one that does not.
set -euo pipefail
cd "$(dirname "$0")/.."

# Name, description and command.
parts='
tests          | every package, the slow tests and upgrades      | make test-all
long           | the tests in tools/long-tests.txt               | make tier-long
race           | most packages under the race detector           | make tier-race
race-suites    | the suites in test and chaos, likewise          | make tier-race-suites
race-servers   | api/server and xds, likewise                    | make tier-race-servers
race-federation | federation, likewise                           | make tier-race-federation
race-operator  | its sequences of operator actions, likewise     | make tier-race-operator
race-commands  | cmd/supercluster, likewise                      | make tier-race-commands
race-controller | the Kubernetes controller, likewise            | make tier-race-controller
seeds          | all seeds, and the full counts of large tests   | make tier-seeds
seeds-consul   | all seeds of the comparison with Consul         | make tier-seeds-consul
seeds-operator | all seeds of operator actions in one process    | make tier-seeds-operator
counts         | many watchers, leases, endpoints and imports    | make tier-counts
fuzz           | fuzz targets in packages a to l, 30 s each      | make fuzz FUZZTIME=30s FUZZ=^[a-l]
fuzz-rest      | the other fuzz targets, likewise                | make fuzz FUZZTIME=30s FUZZ=^[^a-l]
ui             | all browser tests                               | make test-ui
clients        | the client libraries                            | make test-clients
clients-released | those of 0.3.0, against the current server    | make test-clients-released
programs       | third-party programs                            | make test-programs
conformance    | the suites of etcd and Consul                   | make test-etcd test-consul test-etcd-differential
deploy         | packages, the image and the chart               | make test-deploy
kube-mesh      | injection and the mesh in a real cluster        | make test-kubernetes RUN=^TestMesh
kube-servers   | upgrades, scaling and lost volumes, likewise    | make test-kubernetes RUN=^TestServers
kube-chart     | certificates, gateways and federation, likewise | make test-kubernetes RUN=^TestChart
kube-resources | custom resources, likewise                      | make test-kubernetes RUN=^TestCustomResources
kube-gateway   | the suite of the Gateway API, likewise          | make test-gateway-api ENGINE=builtin
kube-gateway-envoy | the same suite with Envoy                   | make test-gateway-api ENGINE=envoy
kube-injection | the delay that injection adds to a pod          | make bench BENCH=injection
story          | the tutorial, with the package and the image    | make test-story
bench          | the benchmark gate                              | make bench BENCH=gate
demo           | the tour                                        | make demo
chaos          | fault plans, killed leaders and upgrades        | make chaos
chaos-full     | fault plans on real processes                   | make chaos-full
chaos-bugs     | seeded bugs, which tests and faults must find   | make chaos-bugs
chaos-scenes   | lost regions and long partitions                | make chaos-scenes
chaos-power    | power loss and corrupted files                  | make chaos-power
chaos-operator | restores, adoptions and removals of regions     | make chaos-operator
chaos-moves    | moves of a home under writes                    | make chaos-moves
soak           | every feature under random faults               | make soak
'
command_of() { awk -F ' *[|] ' -v name="$1" '$1 == name { print $3 }' <<<"$parts"; }
list() { awk -F '[|]' 'NF { sub(/ +$/, "", $2); print $1 $2 }' <<<"$parts"; }

if [ "$*" = list ]; then list && exit; fi
if [ $# -eq 0 ]; then set -- $(list | cut -d ' ' -f 1); fi
for part; do
	if [ -z "$(command_of "$part")" ]; then
		{ echo "test-full has no part \"$part\". The parts are:" && list; } >&2
		exit 2
	fi
done

# A missing program fails a test instead of skipping it.
export SUPERCLUSTER_REQUIRE_CLIENTS=1
tools/install.sh --all
tools/third-party.sh install

results=() status=0
for part; do
	echo "== $part: $(command_of "$part")"
	SECONDS=0 result=passed
	$(command_of "$part") || result=FAILED status=1
	results+=("== $part $result after $SECONDS s")
done
printf '%s\n' "${results[@]}"
exit $status
