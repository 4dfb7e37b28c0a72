#!/usr/bin/env bash
# The README's test command, and with `all` what it leaves out because it takes long on a machine that has compiled nothing yet:
#
#   tools/test.sh        every package once, with the race detector where our goroutines meet and little is compiled for it
#   tools/test.sh all    the other packages with the race detector, all seeds, and servers of the released and of the next version
set -euo pipefail
cd "$(dirname "$0")/.."
export PATH="$PWD/.tools/bin:$PATH"
export SUPERCLUSTER_BINARY="$PWD/bin/supercluster"

# For the race detector everything is compiled once more. These packages need neither Raft and its storage nor Envoy's API, which take the longest.
raced='^supercluster/(chaos/(check|clients|disk|drive|federation|fleet|full|lan|power|wan)|dns|federation/link(/[a-z]+)?|health|internal/(lifecycle|telemetry|testutil/(bubble|procs)|tlsfiles)|region/wire|registry/live)$'

# These start no goroutines, most by the rules of internal/dev/lint/floors.txt, or only read the source: the race detector finds nothing in them.
pure='^supercluster/(federation/(feed|liveness)|health/check|internal/(chunks|dev/(lint|testlines)|fault|pemtext|syntax)|region/(record|state)|limits/rule|waf/engine|region/roster|registry(/access|/valid|/format|/policy|/plan)?|xds/(ir|resources))$'

# A package that passes shows nobody why one of its tests did not run; testlines does.
go build -o .tools/testlines ./internal/dev/testlines
# `make lint` vets, tests too. Without the tables of a debugger each of sixty programs is linked in half the time. Tests mostly wait, for
# elections, timeouts and other programs: four at a time keep two processors busy. With the race detector two do that, and elections need them.
run() { go test -json -p "${at_once:-4}" -timeout 1200s -vet=off -ldflags=-w "$@" | .tools/testlines; }

if [ "${1:-}" != all ]; then
	run $(go list ./... | grep -vE "$raced")
	run -race $(go list ./... | grep -E "$raced")
	# The benchmarks are a module of their own.
	(cd bench && go test -race -vet=off -count=1 ./unary ./gate)
	exit
fi

# What the next release may send is known to a build that plays it.
overlay=$(tools/overlay.sh next_release .generate/next_release)
go build -overlay "$overlay" -o bin/supercluster-next ./cmd/supercluster
export NEXT_SUPERCLUSTER="$PWD/bin/supercluster-next"
# Regions of each released version are upgraded, and exchange with this one.
tools/released.sh bin/supercluster-released 770a1c6
tools/released.sh bin/supercluster-level5 810831a
export RELEASED_SUPERCLUSTER="$PWD/bin/supercluster-released" LEVEL5_SUPERCLUSTER="$PWD/bin/supercluster-level5"
at_once=2 run -race $(go list ./... | grep -vE "$raced|$pure")
# Without the race detector, with which a start of the program and a seed take ten times as long.
run -run 'TestScripts/(next|released|released_[a-z0-9_]+|members_federated)$' ./cmd/supercluster
FEED_SEEDS=3000 run -run Property ./federation/feed
MEMBER_SEEDS=20 run -run TestMembers_Seeds ./region
