package kubernetes

import (
	"fmt"
	"strings"
)

func headlessService(m *mesh) {
	m.ready("statefulset/etcd")
	m.succeeds("etcd-0", etcdctl+"etcd-1.peers:2379 put written through-peer", "OK")
	m.succeeds("etcd-0", etcdctl+"etcd-0.peers:2379 get written", "through-peer")
	for _, member := range []string{"etcd-0", "etcd-1"} {
		call := fetch(member + ".peers:8080")
		for _, caller := range []string{"client", "etcd-0"} {
			m.succeeds(caller, call, member)
			if got := m.must(m.tryExec(caller, "for i in $(seq 10); do "+call+"; done")); strings.Count(got, member) != 10 {
				m.Errorf("%s called %s ten times, and reached %q", caller, member, got)
			}
		}
		m.fails("outsider", call, "error getting response")
	}
}

// Two Services declare HTTP on port 443. Another destination speaks the Redis protocol on that port.
func portIsNotCaptured(m *mesh) {
	m.apply(object("v1", "Service", "alias", "spec: {type: ExternalName, externalName: web.apps.svc.cluster.local, ports: [{name: http, port: 443}]}"))
	m.succeeds("client", fetch("web:443"), "web")
	m.succeeds("client", fetch("alias:443"), "web")
	m.succeeds("client", fetch("web")+" --header 'Host: redis'", "web")
	m.succeeds("client", "redis-cli -p 443 -h "+m.address("outsider")+" ping", "PONG")
}

func inboundDelivery(m *mesh) {
	web, environment := m.address("web"), fetch("web/cgi-bin/env")
	m.succeeds("client", environment, "HTTP_X_FORWARDED_FOR="+m.address("client"))
	m.succeeds("client", environment, "/ns/apps/service/client")
	m.fails("outsider", fetch(web+":9090"), "error getting response")

	const policy = "{kind: mesh, name: web, target: {kind: service, name: web}, mtls: %s}"
	m.put(fmt.Sprintf(policy, "permissive"))
	defer m.put(fmt.Sprintf(policy, "strict"))
	m.succeeds("outsider", fetch(web+":8080/cgi-bin/env"), "HTTP_X_FORWARDED_FOR="+m.address("outsider"))
	for _, caller := range []string{"client", "outsider"} {
		m.succeeds(caller, fetch(web+":9090"), "web")
		for _, port := range []string{":15001", ":15006", ":9091"} {
			m.fails(caller, fetch(web+port), "")
		}
	}
	m.fails("web", fetch("127.0.0.1:15001"), "")
	m.fails("web", fetch("127.0.0.1:15006"), "")
	m.succeeds("client", fetch("web"), "web")
}

// The cluster has no IPv6, so the pod gets a route that leads nowhere. Only a redirected connection can succeed.
func rulesRepeatAndCoverIPv6(m *mesh) {
	const admin = "securityContext: {runAsUser: 0, capabilities: {add: [NET_ADMIN]}}"
	const again = "{name: again, image: %q, args: %s, volumeMounts: [{name: bin, mountPath: /supercluster/bin}], %s}"
	m.run(workload{name: "twice", spec: fmt.Sprintf("initContainers: ["+again+", %s], %s",
		image, m.get("pod/client", "{.spec.initContainers[0].args}"), admin,
		container("route", busyboxImage, "ip -6 address add 2001:db8::1/64 dev eth0; ip -6 route add fc00::/7 dev eth0", admin),
		"volumes: [{name: bin, emptyDir: {}}]")})
	m.succeeds("twice", fetch("web"), "web")
	m.succeeds("twice", "address=$(nslookup -type=aaaa web.virtual.apps.ns.sc.internal sc-dns.mesh | grep -o 'fd[0-9a-f]*:[0-9a-f:]*'); "+fetch("[$address]:80"), "web")
}

func withoutNetAdmin(m *mesh) {
	confined := m.newNamespace("confined", injectLabel, "pod-security.kubernetes.io/enforce=restricted")
	w := workload{name: "careful", container: "securityContext: {runAsUser: 1000, runAsNonRoot: true, allowPrivilegeEscalation: false, " +
		"capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}"}
	confined.rejects(w, "NET_ADMIN")
	w.annotations = `supercluster.io/transparent: "false", supercluster.io/upstreams: redis.apps=6000`
	m.cli("intention", "allow", "confined/careful", "redis")
	confined.run(w)
	confined.succeeds(w.name, "redis-cli -p 6000 ping", "PONG")
}
