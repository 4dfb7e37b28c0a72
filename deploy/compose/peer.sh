#!/bin/sh
# Adds the contexts compose-eu, compose-us and compose-ap, peers the regions, and federates the namespace default with eu as its home.
# Safe to run again. Set EU, US and AP to use addresses other than the published ports.
set -eu
cd "$(dirname "$0")"
tls=$PWD/state/tls
for pair in "eu=${EU:-127.0.0.1:18502}" "us=${US:-127.0.0.1:28502}" "ap=${AP:-127.0.0.1:38502}"; do
	supercluster context add "compose-${pair%=*}" --server "${pair#*=}" --ca "$tls/ca.pem" --cert "$tls/ops.pem" --key "$tls/ops.key"
done
unset SUPERCLUSTER_SERVER SUPERCLUSTER_CA SUPERCLUSTER_CERT SUPERCLUSTER_KEY # they would override the contexts
for pair in eu:us eu:ap us:ap; do
	a=${pair%:*} b=${pair#*:}
	supercluster --context "compose-$b" region peer ls | grep -q "^$a " ||
		supercluster --context "compose-$a" region peer invite | supercluster --context "compose-$b" region peer accept -
	supercluster --context "compose-$a" tenant link default --region "$b" --as default
	supercluster --context "compose-$b" tenant link default --region "$a" --as default
done
for region in eu us ap; do
	supercluster --context "compose-$region" namespace federate default --home eu
done
