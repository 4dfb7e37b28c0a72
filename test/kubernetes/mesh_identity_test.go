package kubernetes

import (
	"strings"
	"testing"
)

const (
	// serveCaller is like serveName, and /cgi-bin/env shows the certificate of the caller.
	serveCaller = `mkdir /tmp/cgi-bin; printf '#!/bin/sh\nprintf "Content-Type: text/plain\\r\\n\\r\\n"; env' >/tmp/cgi-bin/env
chmod +x /tmp/cgi-bin/env; ` + serveName + idle
	// greet sends the name of the pod to every connection on port 2323, before the caller has sent anything.
	greet = "telnetd -F -p 2323 -f /etc/hostname -l /bin/cat"
)

// greeting prints want if the Telnet server at an address sends it.
func greeting(address, want string) string {
	return "timeout 20 nc " + address + " -e sh -c 'grep -m1 -o " + want + " >&3' 3>&1"
}

// ordinary returns a workload with the default ServiceAccount.
func ordinary(name, script, ports string) workload {
	return workload{name: name, image: busyboxImage, account: "default", script: script, ports: ports}
}

// Unchanged workloads join a strict namespace. The subtests share one installation, and each can run alone.
func TestOrdinaryWorkloads(t *testing.T) { withEachEngine(t, testOrdinaryWorkloads) }

func testOrdinaryWorkloads(m *mesh) {
	outsider := ordinary("outsider", "", "")
	outsider.annotations = optOut
	m.run(ordinary("web", serveCaller, httpPort), m.caller(ordinary("cart", serveCaller, httpPort)), outsider)

	m.test("SharedAccount", sharedAccount)
	m.test("WorkerWithoutService", workerWithoutService)
	m.test("SameSelector", sameSelector)
	m.test("PrimaryOfStatefulSet", primaryOfStatefulSet)
	m.test("OtherNamespace", otherNamespace)
	m.test("SharedTLSPort", sharedTLSPort)
}

func sharedAccount(m *mesh) {
	m.succeeds("cart", fetch("web/cgi-bin/env"), "/ns/apps/service/cart")
	m.succeeds("web", fetch("cart/cgi-bin/env"), "/ns/apps/service/web")
	m.fails("outsider", fetch("web"), "")

	other := ordinary("other", "", "")
	other.annotations = "supercluster.io/service: web"
	m.start(other)
	m.awaitEvent("other", "BindingRequired", "apps/default")
	m.await("cannot run as service", "logs", "other", "-c", "supercluster-proxy")
	m.contains(m.get("pod/other", "{.status.phase}"), "Pending")

	// The Service reaches a pod that may not have its name.
	m.apply(object("v1", "ServiceAccount", "billing", ""))
	m.run(ordinary("billing", serveCaller, httpPort))
	m.succeeds("billing", fetch("web/cgi-bin/env"), "/ns/apps/service/default")
	m.succeeds("web", fetch("billing"), "billing")
}

func workerWithoutService(m *mesh) {
	worker := ordinary("worker", serveCaller, "")
	worker.account, worker.container = "worker.v1", "ports: [{name: metrics, containerPort: 8080}]"
	m.apply(object("v1", "ServiceAccount", worker.account, "") + object("apps/v1", "Deployment", "worker",
		"spec: {selector: {matchLabels: {app: worker}}, template: {"+worker.template()+"}}"))
	defer m.kubectl("delete", "deployment/worker", "--wait=false")
	m.ready("deployment/worker")
	m.succeeds("deployment/worker", fetch("web/cgi-bin/env"), "/ns/apps/service/account-worker-v1-")

	m.apply(serviceFor("late", "worker", httpPort, ""))
	m.succeeds("web", fetch("late"), "worker-")
	m.cli("intention", "deny", "web", "late")
	m.fails("web", fetch("late"), "403 Forbidden")
	m.succeeds("cart", fetch("late"), "worker-")
}

func sameSelector(m *mesh) {
	m.apply(serviceFor("web-public", "web", httpPort, ""))
	m.succeeds("cart", fetch("web-public"), "web")
	m.cli("intention", "deny", "cart", "web-public")
	for _, host := range []string{"web-public", "web", m.address("web") + ":8080"} {
		m.fails("cart", fetch(host), "403 Forbidden")
	}
	out, _ := m.region.tryCLI("-n", m.namespace, "intention", "check", "cart", "web")
	m.contains(out, "denies the call from cart to web-public")
	m.cli("intention", "delete", "cart", "web-public")
	m.succeeds("cart", fetch("web"), "web")

	m.put("{kind: access, name: public, target: {kind: service, name: web-public}, at_destination: true, allow: [{paths: [/cgi-bin/env]}]}")
	for _, host := range []string{"web-public", "web"} {
		m.fails("cart", fetch(host), "403 Forbidden")
		m.succeeds("cart", fetch(host+"/cgi-bin/env"), "/ns/apps/service/cart")
	}
	m.cli("delete", "access", "public")
	m.succeeds("cart", fetch("web"), "web")
}

func primaryOfStatefulSet(m *mesh) {
	db := workload{name: "db", image: busyboxImage, script: greet}
	m.apply(serviceFor("db", "db", "{port: 2323}", "clusterIP: None") +
		object("v1", "Service", "db-rw", "spec: {selector: {app: db, role: primary}, ports: [{port: 5432, targetPort: 2323}]}") +
		db.pair("StatefulSet", "serviceName: db, podManagementPolicy: Parallel"))
	defer m.kubectl("delete", "statefulset/db", "--wait=false")
	m.ready("pod/db-0", "pod/db-1")
	m.kubectl("label", "pod/db-0", "role=primary")
	m.succeeds("web", greeting("db-rw 5432", "db-0"), "db-0")
	m.fails("outsider", greeting("db-rw 5432", "db-0"), "")
	m.kubectl("label", "pod/db-0", "role-")
	m.kubectl("label", "pod/db-1", "role=primary")
	m.succeeds("web", greeting("db-rw 5432", "db-1"), "db-1")

	m.cli("intention", "deny", "cart", "db")
	m.cli("intention", "deny", "web", "db-rw")
	m.fails("cart", greeting("db-rw 5432", "db-1"), "")
	m.fails("web", greeting("db-1.db 2323", "db-1"), "")
	m.succeeds("web", greeting("db-0.db 2323", "db-0"), "db-0")
}

func otherNamespace(m *mesh) {
	front := &mesh{rig: m.newNamespace("front", injectLabel), region: m.region}
	front.run(m.caller(ordinary("client", "", "")))
	for _, host := range []string{"web.apps", m.address("web") + ":8080"} {
		front.succeeds("client", fetch(host+"/cgi-bin/env"), "/ns/front/service/default")
	}
	m.cli("intention", "deny", "front/default", "cart")
	front.fails("client", fetch("cart.apps"), "403 Forbidden")

	// Only an intention exempts a service of another namespace from the outbound policy.
	front.put("{kind: mesh, name: outbound, target: {kind: namespace}, outbound: deny}")
	front.fails("client", fetch("web.apps"), "")
	m.cli("intention", "allow", "front/default", "web")
	front.succeeds("client", fetch("web.apps"), "web")
}

// The port must pass bytes that are not HTTP. Its own mesh policy precedes that of the namespace, and of the pod's identity.
func sharedTLSPort(m *mesh) {
	m.run(ordinary("argo", greet, ""))
	m.apply(serviceFor("argo", "argo", "{name: http, port: 80, targetPort: 2323}, {name: https, port: 443, targetPort: 2323}", ""))
	m.succeeds("web", greeting("argo 443", "argo"), "argo")
	m.fails("outsider", greeting("argo 443", "argo"), "")
	m.put("{kind: mesh, name: argo, target: {kind: service, name: argo}, mtls: permissive}")
	m.succeeds("outsider", greeting("argo 443", "argo"), "argo")
	m.cli("intention", "deny", "*", "argo")
	m.fails("outsider", greeting("argo 443", "argo"), "")
	if got := m.cli("service", "get", "argo"); !strings.Contains(got, "tcp") {
		m.Errorf("the service is not TCP:\n%s", got)
	}
}

// Pods of the previous release keep running with their identities, bindings and intentions.
func TestMeshUpgrade(t *testing.T) {
	r := newRig(t, "mesh")
	r.extractReleasedChart()
	r.must(r.tryInstall("sc", "released", "--set",
		"image="+releasedImage+",controller.enabled=true,controller.sidecar.image="+envoyImage+","+smallController))
	m := &mesh{region: &release{rig: r, name: "sc"}}
	m.region.awaitServers()
	m.region.ready("deployment/sc-controller")
	m.rig = r.newNamespace("apps", injectLabel)
	m.awaitInjector()
	m.put("{kind: mesh, name: closed, target: {kind: namespace}, mtls: strict, default_action: deny}")
	m.put("{kind: binding, name: web, namespaces: [apps], services: [web], " +
		"subjects: [{kubernetes: {cluster: kubernetes, account: apps/default}}]}")
	m.run(ordinary("web", serveCaller, httpPort), workload{name: "client", image: busyboxImage}, workload{name: "other", image: busyboxImage})
	m.apply(serviceFor("web-public", "web", httpPort, "") +
		object("v1", "Service", "primary", "spec: {selector: {role: primary}, ports: ["+httpPort+"]}"))
	m.kubectl("label", "pod/web", "role=primary")
	m.cli("intention", "allow", "client", "web")
	check := func(hosts ...string) {
		for _, host := range hosts {
			m.succeeds("client", fetch(host+"/cgi-bin/env"), "/ns/apps/service/client")
			m.fails("other", fetch(host), "403 Forbidden")
		}
	}
	check("primary", "web", "web-public")

	m.region.upgrade("--set", "image="+image)
	m.region.ready("deployment/sc-controller")
	check("primary", "web", "web-public")
	if restarts := m.get("pods", "{..restartCount}"); strings.Trim(restarts, "0 ") != "" {
		t.Errorf("containers have restarted: %s", restarts)
	}
	m.run(ordinary("cart", serveCaller, httpPort))
	m.cli("intention", "allow", "cart", "primary")
	m.succeeds("cart", fetch("primary/cgi-bin/env"), "/ns/apps/service/cart")
}
