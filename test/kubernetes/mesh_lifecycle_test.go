package kubernetes

import "fmt"

// Neither call is repeated if it fails.
func proxyStartsFirst(m *mesh) {
	m.succeeds("client", fetch("web"), "web")
	m.start(workload{
		name: "eager", script: fetch("web"),
		spec: "restartPolicy: Never, initContainers: [" + container("first", programsImage, fetch("web"), "") + "]",
	})
	m.await("Succeeded", "get", "pod/eager", "-o", "jsonpath={.status.phase}")
}

// The application makes its last call after the sidecar has begun to drain.
func proxyStopsLast(m *mesh) {
	m.run(workload{
		name: "leaver", ports: httpPort, spec: "terminationGracePeriodSeconds: 3600",
		script: `trap 'while wget -qO- http://127.0.0.1:15021/ready; do sleep 1; done; redis-cli -h redis set last $(` + fetch("web") + `); exit' TERM
` + serveName + "sleep 30d & wait",
	})
	m.succeeds("client", fetch("leaver"), "leaver")
	m.kubectl("delete", "pod/leaver", "--timeout", patience.String())
	m.succeeds("client", "redis-cli -h redis get last", "web")
}

// With this grace period, the Job completes in time only if the sidecar exits by itself.
func jobCompletes(m *mesh) {
	job := workload{name: "batch", script: "redis-cli -h redis ping", spec: "restartPolicy: OnFailure, terminationGracePeriodSeconds: 3600"}
	m.apply(job.accountAndService() + object("batch/v1", "Job", job.name, "spec: {template: {"+job.template()+"}}"))
	m.ready("job/batch")
	m.contains(m.kubectl("logs", "job/batch", "-c", "app"), "PONG")
	m.contains(m.kubectl("get", "pods", "-l", "app=batch", "-o", "jsonpath=[{.items[0].status.initContainerStatuses[*].state.terminated.exitCode}]"), "[0 0]")
}

// Each container has one type of probe. The test starts and stops the servers that they check.
func readinessProbes(m *mesh) {
	probe := func(handler string) string {
		return "readinessProbe: {periodSeconds: 1, timeoutSeconds: 10, failureThreshold: 1, " + handler + "}"
	}
	m.start(workload{
		name: "probed", ports: httpPort, script: serveName + idle, container: probe("exec: {command: [cat, /tmp/healthy]}"),
		others: container("http", busyboxImage, idle, "ports: [{name: web, containerPort: 8080}], "+probe("httpGet: {port: web, path: /healthy}")) + ", " +
			container("tcp", busyboxImage, idle, probe("tcpSocket: {port: 2379}")) + ", " +
			container("grpc", busyboxImage, idle, probe("grpc: {port: 2379}")),
	})
	readiness := []string{"get", "pod/probed", "-o", "jsonpath={.status.containerStatuses[*].ready}"}
	m.succeeds("probed", `touch /tmp/healthy
etcd --data-dir /tmp/etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://probed:2379 >/dev/null 2>&1 &
echo $! >/tmp/pid`, "")
	m.await("true true true true", readiness...)
	m.succeeds("client", fetch("probed"), "probed")
	m.must(m.tryExec("probed", "rm /tmp/healthy; kill -9 $(cat /tmp/pid)"))
	m.await("false false false false", readiness...)
	m.fails("client", fetch("probed"), "503")
	m.succeeds("client", fetch(m.address("probed")+":8080"), "probed")
}

func startupAndLivenessProbes(m *mesh) {
	m.start(workload{
		name: "mortal", annotations: `supercluster.io/shutdown-delay-seconds: "0"`,
		container: "startupProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, failureThreshold: 1000}, " +
			"livenessProbe: {httpGet: {port: 8080, path: /index.html}, periodSeconds: 1, timeoutSeconds: 30}",
	})
	m.await("spec.containers{app}", "get", "events", "--field-selector", "involvedObject.name=mortal,reason=Unhealthy", "-o", "jsonpath={..fieldPath}")
	m.must(m.tryExec("mortal", serveName))
	state := []string{"get", "pod/mortal", "-o", "jsonpath={.status.containerStatuses[0].started} {.status.containerStatuses[0].restartCount}"}
	m.await("true 0", state...)
	m.must(m.tryExec("mortal", "rm /tmp/index.html"))
	m.await("false 1", state...)
}

// The API server calls the injector again after another webhook has added a container. This sends it such a pod.
func probesOfLaterContainers(m *mesh) {
	m.contains(m.get("mutatingwebhookconfigurations", "{..reinvocationPolicy}"), "IfNeeded")
	m.contains(m.sh(fmt.Sprintf(`kubectl -n %[1]s run later --image %[2]s --dry-run=server -o json |
kubectl patch --local -f - -o json -p '{"spec": {"containers": [{"name": "added", "image": "%[2]s", "readinessProbe": {"tcpSocket": {"port": 81}}}]}}' |
kubectl create -f - --dry-run=server -o 'jsonpath=[{.spec.initContainers[*].name}] {.spec.containers[*].readinessProbe.httpGet.path}'`, m.namespace, busyboxImage)),
		"[supercluster-init supercluster-proxy] /probe/added/readiness")
}

// A client that keeps its connection to a headless name must reach the next pod of that name, which has another address.
func replacedPod(m *mesh) {
	w := workload{name: "shard", script: "exec traffic serve :8080"}
	m.apply(serviceFor("shard", "shard", "{name: http, port: 8080}", "clusterIP: None"))
	m.run(w)
	l := m.startLoad("follower", "", "http://shard:8080/")
	defer m.kubectl("delete", "pod", l.pod, "--now", "--wait=false")
	m.kubectl("delete", "pod/shard")
	m.run(w)
	m.Eventually(func() error {
		before := l.awaitRequests(1)
		if after := l.awaitRequests(before.Sent + 10); after.Failed > before.Failed {
			return fmt.Errorf("requests still fail: %+v", after)
		}
		return nil
	})
}

func recreatedService(m *mesh) {
	m.kubectl("delete", "service/redis")
	m.apply(serviceFor("redis", "redis", "{port: 6379}", ""))
	m.succeeds("client", "redis-cli -h "+m.get("service/redis", "{.spec.clusterIP}")+" ping", "PONG")
}

// The pod calls its own Service, which uses both directions of its sidecar.
func crashedSidecar(m *mesh) {
	m.run(workload{name: "fragile", ports: httpPort, script: serveName + idle, spec: "shareProcessNamespace: true"})
	m.succeeds("fragile", fetch("fragile.apps"), "fragile")
	m.must(m.tryExec("fragile", "kill -9 $(pidof supercluster)"))
	m.await("1 true", "get", "pod/fragile", "-o", "jsonpath={.status.initContainerStatuses[1]['restartCount','started']}")
	m.succeeds("fragile", fetch("fragile.apps"), "fragile")
	m.fails("outsider", fetch(m.address("fragile")+":8080"), "error getting response")
}
