package kubernetes

import (
	"strings"
	"testing"
)

const (
	httpPort = "{name: http, port: 80, targetPort: 8080}"
	etcdctl  = "etcdctl --dial-timeout 3s --command-timeout 3s --endpoints "
	// readGreeting reads the first line from the Telnet server. It neither sends anything nor closes its side.
	readGreeting = "timeout 20 nc greeter 23 -e sh -c 'grep -m1 -o greeter >&3' 3>&1"
)

// residents run throughout TestMesh, together with the client and two members of etcd.
var residents = []workload{
	{name: "outsider", annotations: optOut, script: "redis-server --port 443 --protected-mode no"},
	{name: "redis", ports: "{port: 6379}", script: "redis-server --protected-mode no"},
	{name: "greeter", ports: "{port: 23, targetPort: 2323}", script: "telnetd -F -p 2323 -f /etc/hostname -l /bin/cat"},
	{
		// The server listens only on the pod's address. Nothing declares port 9090.
		name: "web", ports: httpPort + ", {name: http-alt, port: 443, targetPort: 8080}",
		script: `cd /tmp; hostname >index.html; mkdir cgi-bin; printf '#!/bin/sh\nprintf "Content-Type: text/plain\\r\\n\\r\\n"; env' >cgi-bin/env
chmod +x cgi-bin/env; httpd -p $(hostname -i):8080; httpd -f -p 9090`,
	},
}

// etcdMembers are ready only while they reach each other by their headless names.
func etcdMembers() string {
	members := workload{
		name: "etcd", ports: "{name: grpc, port: 2379}",
		container: "readinessProbe: {httpGet: {port: 2379, path: /health}, periodSeconds: 2, timeoutSeconds: 10}",
		script: serveName + `until nslookup -type=a $HOSTNAME.peers.apps.svc.cluster.local >/dev/null; do sleep 1; done
exec etcd --name $HOSTNAME --data-dir /tmp/etcd --listen-client-urls http://0.0.0.0:2379 --listen-peer-urls http://0.0.0.0:2380 \
--advertise-client-urls http://$HOSTNAME.peers:2379 --initial-advertise-peer-urls http://$HOSTNAME.peers:2380 --heartbeat-interval 300 --election-timeout 3000 \
--initial-cluster etcd-0=http://etcd-0.peers:2380,etcd-1=http://etcd-1.peers:2380`,
	}
	return serviceFor("peers", "etcd", "{name: peer, port: 2380}, {name: http, port: 8080}", "clusterIP: None, publishNotReadyAddresses: true") +
		members.pair("StatefulSet", "serviceName: peers, podManagementPolicy: Parallel")
}

func TestMesh(t *testing.T) { withEachEngine(t, testMesh) }

// The subtests share one installation, and each can run alone.
func testMesh(m *mesh) {
	m.apply(etcdMembers())
	m.run(append([]workload{m.caller(workload{name: "client", spec: "automountServiceAccountToken: false"})}, residents...)...)

	m.test("Engine", engineOfPods)
	m.test("HTTP", call{"web", fetch("web"), "web", "403 Forbidden"}.test)
	m.test("GRPC", call{"etcd", etcdctl + "etcd:2379 put key value", "OK", "PermissionDenied"}.test)
	m.test("Redis", call{"redis", "redis-cli -h redis ping", "PONG", "Error"}.test)
	m.test("Trap6_HeadlessService", headlessService)
	m.test("Trap7_ServerSpeaksFirst", call{"greeter", readGreeting, "greeter", ""}.test)
	m.test("Trap8_PortIsNotCaptured", portIsNotCaptured)
	m.test("Trap9_InboundDelivery", inboundDelivery)
	m.test("PodInTwoServices", podInTwoServices)
	m.test("ServiceWithoutSelector", serviceWithoutSelector)
	m.test("RecreatedService", recreatedService)
	if m.mixed() {
		return // the others do not depend on the client's engine
	}

	m.test("OutboundDeny", outboundDeny)
	m.test("Trap1_ProxyStartsFirst", proxyStartsFirst)
	m.test("Trap2_ProxyStopsLast", proxyStopsLast)
	m.test("Trap3_JobCompletes", jobCompletes)
	m.test("Trap4_ReadinessProbes", readinessProbes)
	m.test("Trap4_StartupAndLivenessProbes", startupAndLivenessProbes)
	m.test("Trap4_ProbesOfLaterContainers", probesOfLaterContainers)
	m.test("Trap5_ControllerIsDown", controllerIsDown)
	m.test("Trap10_RulesRepeatAndCoverIPv6", rulesRepeatAndCoverIPv6)
	m.test("Trap10_WithoutNetAdmin", withoutNetAdmin)

	m.test("InvalidPods", invalidPods)
	m.test("PodInNoService", func(m *mesh) { m.awaitEvent("client", "NoService", "client") })
	m.test("LateClaimedService", lateClaimedService)
	m.test("IdentityRequiresBinding", identityRequiresBinding)

	m.test("ReplacedPod", replacedPod)
	m.test("CrashedSidecar", crashedSidecar)
	m.test("RollingRestarts", rollingRestarts)
}

// call is a command that calls a service, with what it prints if it is allowed and if it is denied.
type call struct{ service, command, allowed, denied string }

// test checks that the call works with strict mutual TLS, but not without a sidecar or against an intention.
func (c call) test(m *mesh) {
	m.succeeds("client", c.command, c.allowed)
	m.fails("outsider", c.command, "")
	m.cli("intention", "deny", "client", c.service)
	defer m.succeeds("client", c.command, c.allowed)
	defer m.cli("intention", "delete", "client", c.service)
	m.fails("client", c.command, c.denied)
}

func outboundDeny(m *mesh) {
	const policy = "{kind: mesh, name: outbound, target: {kind: service, name: redis}, outbound: deny"
	address := m.address("outsider")
	ping := "redis-cli -p 443 -h " + address + " ping"
	m.succeeds("redis", ping, "PONG")
	m.put(policy + "}")
	m.fails("redis", ping, "Error")
	m.succeeds("redis", fetch("web"), "web")
	m.put(policy + ", outbound_networks: [" + address + "/32]}")
	m.succeeds("redis", ping, "PONG")
}

func rollingRestarts(m *mesh) {
	m.apply(workload{
		name: "orders", ports: httpPort, script: "exec traffic serve :8080",
		container: "readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1, timeoutSeconds: 30}",
	}.pair("Deployment", ""))
	m.ready("deployment/orders")
	// No proxy retries a POST that it has sent.
	loads := []*load{
		m.startLoad("kept-connections", "", "-method=POST", "-body=x", "-pause=10ms", "http://orders/?delay=200ms"),
		m.startLoad("new-connections", "", "-method=POST", "-body=x", "-new", "http://orders/"),
	}
	restart := func(r *rig, object, selector string) {
		old := strings.Fields(r.kubectl("get", "pods", "-l", selector, "-o", "jsonpath={.items[*].metadata.uid}"))
		if len(old) < 2 {
			m.Fatalf("%s has %d pods", object, len(old))
		}
		r.kubectl("rollout", "restart", object)
		r.ready(object)
		r.awaitGone(old)
		m.Log("restarted", object)
		for _, l := range loads {
			l.verify()
		}
	}
	restart(m.rig, "deployment/orders", "app=orders")
	restart(m.region.rig, "statefulset/sc", "app.kubernetes.io/name=supercluster")
	restart(m.region.rig, "deployment/sc-controller", controllerPods)
	// The new servers and controllers must also deliver changes to the sidecars that kept running.
	restart(m.rig, "deployment/orders", "app=orders")
}
