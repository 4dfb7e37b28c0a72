#!/usr/bin/env bash
# Runs a benchmark: tools/bench.sh NAME [FLAG...]. It first builds or installs the baselines of that benchmark in .tools.
# `gate` runs a short form of most benchmarks, fails if they break a rule, and writes its results to bench/out/gate.
# `gate` and `release` build the previous release once, unless BASELINE names a server binary to compare with.
set -euo pipefail
cd "$(dirname "$0")/.."
release=7979c4296
name=${1:?"which benchmark: write, batch, read, etcd, registry, xds, fleet, replicas, envoy, traffic, features, builtin, mesh, sidecars, redirect, guard, waf, policies, client, secrets, start, federation, survival, release, ui or gate"}
shift
if [ "$name" = ui ]; then exec tools/ui.sh bench; fi
mkdir -p .tools/bench

names=("$name") programs=(./run)
case $name in
write | batch | read | etcd | survival | client | start) programs+=(./peer/etcd ./peer/echo) ;;
registry | secrets | mesh | sidecars | redirect | fleet | replicas | release | traffic | features | builtin | guard | waf | policies) ;;
*) programs+=(./peer/...) ;;
esac
go -C bench build -o ../.tools/bench/ "${programs[@]}"

case $name in
write | read) tools/proxies.sh redis zookeeper ;;
client) tools/proxies.sh redis ;;
registry) tools/third-party.sh consul ;;
secrets) tools/install.sh --vault ;;
traffic | builtin) tools/proxies.sh proxies load traefik ;;
features) tools/proxies.sh ;;
mesh | sidecars) tools/proxies.sh proxies load ;;
guard | policies) tools/proxies.sh proxies load modsecurity ;;
gate | release)
  if [ -z "${BASELINE:-}" ]; then
    BASELINE=.tools/bench/release-$release-$(go env GOVERSION)
    [ -x "$BASELINE" ] || tools/released.sh --optimized "$BASELINE" $release
  fi
  [ -x "$BASELINE" ] || { echo "error: there is no earlier build at $BASELINE; set BASELINE to a server binary" >&2 && exit 1; }
  set -- -baseline "$BASELINE" "$@"
  ;;
esac

case $name in
traffic) names+=(features builtin) ;;
mesh) names+=(sidecars redirect) ;;
guard) names+=(waf policies) ;;
gate)
  names=(release write batch read etcd xds fleet envoy start federation)
  set -- -quick -gate -against etcd -out bench/out/gate "$@"
  ;;
esac
PATH=$PWD/.tools/bin:$PATH exec .tools/bench/run "$@" "${names[@]}"
