#!/usr/bin/env bash
# Runs the tests against large third-party servers: single sign-on with kube-apiserver. The servers
# are installed from conda-forge into .tools/third-party, which requires micromamba.
set -euo pipefail
cd "$(dirname "$0")/.."
to=${SUPERCLUSTER_THIRD_PARTY:-$PWD/.tools/third-party}

if [ ! -x "$to/bin/kube-apiserver" ] || [ ! -x "$to/bin/etcd" ]; then
  if ! command -v micromamba >/dev/null; then
    echo "MISSING CLIENT: micromamba. Install it, or put kube-apiserver and etcd into $to/bin." >&2
    exit 1
  fi
  micromamba create -y -q -p "$to" --override-channels -c conda-forge kubernetes-server=1.34.3 etcd
fi

SUPERCLUSTER_THIRD_PARTY=$to go test -count=1 -vet=off -ldflags=-w -v -run '^TestThirdParty' ./cmd/supercluster
