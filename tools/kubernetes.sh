#!/usr/bin/env bash
# Runs test/kubernetes in a real cluster: tools/kubernetes.sh short|full|story|bench [FLAG of the test binary...]
# The forms gateway-suite and gateway-bench run tools/gateway-api.sh there instead.
#
#   TEST_KUBECONFIG   an existing, disposable cluster. Without it, tools/cluster.sh starts one, which always stops at the end
#   TEST_LOAD_IMAGE   a command that loads an image archive, its last argument, into that cluster. Not needed for kind
#
# KUBECONFIG and ~/.kube/config are never used.
set -euo pipefail
cd "$(dirname "$0")/.."
form=${1:-}
case $form in
short) flags=(-test.short -test.run '^TestMeshGuide$') ;;
full) flags=(-test.skip '^(TestInjectionDelay|TestStory)$') ;;
story) flags=(-test.run '^TestStory$') ;;
bench) flags=(-test.run '^TestInjectionDelay$') ;;
gateway-suite | gateway-bench)
	for engine in ${ENGINE:-}; do
		[[ $engine =~ ^(builtin|envoy)$ ]] || { echo "error: ENGINE must be builtin or envoy" >&2 && exit 2; }
	done
	;;
*) sed -n '2,8s/^# \?//p' "$0" >&2 && exit 2 ;;
esac
shift
die() { echo "error: $*" >&2; exit 1; }
if [ -n "${TEST_KUBECONFIG:-}" ]; then
	[ -f "$TEST_KUBECONFIG" ] || die "TEST_KUBECONFIG: there is no file $TEST_KUBECONFIG"
elif [ "$(id -u)" != 0 ] || [ ! -d /sys/fs/cgroup/memory ]; then
	die "the test cluster requires root and cgroup v1. Run \`kind create cluster --kubeconfig FILE\`, and set TEST_KUBECONFIG=FILE"
fi

umask 022
cluster=$PWD/tools/cluster.sh
case $(realpath "${TMPDIR:-/tmp}")/ in /run/* | /var/lib/* | /var/log/*) export TMPDIR=/tmp ;; esac # the node hides these
work=$(mktemp -d)
export CLUSTER_DIR=$work/cluster CLUSTER_TOOLS=${CLUSTER_TOOLS:-$PWD/.tools/cluster} CGO_ENABLED=0
export PATH=$CLUSTER_TOOLS/conda/bin:$PWD/.tools/bin:$PATH
tests=
finish() {
	local status=$?
	trap '' INT TERM HUP
	[ -z "$tests" ] || kill "$tests" 2>/dev/null || true
	"$cluster" down
	if [ $status != 0 ] && [ -d "$CLUSTER_DIR/log" ]; then
		rm -rf .tools/cluster-log && mv "$CLUSTER_DIR/log" .tools/cluster-log
		echo "The logs of the cluster are in .tools/cluster-log." >&2
	fi
	rm -rf --one-file-system "$work"
}
trap finish EXIT
trap 'exit 130' INT TERM HUP

"$cluster" install
if [ -n "${TEST_KUBECONFIG:-}" ]; then
	kubeconfig=$(realpath "$TEST_KUBECONFIG") on_node=()
	context=$(kubectl --kubeconfig "$kubeconfig" config current-context)
	[[ -n ${TEST_LOAD_IMAGE:-} || $context == kind-* ]] || die "$context is not a kind cluster, so set TEST_LOAD_IMAGE"
	read -ra load <<<"${TEST_LOAD_IMAGE:-kind load image-archive --name ${context#kind-}}"
	"$cluster" image busybox:local >"$work/busybox.tar"
else
	kubeconfig=$CLUSTER_DIR/kubeconfig on_node=("$cluster" run) load=("$cluster" load)
fi

artifacts=(image) binary=$PWD/bin/supercluster
if [ "$form" = story ]; then
	deploy/tools.sh --debian
	"$cluster" pack debian:test .tools/deploy/debian '{"Env": ["PATH=/usr/sbin:/usr/bin:/sbin:/bin", "container=oci"]}' >"$work/debian.tar"
	artifacts+=(packages) binary=$work/package/usr/bin/supercluster
fi
# The cluster has no route to public servers, so any list of public CAs will do.
PLATFORMS=linux/amd64 DIST=$work CA_BUNDLE=${CA_BUNDLE:-/etc/ssl/certs/ca-certificates.crt} deploy/build.sh "${artifacts[@]}"
if [ "$form" = story ]; then
	SUPERCLUSTER_TEST_PACKAGE=$(echo "$work"/*.deb)
	export SUPERCLUSTER_TEST_PACKAGE
	dpkg -x "$SUPERCLUSTER_TEST_PACKAGE" "$work/package"
fi
if [[ $form = gateway-* ]]; then
	tools/gateway-api.sh build "${form#gateway-}" "$work"
	command=(KUBECONFIG="$kubeconfig" tools/gateway-api.sh "${form#gateway-}" "$work")
else
	go test -c -vet=off -ldflags=-w -o "$work/kubernetes.test" ./test/kubernetes
	command=(--chdir test/kubernetes SUPERCLUSTER_TEST_CLUSTER="$kubeconfig" SUPERCLUSTER_BINARY="$binary"
		"$work/kubernetes.test" -test.v -test.timeout 90m "${flags[@]}")
fi
[ "$form" = story ] || "$cluster" image envoy:test "$(command -v envoy)" >"$work/envoy.tar"
if [ "$form" = full ]; then
	tools/proxies.sh redis
	go build -ldflags=-w -o "$work/traffic" ./test/kubernetes/testdata/traffic
	LD_LIBRARY_PATH=$PWD/.tools/bench/redis/usr/lib/x86_64-linux-gnu "$cluster" image programs:test "$work/traffic" \
		.tools/bench/redis/usr/bin/redis-{server,cli} "$CLUSTER_TOOLS"/conda/bin/etcd{,ctl} >"$work/programs.tar"
	tools/released.sh bin/supercluster-previous
	install -D bin/supercluster-previous "$work/previous/usr/bin/supercluster"
	go build -C .tools/released/7979c4296/kubernetes -trimpath -buildvcs=false -ldflags=-w -o "$work/previous/usr/bin/" ./cmd/supercluster-controller
	install -d -m 1777 "$work/previous/tmp"
	"$cluster" pack supercluster:previous "$work/previous" \
		'{"User": "65532:65532", "Entrypoint": ["/usr/bin/supercluster"], "Env": ["PATH=/usr/bin", "HOME=/tmp"]}' >"$work/previous.tar"
fi
echo "built the images after $SECONDS s"

[ -n "${TEST_KUBECONFIG:-}" ] || "$cluster" up "$CLUSTER_DIR" >/dev/null
for archive in "$work"/*.tar; do
	"${load[@]}" "$archive"
	rm "$archive"
done
echo "the cluster is ready after $SECONDS s"

# In the background, so that a signal is handled at once.
"${on_node[@]}" env "${command[@]}" "$@" &
tests=$! result=0
wait $tests || result=$?
tests=
exit $result
