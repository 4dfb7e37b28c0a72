package kubernetes

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
)

const (
	hostsNamespace = "hosts"
	hostsDomain    = "." + hostsNamespace + ".svc.cluster.local"
	debianImage    = "debian:test" // only in the form `story` of tools/kubernetes.sh

	// boot starts systemd, which can see only the cgroups of its container. With cgroup v1, the read-only directory
	// keeps it from mounting further hierarchies.
	boot = `exec unshare --cgroup sh -ec '
cd /sys/fs
if [ -e cgroup/cgroup.controllers ]; then umount cgroup; mount -t cgroup2 cgroup cgroup; else
	mount -t tmpfs tmpfs cgroup; mkdir cgroup/systemd
	mount -t cgroup -o none,name=systemd cgroup cgroup/systemd; mount -o remount,ro cgroup
fi
mount --make-rshared /
exec /lib/systemd/systemd --unit=basic.target'`

	// ssh and scp reach the hosts through kubectl.
	ssh = `#!/bin/bash
host=${1#root@}; shift
exec kubectl -n ` + hostsNamespace + ` exec -i "${host%%.*}" -c app -- env HOME=/root sh -c "cd; $*"`
	scp = `#!/bin/bash
set -eo pipefail
[ "$1" != -r ] || shift
target=${!#} files=()
for file in "${@:1:$#-1}"; do files+=(-C "$(realpath "$(dirname "$file")")" "$(basename "$file")"); done
tar -ch "${files[@]}" | ssh "${target%:*}" "d=\$(mktemp -d) && tar -x -C \$d && cd ${target#*:} && cp -r \$d/* ."`

	netAdmin = "securityContext: {capabilities: {add: [NET_ADMIN]}}"
)

// startMachines starts the hosts and the backends of the tutorial, and publishes their names.
func (s *story) startMachines() {
	s.Must(os.Chmod(s.Write("ssh", ssh), 0o700))
	s.Must(os.Chmod(s.Write("scp", scp), 0o700))
	s.apply(object("v1", "Service", "eu", "spec: {type: ExternalName, externalName: sc-gateway-imported.mesh.svc.cluster.local}"))
	for _, region := range storyRegions {
		s.start(workload{
			name: "web-" + region, image: busyboxImage, others: networkContainer(),
			script: "echo hello from " + region + " >/tmp/index.html; httpd -p 8080 -h /tmp; " + idle,
		})
	}
	s.startHosts("us", "ap")
	s.ready("pod/web-us", "pod/web-eu", "pod/web-ap")
}

func networkContainer() string { return container("network", busyboxImage, idle, netAdmin) }

// startHosts boots Debian on empty disks, and waits until the names of the hosts resolve to them.
func (s *story) startHosts(names ...string) {
	for _, name := range names {
		s.apply(serviceFor(name, name, "", "clusterIP: None"))
		s.start(workload{
			name: name, image: debianImage, script: boot, others: networkContainer(),
			container: "securityContext: {capabilities: {add: [SYS_ADMIN]}}", spec: "automountServiceAccountToken: false",
		})
	}
	for _, name := range names {
		s.ready("pod/" + name)
		s.succeeds(name, "systemctl is-active basic.target", "active")
		s.Cleanup(func() {
			if s.Failed() {
				out, _ := s.tryExec(name, "journalctl -n 40 | cut -c -400") // for diagnosis only
				s.Logf("host %s:\n%s", name, out)
			}
		})
		address := s.address(name)
		s.Eventually(func() error {
			got, err := net.DefaultResolver.LookupHost(s.Context(), name+hostsDomain)
			if err == nil && !slices.Equal(got, []string{address}) {
				return fmt.Errorf("%s resolves to %s instead of %s", name, got, address)
			}
			return err
		})
	}
}

// disconnect silences machines like a loss of power: their peers receive neither a response nor a reset.
func (s *story) disconnect(names ...string) {
	s.sh(fmt.Sprintf(`echo %s | xargs -P 0 -n 1 sh -c 'kubectl -n %s exec $0 -c network -- sh -ec "ip route | grep default >/tmp/route; ip link set eth0 down"'`,
		strings.Join(names, " "), s.namespace))
}

func (s *story) reconnect(name string) {
	s.kubectl("exec", name, "-c", "network", "--", "sh", "-ec", "ip link set eth0 up; ip route add $(cat /tmp/route)")
}
