#!/usr/bin/env bash
# Runs each fuzz target, continues after a failure, and lists the failures at the end.
#
#   FUZZTIME=1m       the time for each target, or a number of inputs such as 1000x
#   FUZZ=REGEXP       selects targets by PACKAGE/NAME, such as migrate/nginx/FuzzImport
#   SHARD=I/N         divides the sorted targets into N equal runs, and selects the Ith
#   FUZZWORKERS=N     the number of processes; the default is one for each core
#   FUZZCOVER=PATTERN the packages whose coverage guides the search, such as supercluster/...; the default is that of the target
#
# A failing input is saved in testdata/fuzz of its package. Commit it with the fix: `go test` replays it.
#
# `go test -fuzz` would compile every dependency again with instrumentation. This script instruments only FUZZCOVER, and
# takes the rest from the build cache.
set -euo pipefail
cd "$(dirname "$0")/.."

targets=$(grep -rEo --include='*_test.go' --exclude-dir='.?*' --exclude-dir=node_modules '^func Fuzz[[:alnum:]_]*' . |
  sed -E 's,^\./,,; s,[^/]*:func ,,' | LC_ALL=C sort | grep -E -- "${FUZZ:-.}") || {
  echo "no fuzz target matches FUZZ=${FUZZ:-}" >&2
  exit 2
}
shard=${SHARD:-1/1}
if [[ ! $shard =~ ^[1-9][0-9]*/[1-9][0-9]*$ ]] || [ "${shard%/*}" -gt "${shard#*/}" ]; then
  echo "SHARD=$shard is not a shard: use I/N with I from 1 to N, such as 1/2" >&2
  exit 2
fi
# Neighbors stay together, because the targets of a package share one binary.
targets=$(awk -v i="${shard%/*}" -v n="${shard#*/}" -v all="$(wc -l <<<"$targets")" 'int((NR - 1) * n / all) + 1 == i' <<<"$targets")
corpus=$(go env GOCACHE)/fuzz/$(go list -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT # an interrupted target exits with 0
built=

fuzz() {
  local package=${1%/*} name=${1##*/}
  if [ "$built" != "$package" ]; then
    # The package may belong to another module, such as kubernetes.
    go -C "$package" test -c -tags grpcnotrace,integration,full -vet=off -ldflags=-w -gcflags="${FUZZCOVER:-.}=-d=libfuzzer" -o "$work/fuzz.test" || return
    built=$package
  fi
  # By default, minimizing one new input can take a whole minute.
  (cd "$package" && "$work/fuzz.test" -test.run='^$' -test.fuzz="^$name\$" -test.fuzztime="${FUZZTIME:-1m}" -test.fuzzminimizetime=100x \
    -test.fuzzcachedir="$corpus/$package" ${FUZZWORKERS:+"-test.parallel=$FUZZWORKERS"}) | tee "$work/log"
}

saved_inputs() { ls "${1%/*}/testdata/fuzz/${1##*/}" 2>/dev/null || true; }

# Go's fuzzer reports the end of FUZZTIME as an error if it notices the deadline before its workers do. Any other error replaces
# that one, except a failure that was still being minimized: its input is saved without a message.
ended_by_deadline() { grep -qx ' *context deadline exceeded' "$work/log" && ! grep -q 'Failing input' "$work/log"; }

check() {
  local before
  before=$(saved_inputs "$1")
  : >"$work/log"
  fuzz "$1" && return
  ended_by_deadline || return
  if [ "$(saved_inputs "$1")" != "$before" ]; then
    echo "A failing input was saved in ${1%/*}/testdata/fuzz."
    return 1
  fi
  echo "PASS: the target ran for its whole time without a failing input"
}

passed=0 failed=()
for target in $targets; do
  echo "=== $target"
  if check "$target"; then passed=$((passed + 1)); else failed+=("$target"); fi
done
echo "$passed passed, ${#failed[@]} failed"
if [ ${#failed[@]} -gt 0 ]; then
  printf 'FAIL %s\n' "${failed[@]}"
  exit 1
fi
