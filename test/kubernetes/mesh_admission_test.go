package kubernetes

import (
	"strings"
)

const controllerPods = "app.kubernetes.io/name=supercluster-controller"

// rejects checks that a pod is not admitted, with an error that contains want.
func (r *rig) rejects(w workload, want string) {
	r.Helper()
	if _, err := r.tryApply(w.pod()); err == nil || !strings.Contains(err.Error(), want) {
		r.Errorf("creating the pod %s returned %v, want an error with %q", w.name, err, want)
	}
}

func invalidPods(m *mesh) {
	for want, w := range map[string]workload{
		"supercluster.io/exclude-inbound-ports": {name: "invalid-value", annotations: "supercluster.io/exclude-inbound-ports: http"},
		"supercluster.io/inject":                {name: "invalid-opt-out", annotations: `supercluster.io/inject: "no"`},
		"supercluster.io/engine":                {name: "invalid-engine", annotations: "supercluster.io/engine: nginx"},
		"unknown annotation":                    {name: "misspelled", annotations: "supercluster.io/servise: web"},
		"hostNetwork":                           {name: "host-network", spec: "hostNetwork: true"},
		"app has the user ID 1337":              {name: "pod-user", spec: "securityContext: {runAsUser: 1337}"},
		"other has the user ID 1337":            {name: "container-user", others: container("other", busyboxImage, idle, "securityContext: {runAsUser: 1337}")},
		"port 15006":                            {name: "sidecar-port", container: "ports: [{containerPort: 15006}]"},
	} {
		m.rejects(w, want)
	}
}

func podInTwoServices(m *mesh) {
	m.apply(serviceFor("left", "both", httpPort, "") + object("v1", "Service", "right", "spec: {selector: {side: right}, ports: ["+httpPort+"]}"))
	m.await("--service=left", "run", "ambiguous", "--image", busyboxImage, "--labels", "app=both,side=right",
		"--dry-run=server", "-o", "json")
	m.run(workload{name: "both", account: "left", script: serveName + idle})
	m.kubectl("label", "pod/both", "side=right")
	m.succeeds("client", fetch("right"), "both")
	m.succeeds("client", fetch("left"), "both")
}

// As with Patroni, the Endpoints move to the new leader.
func serviceWithoutSelector(m *mesh) {
	m.apply(object("v1", "Service", "leader", "spec: {ports: [{name: http, port: 80}]}"))
	m.run(ordinary("member-0", serveCaller, httpPort), ordinary("member-1", serveName+idle, httpPort))
	lead := func(pod string) {
		m.apply(object("v1", "Endpoints", "leader",
			"subsets: [{addresses: [{ip: "+m.get("pod/"+pod, "{.status.podIP}")+"}], ports: [{name: http, port: 8080}]}]"))
	}
	lead("member-0")
	m.succeeds("client", fetch("leader/cgi-bin/env"), "/ns/apps/service/client")
	lead("member-1")
	m.succeeds("client", fetch("leader"), "member-1")
	m.cli("intention", "deny", "client", "leader")
	m.fails("client", fetch("leader"), "403 Forbidden")
}

func lateClaimedService(m *mesh) {
	m.apply(object("v1", "ServiceAccount", "claimed", "") + object("v1", "ServiceAccount", "early", ""))
	m.kubectl("run", "early", "--image", busyboxImage, "--labels", "app=early", "--overrides", `{"spec": {"serviceAccountName": "early"}}`,
		"--", "sleep", "1d")
	_, err := m.tryApply(serviceFor("claimed", "early", httpPort, ""))
	if err == nil || !strings.Contains(err.Error(), "would not protect it") {
		m.Errorf("creating a Service that does not reach its pod returned %v", err)
	}
	m.apply(serviceFor("unclaimed", "early", httpPort, ""))
}

func identityRequiresBinding(m *mesh) {
	m.apply(object("v1", "ServiceAccount", "payments", "") + serviceFor("payments", "payments", httpPort, ""))
	m.run(workload{name: "relabelled", script: serveName + idle})
	const relabel = `{"metadata": {"labels": {"app": "payments"}}}`
	if _, err := m.tryKubectl("patch", "pod/relabelled", "-p", relabel); err == nil || !strings.Contains(err.Error(), "would not protect it") {
		m.Errorf("relabelling a pod into a claimed Service returned %v", err)
	}
	// The webhook does not see this change, like one while the controller is down.
	m.kubectl("patch", "pod/relabelled", "--subresource=status", "-p", relabel)
	_, _ = m.tryKubectl("annotate", "pod/relabelled", "supercluster.io/service=payments") // rejected or without effect
	m.start(
		workload{name: "by-label", label: "payments", annotations: "supercluster.io/service: payments", script: serveName + idle},
		workload{name: "by-annotation", annotations: "supercluster.io/service: payments"})
	for _, pod := range []string{"by-label", "by-annotation"} {
		m.awaitEvent(pod, "BindingRequired", "apps/"+pod)
		m.await("payments", "logs", pod, "-c", "supercluster-proxy")
	}
	m.awaitEvent("relabelled", "WrongService", "payments")
	m.fails("client", fetch("payments"), "")

	m.put("{kind: binding, name: payments, namespaces: [apps], services: [payments], subjects: [{kubernetes: {cluster: kubernetes, account: apps/by-label}}]}")
	m.succeeds("by-label", fetch("web/cgi-bin/env"), "/ns/apps/service/payments")
	m.succeeds("client", fetch("payments"), "by-label")
	m.succeeds("relabelled", fetch("web/cgi-bin/env"), "/ns/apps/service/relabelled")
	m.contains(m.get("pod/by-annotation", "{.status.phase}"), "Pending")
	if got := m.cli("service", "get", "payments"); strings.Contains(got, "relabelled") || strings.Contains(got, "by-annotation") {
		m.Errorf("a pod without a binding is an instance:\n%s", got)
	}
}

// The controller must be able to start again even if its own namespace has the label.
func controllerIsDown(m *mesh) {
	m.succeeds("client", fetch("web"), "web")
	m.kubectl("label", "namespace", m.region.namespace, injectLabel)
	defer m.kubectl("label", "namespace", m.region.namespace, "supercluster.io/inject-")
	old := strings.Fields(m.region.kubectl("get", "pods", "-l", controllerPods, "-o", "jsonpath={.items[*].metadata.uid}"))
	m.region.kubectl("scale", "deployment/sc-controller", "--replicas=0")
	defer func() {
		m.region.kubectl("scale", "deployment/sc-controller", "--replicas=2")
		m.region.ready("deployment/sc-controller")
		m.awaitInjector()
	}()
	m.region.awaitGone(old)
	m.rejects(workload{name: "unprotected"}, "failed calling webhook")
	m.in("default").kubectl("run", "unaffected", "--image", busyboxImage, "--dry-run=server")
	m.succeeds("client", fetch("web"), "web")
}
