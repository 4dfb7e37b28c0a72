#!/usr/bin/env bash
# Writes a snapshot file for the tests: generate.sh ETCD ETCDCTL PORT FILE. etcd uses PORT and the next port.
set -euo pipefail
etcd=$1 etcdctl=$2 client=http://127.0.0.1:$3 peer=http://127.0.0.1:$(($3 + 1)) out=$4
dir=$(mktemp -d)
"$etcd" --data-dir "$dir/data" --listen-client-urls "$client" --advertise-client-urls "$client" \
  --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer" 2>"$dir/log" &
trap 'kill $!; wait; rm -r "$dir"' EXIT
ctl() { "$etcdctl" --endpoints "$client" "$@" >/dev/null; }
until ctl endpoint health 2>/dev/null; do kill -0 $!; sleep 1; done
grant() { curl -fsS -o /dev/null "$client/v3/lease/grant" -d "{\"ID\": $1, \"TTL\": $2}"; }

ctl put /compacted old
ctl del /compacted
ctl compact --physical 3
for i in $(seq 10 49); do ctl put "/many/$i" "$(printf '%0100d' "$i")"; done # several pages
ctl put /large "$(printf '%09000d' 7)"                                       # an overflow page
ctl put /app/changed old
ctl put /app/changed new
ctl put /app/deleted old
ctl put /app/again old
ctl del /app/again
ctl put /app/again new
ctl put /app/empty ""
printf '\0\377\r\n' | ctl put "$(printf '/app/\377')"
for lease in 161 162 163 164; do grant $lease $((lease * 10)); done # a4 has no key
for lease in a3 a1 a2; do ctl put --lease $lease /lock/$lease ""; done
ctl del /app/deleted
ctl user add alice:secret
ctl role add reader
sleep 1 # a snapshot has only what etcd has committed to its database
ctl snapshot save "$out"
