package kubernetes

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"supercluster/test/testutil/procs"
)

// localPeers lets two releases in one cluster federate.
const localPeers = `--set-json=networkPolicy.peers=[{"namespaceSelector":{}}]`

// The short form ends before the steps that need DNS forwarding.
func TestMeshGuide(t *testing.T) {
	r := newRig(t, "")
	s, shop := &release{rig: r.own("mesh"), name: "sc"}, r.own("shop")
	ports, err := procs.FreePorts(1)
	r.Must(err)
	p := r.page("docs/kubernetes/mesh.md",
		"registry.example.org/supercluster:1", image+","+smallValues+","+smallController+" '"+localPeers+"'",
		"envoyproxy/envoy:v1.40.0", envoyImage, "busybox:1.37", busyboxImage, "sc.example.org", "sc.mesh.svc",
		"127.0.0.1:8502", fmt.Sprint("127.0.0.1:", ports[0]), "8502:8502", fmt.Sprint(ports[0], ":8502"))
	// These steps can be repeated, so an election or a broken port forwarding on a slow machine does not fail them.
	repeat := func(script, want string) {
		t.Helper()
		r.Write("step", endJobs+script)
		s.awaitOutput(want, func() (string, error) { return s.tryScript("timeout 2m bash -euo pipefail step") })
	}
	step := func(heading, want string) {
		t.Helper()
		repeat(p.next(heading), want)
	}
	r.sh(p.next("Install"))
	repeat("unset ${!SUPERCLUSTER_*}\n"+p.next("Install"), "dc1")
	r.sh(p.next("Add applications"))
	step("Add applications", "successfully rolled out")
	step("Add applications", "hello from dc1")
	r.contains(shop.get("pods", "{.items[0].spec.initContainers[*].name}"), "supercluster-init supercluster-proxy")
	repeat("kubectl -n shop delete pod outsider --now --ignore-not-found\n"+p.next("Require mutual TLS"), "hello from dc1")
	step("Require mutual TLS", "")
	shop.fails("outsider", fetch(shop.kubectl("get", "pods", "-l", "app=web", "-o", "jsonpath={.items[0].status.podIP}")+":8080"), "error getting response")
	step("Run a Job", "hello from dc1")
	step("Deny a call", "403 Forbidden")
	if testing.Short() {
		return
	}
	s.script(p.next("Deny a call"))

	restoreCoreDNS(r.in("kube-system"))
	step("Forward DNS", "hello from dc1")

	const outside = "Call a service outside the cluster"
	machines := r.newNamespace("machines")
	s.script(strings.ReplaceAll(p.next(outside), "192.0.2.10", startMachine(machines, "billing")))
	startOnMachine(machines, "billing", "ca.crt billing.token", p.next(outside))
	step(outside, "hello from billing")

	const failover = "Fail over to a second region"
	joinSecondRegion(s, machines, p.next(failover))
	step(failover, "hello from dc2")
	s.cli("-n", "shop", "intention", "deny", "client@dc1", "web")
	shop.fails("deployment/client", fetch("web"), "403 Forbidden")
	s.cli("-n", "shop", "intention", "delete", "client@dc1", "web")
	shop.succeeds("deployment/client", fetch("web.virtual.shop.ns.sc.internal"), "hello from dc2")
	step(failover, "hello from dc1")
	p.done()
}

func restoreCoreDNS(system *rig) {
	patch, err := json.Marshal(map[string]json.RawMessage{"data": json.RawMessage(system.get("configmap/coredns", "{.data}"))})
	system.Must(err)
	system.Cleanup(func() { system.kubectl("patch", "configmap/coredns", "--patch", string(patch)) })
}

// startMachine starts a pod that stands in for a virtual machine, and returns its address. The controller does not know it.
func startMachine(r *rig, name string) string {
	const mount = "volumeMounts: [{name: bin, mountPath: /opt}]"
	r.run(workload{
		name: name, image: envoyImage, container: mount,
		script: "mkdir /www; echo hello from " + name + " >/www/index.html; httpd -p 8080 -h /www; " +
			"cd /tmp; until [ -e start ]; do sleep 1; done; PATH=/opt:$PATH exec sh start",
		spec: fmt.Sprintf("volumes: [{name: bin, emptyDir: {}}], initContainers: [{name: install, image: %q, args: [proxy, install, /opt], %s}]", image, mount),
	})
	return r.address(name)
}

// startOnMachine copies files to a machine, and starts a command there.
func startOnMachine(r *rig, name, files, command string) {
	r.Write("command", command)
	r.sh(fmt.Sprintf("tar -c %s command | kubectl -n %s exec -i %s -- sh -ec 'cd /tmp; tar -x; mv command start'", files, r.namespace, name))
}

// joinSecondRegion installs dc2, federates it with a script, and starts web on a machine there.
func joinSecondRegion(home *release, machines *rig, federate string) {
	peer := home.newNamespace("mesh-dc2").install("sc", "--set", "region=dc2", localPeers)
	home.must(peer.connect("service/sc", func(r *rig) (string, error) {
		r.sh(`supercluster context add dc2 --server $SUPERCLUSTER_SERVER --ca "$SUPERCLUSTER_CA" --cert "$SUPERCLUSTER_CERT" --key "$SUPERCLUSTER_KEY"
cp "$SUPERCLUSTER_CA" dc2.crt`)
		return home.tryScript(federate)
	}))
	peer.awaitCLI("", "-n", "shop", "service", "register", "web", "--id", "web-1", "--address", startMachine(machines, "dc2"), "--port", "8080", "--sidecar-port", "21000")
	peer.Write("web.token", peer.cli("-n", "shop", "token", "create", "web-1", "--service", "web"))
	startOnMachine(machines, "dc2", "dc2.crt web.token",
		"supercluster proxy run web-1 --service web --instance web-1 --server sc.mesh-dc2.svc:8502 --ca dc2.crt --token-file web.token")
}
