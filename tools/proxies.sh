#!/usr/bin/env bash
# Extracts baselines from Debian's packages into .tools/bench/NAME. Installing the packages would start servers.
#
#   tools/proxies.sh                  HAProxy and NGINX
#   tools/proxies.sh redis zookeeper  Redis, ZooKeeper or both
#   tools/proxies.sh load traefik     the load generators wrk and h2load, and Traefik, which is from conda-forge
#   tools/proxies.sh modsecurity      NGINX's ModSecurity module and the Core Rule Set
#
# A missing program is only reported here. The benchmark that needs it says so again, or fails.
set -uo pipefail
cd "$(dirname "$0")/.."

# extract NAME PACKAGES FILE... extracts the packages, unless the files exist.
extract() (
  to=$PWD/.tools/bench/$1 packages=$2
  shift 2
  ls -L "${@/#/$to/}" >/dev/null 2>&1 && exit 0
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  cd "$work" || exit 1
  for package in $packages; do
    apt-get download -qq "$package" || { apt-get update -qq && apt-get download -qq "$package"; }
  done >/dev/null 2>&1
  mkdir -p "$to"
  for package in ./*.deb; do dpkg-deb -x "$package" "$to"; done
  ls -L "${@/#/$to/}" >/dev/null 2>&1 || echo "MISSING PEER: ${to##*/}; make 'apt-get download $packages' work" >&2
)

# link_traefik uses the Traefik of tools/third-party.sh, or installs the same version without the other programs.
link_traefik() {
  local from=${SUPERCLUSTER_THIRD_PARTY:-$PWD/.tools/third-party}/servers
  [ -x .tools/bench/traefik ] && return
  if [ ! -x "$from/bin/traefik" ]; then
    from=$PWD/.tools/bench/traefik-env
    micromamba create -y -q -p "$from" --override-channels -c conda-forge "$(grep -o 'traefik=[0-9.]*' tools/third-party.sh)" || return
  fi
  mkdir -p .tools/bench && ln -sfn "$from/bin/traefik" .tools/bench/traefik
}

for name in "${@:-proxies}"; do
  case $name in
  proxies)
    extract proxies "haproxy nginx libnginx-mod-stream liblua5.3-0 libopentracing-c-wrapper0 libopentracing1" \
      usr/sbin/{haproxy,nginx} usr/lib/nginx/modules/ngx_stream_module.so
    ;;
  load) extract load "wrk libluajit-5.1-2 nghttp2-client libnghttp2-14 libev4 libjansson4 libjemalloc2" usr/bin/{wrk,h2load} ;;
  modsecurity)
    extract modsecurity "libnginx-mod-http-modsecurity libmodsecurity3 modsecurity-crs libfuzzy2 libgeoip1 liblua5.3-0 libmaxminddb0 libxml2 libyajl2" \
      usr/lib/nginx/modules/ngx_http_modsecurity_module.so usr/share/modsecurity-crs/rules
    ;;
  traefik) link_traefik || echo "MISSING PEER: traefik; install micromamba" >&2 ;;
  redis) extract redis "redis-server redis-tools libatomic1 libjemalloc2 liblzf1" usr/bin/redis-server ;;
  zookeeper)
    extract zookeeper "libzookeeper-java libslf4j-java libdropwizard-metrics-java libsnappy-java libcommons-io-java" \
      usr/share/java/{zookeeper,slf4j-api,metrics-core,snappy-java,commons-io}.jar
    ;;
  *) echo "usage: tools/proxies.sh [proxies|load|modsecurity|traefik|redis|zookeeper]..." >&2 && exit 2 ;;
  esac
done
