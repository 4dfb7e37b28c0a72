#!/bin/sh
# Checks the Node.js library. Usage: check.sh lint|test|package|bench...
set -eu

usage() {
  echo "usage: $0 lint|test|package|bench..." >&2
  exit 2
}

require() {
  command -v "$1" >/dev/null && return
  echo "$1 is missing; install it with: apt-get install $2" >&2
  exit 1
}

[ $# -gt 0 ] || usage
case ${SUPERCLUSTER_BINARY:-/} in
/*) ;;
*) export SUPERCLUSTER_BINARY="$PWD/$SUPERCLUSTER_BINARY" ;;
esac
cd "$(dirname "$0")"
require node nodejs
require npm npm

if ! cmp -s package-lock.json node_modules/.installed-lock; then
  npm ci --include=dev --ignore-scripts --prefer-offline --no-audit --no-fund --loglevel=error >&2
  cp package-lock.json node_modules/.installed-lock
fi
PATH=$PWD/node_modules/.bin:$PATH

# Compiling is also the type check.
sources=$(cat tsconfig.json package-lock.json src/*.ts | cksum)
if [ "$sources" != "$(cat dist/.sources 2>/dev/null)" ]; then
  tsc >&2
  echo "$sources" >dist/.sources
fi

for check; do
  case $check in
  lint) npm run --silent lint ;;
  test)
    require openssl openssl
    npm run --silent test
    ;;
  package) node --test-reporter=spec test/package.mjs ;;
  bench) node test/bench.mjs ;;
  *) usage ;;
  esac
done
