#!/usr/bin/env bash
# Tests the server with unmodified third-party programs, which it installs into .tools/third-party.
#
#   tools/third-party.sh install  installs kube-apiserver, etcdctl, Consul, Traefik, Prometheus, Patroni, PostgreSQL and client libraries
#   tools/third-party.sh consul   installs only Consul, and links it into .tools/bin
#   tools/third-party.sh servers  installs only kube-apiserver, etcdctl and Traefik
#   tools/third-party.sh short    also runs the short form of their tests against bin/supercluster
#   tools/third-party.sh          runs the full form, which adds the current etcdctl, consul-template, Spring Cloud Consul and Vault, Nomad, OpenTofu, sops
#                                 and single sign-on with kube-apiserver
#
# Further arguments go to `go test`: tools/third-party.sh short -run TestThirdParty_Etcd/Patroni
set -euo pipefail
cd "$(dirname "$0")/.."
to=${SUPERCLUSTER_THIRD_PARTY:-$PWD/.tools/third-party}
export SUPERCLUSTER_THIRD_PARTY=$to SUPERCLUSTER_BINARY=${SUPERCLUSTER_BINARY:-$PWD/bin/supercluster}
export PATH="$PWD/.tools/bin:$PATH" SUPERCLUSTER_REQUIRE_CLIENTS=1
umask 022

# once NAME COMMAND... runs an installation, unless the same command has succeeded before.
once() {
	local name=$1 stamp=$to/installed/${1//[^A-Za-z]/-}
	shift
	[ "$(cat "$stamp" 2>/dev/null)" != "$*" ] || return 0
	if ! "$@" >"$stamp.log" 2>&1; then
		tail -n 20 "$stamp.log" >&2
		echo "MISSING CLIENT: $name. Run '$*', then 'tools/third-party.sh install'." >&2
		return 1
	fi
	echo "$*" >"$stamp"
}

# PostgreSQL refuses to run as root, so for root the tests run Patroni as nobody. That user may be unable to enter the
# checkout or the home directory, so the environment uses the system's Python, and is in /opt if necessary.
python_environment() {
	if [ "$(id -u)" = 0 ] && [ ! -e "$to/python" ] && ! setpriv --reuid 65534 --regid 65534 --clear-groups test -x "$to"; then
		mkdir -p /opt/supercluster-patroni && ln -sfn /opt/supercluster-patroni "$to/python"
	fi
	once Python /usr/bin/python3 -m venv --without-pip "$(realpath "$to/python")"
}

install_consul() {
	mkdir -p "$to/installed" .tools/bin
	once Consul micromamba create -y -q -p "$to/consul" --override-channels -c conda-forge consul=1.7.3
	ln -sfn "$to/consul/bin/consul" .tools/bin/consul
}

install_servers() {
	mkdir -p "$to/installed"
	once "kube-apiserver, etcdctl and Traefik" micromamba create -y -q -p "$to/servers" --override-channels -c conda-forge \
		kubernetes-server=1.34.3 etcd=3.4.16 traefik=3.7.1
}

# install_java NAME copies the dependencies of a project in the tests' data. The checksum makes `once` notice a new version.
install_java() {
	local pom=test/programs/testdata/$1/pom.xml
	once "the Java libraries of $1" copy_jars "$pom" "$to/$1" "$(cksum <"$pom")"
}

copy_jars() {
	rm -rf "$2"
	MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}" mvn -B -q -f "$1" \
		org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies -DoutputDirectory="$2"
}

install() {
	install_consul
	(install_java ecwid && install_java grpc-xds) &
	local java=$!
	once Prometheus micromamba create -y -q -p "$to/prometheus" --override-channels -c conda-forge prometheus=2.34.0
	install_servers
	tools/install.sh --postgres
	python_environment
	once "Patroni and the Python clients" python3 -m pip --python "$(realpath "$to/python")/bin/python" install --quiet --no-compile \
		--disable-pip-version-check 'patroni[etcd3,consul]==4.1.5' py-consul==1.8.0 psycopg2-binary==2.9.11 aetcd==1.0.0 etcd3gw==2.7.0 grpcio==1.85.1
	# This compiles only the modules that are used, which Patroni cannot do when it runs as another user.
	once "Patroni's modules" "$to/python/bin/python" -c 'import patroni.api, patroni.config, patroni.dcs.consul, patroni.dcs.etcd3, patroni.ha'
	once "the Node.js client" npm install --silent --no-audit --no-fund --ignore-scripts --prefix "$to/node" etcd3@1.1.2
	wait "$java"
}

run() {
	go -C conformance/consul build -ldflags=-w -o "$to/go/consul-client" ./client
	go test -tags grpcnotrace,integration,full -count=1 -vet=off -ldflags=-w -timeout 1800s -v -run '^TestThirdParty' "$@"
}

form=${1:-full}
shift || true
case "$form" in
install) install ;;
consul) install_consul ;;
servers) install_servers ;;
short)
	install
	run ./test/programs -short "$@"
	;;
full)
	install
	# conda-forge has only etcdctl 3.4, and compiling the current one takes too long for the short form.
	go -C bench build -ldflags=-w -o "$to/go/" ./peer/etcdctl
	# The same goes for compiling consul-template, and for downloading and starting Spring.
	once consul-template env GOBIN="$to/go" go install -ldflags=-w github.com/hashicorp/consul-template@v0.41.1
	install_java spring
	install_java spring-vault
	once "OpenTofu and its Vault provider" micromamba create -y -q -p "$to/opentofu-vault" --override-channels -c conda-forge \
		opentofu=1.11.5 terraform-provider-vault=5.9.0
	once "OpenTofu's Consul provider" micromamba create -y -q -p "$to/opentofu-consul" --override-channels -c conda-forge terraform-provider-consul=2.23.0
	once Nomad micromamba create -y -q -p "$to/nomad" --override-channels -c conda-forge nomad=1.11.3
	once sops micromamba create -y -q -p "$to/sops" --override-channels -c conda-forge go-sops=3.13.1
	run -p 1 ./test/programs ./test/node "$@"
	;;
*) echo "usage: tools/third-party.sh [install|consul|servers|short|full] [FLAG...]" >&2 && exit 2 ;;
esac
