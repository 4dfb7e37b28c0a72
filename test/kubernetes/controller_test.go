package kubernetes

import (
	"fmt"
	"strings"
	"testing"
)

// showEnv starts a web server on port 8080, whose path /cgi-bin/env responds with the variables of a request.
const showEnv = `cd /tmp; mkdir cgi-bin; printf '#!/bin/sh\nprintf "Content-Type: text/plain\\r\\n\\r\\n"; env' >cgi-bin/env
chmod +x cgi-bin/env; httpd -f -p 8080`

// The subtests share one installation with injection, custom resources and an IngressClass. Each can run alone.
func TestController(t *testing.T) {
	r := newRig(t, "controller")
	t.Cleanup(func() {
		r.sh("kubectl delete --ignore-not-found -f deploy/helm/resources; kubectl delete --ignore-not-found ingressclass supercluster")
	})
	apps := r.newNamespace("team", "supercluster.io/inject=controller")
	r.must(r.tryInstall("sc", "deploy/helm", "--set", "controller.enabled=true,controller.replicas=1,controller.customResources=true,"+
		"controller.ingress=true,controller.bindingRoles={reader},controller.gateway.resources.requests.cpu=10m,"+
		"controller.injectValue=controller,controller.sidecar.image="+envoyImage+","+smallController))
	// Resources can follow the installation at once, while the webhook has no replica.
	r.kubectl("wait", "crd/intentions.supercluster.io", "--for=condition=Established")
	apps.apply(customResource("Intention", "early", "{source: a, destination: b, action: deny}"))
	m := &mesh{rig: apps, region: &release{rig: r, name: "sc"}}
	m.region.awaitServers()
	m.awaitInjector()
	m.await("1 Accepted", "get", "intention/early", "-o", acceptedStatus)

	m.test("Binding", bindingResource)
	m.test("IngressAnnotations", ingressAnnotations)
	m.test("IngressClass", ingressClass)
	m.test("QualityOfService", qualityOfService)
	m.test("StorageLimit", storageLimit)
}

func qualityOfService(m *mesh) {
	const (
		guaranteed = "resources: {limits: {cpu: 20m, memory: 200Mi}}"
		burstable  = "resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {cpu: 20m, memory: 200Mi}}"
	)
	bounds := func(items string) string { return object("v1", "LimitRange", "rule", "spec: {limits: ["+items+"]}") }
	for i, c := range []struct{ rule, container, spec, want string }{
		{"", "", "", "BestEffort"},
		{"", burstable, "", "Burstable"},
		{"", guaranteed, "", "Guaranteed"},
		{"", "", guaranteed, "Guaranteed"},
		{"", burstable, burstable, "Burstable"},
		{bounds("{type: Container, max: {cpu: 100m, memory: 256Mi, ephemeral-storage: 100Mi}}"), "", "", "Guaranteed"},
		{bounds("{type: Container, default: {cpu: 5m}, maxLimitRequestRatio: {memory: 13}}"), burstable, "", "Burstable"},
		{bounds("{type: Container, defaultRequest: {cpu: 20m, memory: 200Mi}}"), "", guaranteed, "Guaranteed"},
		{object("v1", "ResourceQuota", "rule", "spec: {hard: {limits.cpu: 1, requests.memory: 1Gi}}"), burstable, "", "Burstable"},
	} {
		n := m.newNamespace(fmt.Sprint("class-", i), "supercluster.io/inject=controller")
		if c.rule != "" {
			n.apply(c.rule)
		}
		pod := workload{name: "default", image: busyboxImage, container: c.container, spec: c.spec}.template()
		n.awaitOutput(c.want+" supercluster-init", func() (string, error) {
			return n.Exec("{apiVersion: v1, kind: Pod, "+pod+"}", "kubectl", "-n", n.namespace, "create", "--dry-run=server", "-f", "-",
				"-o", "jsonpath={.status.qosClass} {.spec.initContainers[0].name}")
		})
	}
	m.run(workload{name: "guaranteed", image: busyboxImage, container: guaranteed})
	m.contains(m.get("pod/guaranteed", "{.status.qosClass}"), "Guaranteed")
}

func storageLimit(m *mesh) {
	const limit = "resources: {limits: {ephemeral-storage: 50Mi}}"
	tight := m.newNamespace("tight", "supercluster.io/inject=controller")
	tight.apply(object("v1", "LimitRange", "rule", "spec: {limits: [{type: Container, max: {ephemeral-storage: 50Mi}}]}"))
	m.run(workload{name: "limited", image: busyboxImage, container: limit})
	tight.run(workload{name: "limited", image: busyboxImage})
	// kubelet measures volumes only every minute or two. The eviction of a later pod shows that it has.
	m.start(workload{
		name: "greedy", image: busyboxImage, annotations: optOut, script: "head -c 60000000 /dev/zero >/data/file; " + idle,
		container: limit + ", volumeMounts: [{name: data, mountPath: /data}]", spec: "volumes: [{name: data, emptyDir: {}}]",
	})
	m.awaitEvent("greedy", "Evicted", "ephemeral")
	for _, r := range []*rig{m.rig, tight} {
		r.contains(r.get("pod/limited", "{.status.phase} {.status.initContainerStatuses[1].ready}"), "Running true")
	}
}

func bindingResource(m *mesh) {
	const subjects = "subjects: [{kubernetes: {account: worker}}]}"
	for spec, want := range map[string]string{
		"{roles: [admin], " + subjects:                                       "controller.bindingRoles",
		"{services: [payments], namespaces: [other], " + subjects:            "namespaces",
		"{services: [payments], subjects: [{kubernetes: {account: b/bob}}]}": "ServiceAccount of this namespace",
	} {
		if _, err := m.tryApply(customResource("WorkloadBinding", "worker", spec)); err == nil || !strings.Contains(err.Error(), want) {
			m.Errorf("%s: got %v, want an error with %q", spec, err, want)
		}
	}
	m.apply(customResource("WorkloadBinding", "worker", "{services: [payments], roles: [reader], "+subjects))
	m.run(workload{name: "worker", image: busyboxImage, annotations: "supercluster.io/service: payments"})
	check := func(namespace string) error {
		_, err := m.region.tryCLI("rbac", "check", "-n", namespace, "--as", "kubernetes:kubernetes/team/worker", "get", "route", "a")
		return err
	}
	m.Must(check("team"))
	if check("default") == nil {
		m.Error("the role applies in another namespace")
	}
	m.kubectl("delete", "workloadbinding/worker")
	m.awaitOutput("exit status", func() (string, error) { return fmt.Sprint(check("team")), nil })
}

func ingressClass(m *mesh) {
	const service, deployment = "service/supercluster-ingress", "deployment/supercluster-ingress"
	site, system := m.newNamespace("site"), m.region
	site.run(workload{name: "web", image: busyboxImage, ports: httpPort, script: showEnv},
		workload{name: "balancer", image: busyboxImage}, workload{name: "direct", image: busyboxImage})
	ingress := object("networking.k8s.io/v1", "Ingress", "web", "spec: {ingressClassName: supercluster, tls: [{hosts: [secure.test]}], "+
		"defaultBackend: {service: {name: web, port: {number: 80}}}, rules: [{host: plain.test}, {host: secure.test}]}")
	site.apply(ingress)
	system.await("2", "get", deployment, "-o", "jsonpath={.status.readyReplicas}")
	identity := system.get(service, "{.metadata.uid}")
	system.kubectl("scale", deployment, "--replicas=1")

	system.sh(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=fallback \
-addext subjectAltName=DNS:fallback.test -keyout tls.key -out tls.crt
kubectl -n controller create secret tls fallback --cert tls.crt --key tls.key`)
	set := func(entries string) {
		system.apply(object("v1", "ConfigMap", "class", "data: {trustedNetworks: "+site.address("balancer")+", "+entries+"}"))
	}
	set(`defaultCertificate: fallback, serviceAnnotations: "example.test/internal: true"`)
	system.kubectl("patch", "ingressclass/supercluster", "--type=merge",
		"-p", `{"spec": {"parameters": {"kind": "ConfigMap", "scope": "Namespace", "namespace": "controller", "name": "class"}}}`)
	system.await(`"example.test/internal":"true"`, "get", service, "-o", "jsonpath={.metadata.annotations}")
	system.awaitOutput("fallback", func() (string, error) {
		address, stop, err := system.forward(deployment, 443)
		if err != nil {
			return "", err
		}
		defer stop()
		return system.trySh("openssl s_client -connect " + address + " -servername secure.test </dev/null | openssl x509 -noout -subject")
	})

	request := func(prefix, host string) string {
		const headers = `X-Forwarded-For: 203.0.113.5\r\nX-Forwarded-Proto: https\r\nConnection: close\r\n\r\n`
		return fmt.Sprintf(`(printf '%sGET /cgi-bin/env HTTP/1.1\r\nHost: %s\r\n%s'; sleep 2) | nc -w 10 supercluster-ingress.controller 80`,
			prefix, host, headers)
	}
	const proxyHeader = `PROXY TCP4 198.51.100.9 192.0.2.1 4000 80\r\n`
	for _, engine := range []string{"builtin", "envoy"} {
		set("engine: " + engine)
		engineImage := map[string]string{"builtin": image, "envoy": envoyImage}[engine]
		system.await(engineImage, "get", deployment, "-o", "jsonpath={..containers[0].image}")
		system.ready(deployment)
		site.succeeds("balancer", request("", "secure.test"), "HTTP_X_REAL_IP=203.0.113.5")
		site.succeeds("balancer", request("", "secure.test"), "HTTP_X_FORWARDED_SCHEME=https")
		site.succeeds("direct", request("", "secure.test"), "HTTP/1.1 308")
		site.succeeds("direct", request("", "plain.test"), "HTTP_X_REAL_IP="+site.address("direct"))
		set(`proxyProtocol: "true", engine: ` + engine)
		site.succeeds("balancer", request(proxyHeader, "plain.test"), "HTTP_X_REAL_IP=198.51.100.9")
		site.succeeds("balancer", request(proxyHeader, "secure.test"), "HTTP/1.1 308")
		if out, _ := site.tryExec("direct", request(proxyHeader, "plain.test")); strings.Contains(out, "HTTP_") { // it is closed
			m.Errorf("%s serves a PROXY header from an untrusted peer:\n%s", engine, out)
		}
	}

	// Without an Ingress, and with a misspelt parameter, the Service and the PROXY protocol stay.
	set(`proxyProtokol: "true"`)
	site.kubectl("delete", "ingress/web")
	site.succeeds("balancer", request(proxyHeader, "plain.test"), "HTTP/1.1 404")
	m.contains(system.get(service, "{.metadata.uid}"), identity)
	m.contains(system.get(deployment, "{.spec.replicas}"), "1")
}
