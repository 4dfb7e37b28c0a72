package kubernetes

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

const (
	injectLabel = "supercluster.io/inject=enabled"
	optOut      = `supercluster.io/inject: "false"`
	// idle is a script that waits for its termination.
	idle = "trap exit TERM; sleep 30d & wait"
	// serveName starts BusyBox's web server on port 8080, which responds with the name of the pod.
	serveName = "hostname >/tmp/index.html; httpd -p 8080 -h /tmp; "

	smallController = "controller.resources.requests.cpu=10m,controller.sidecar.resources.requests.cpu=10m"
)

// workload describes pods whose container `app` runs a script. Fields with YAML have the inside of a flow mapping or sequence.
type workload struct {
	name        string
	script      string // the default is idle
	image       string // the default is programsImage
	account     string // the default is name
	label       string // the value of the label app; the default is name
	ports       string // if set, there is a Service with these ports
	annotations string
	container   string // further fields of the container
	others      string // further containers
	spec        string // further fields of the pod
}

func container(name, image, script, fields string) string {
	return fmt.Sprintf("{name: %s, image: %q, command: [sh, -ec, %q], %s}", name, image, script, fields)
}

func object(apiVersion, kind, name, fields string) string {
	return fmt.Sprintf("---\n{apiVersion: %s, kind: %s, metadata: {name: %s}, %s}\n", apiVersion, kind, name, fields)
}

func serviceFor(name, label, ports, fields string) string {
	return object("v1", "Service", name, fmt.Sprintf("spec: {selector: {app: %s}, ports: [%s], %s}", label, ports, fields))
}

func (w workload) template() string {
	return fmt.Sprintf("metadata: {name: %s, labels: {app: %s}, annotations: {%s}}, spec: {serviceAccountName: %s, enableServiceLinks: false, containers: [%s, %s], %s}",
		w.name, cmp.Or(w.label, w.name), w.annotations, cmp.Or(w.account, w.name),
		container("app", cmp.Or(w.image, programsImage), cmp.Or(w.script, idle), w.container), w.others, w.spec)
}

func (w workload) accountAndService() string {
	account := object("v1", "ServiceAccount", cmp.Or(w.account, w.name), "")
	if w.ports == "" {
		return account
	}
	return account + serviceFor(w.name, w.name, w.ports, "")
}

func (w workload) pod() string {
	return w.accountAndService() + "---\n{apiVersion: v1, kind: Pod, " + w.template() + "}\n"
}

// pair returns a Deployment or a StatefulSet with two pods.
func (w workload) pair(kind, fields string) string {
	return w.accountAndService() + object("apps/v1", kind, w.name,
		fmt.Sprintf("spec: {replicas: 2, selector: {matchLabels: {app: %s}}, template: {%s}, %s}", w.name, w.template(), fields))
}

// start creates pods, and deletes them at the end of a test that has passed.
func (r *rig) start(pods ...workload) {
	r.Helper()
	for _, w := range pods {
		r.apply(w.pod())
		r.Cleanup(func() {
			if !r.Failed() {
				r.kubectl("delete", "pod", w.name, "--now", "--wait=false", "--ignore-not-found")
			}
		})
	}
}

// run starts pods and waits until they are ready.
func (r *rig) run(pods ...workload) {
	r.Helper()
	r.start(pods...)
	for _, w := range pods {
		r.ready("pod/" + w.name)
	}
}

func (r *rig) address(pod string) string { return r.get("pod/"+pod, "{.status.podIP}") }

func (r *rig) tryExec(pod, script string) (string, error) {
	return r.tryKubectl("exec", pod, "--", "sh", "-ec", script)
}

// succeeds repeats a script in a pod until it succeeds and prints want.
func (r *rig) succeeds(pod, script, want string) {
	r.Helper()
	r.awaitOutput(want, func() (string, error) { return r.tryExec(pod, script) })
}

// fails repeats a command in a pod until it fails and prints want. A crash, a timeout, or a failure of kubectl or DNS does not count.
func (r *rig) fails(pod, command, want string) {
	r.Helper()
	r.awaitOutput(want, func() (string, error) {
		out, err := r.tryExec(pod, "exec 2>&1; "+command+" && exit 1; [ $? -lt 124 ]")
		if strings.Contains(out, "bad address") {
			return "", fmt.Errorf("%s: %s", command, out)
		}
		return out, err
	})
}

// awaitEvent waits for an event of an object whose message contains want.
func (r *rig) awaitEvent(name, reason, want string) {
	r.Helper()
	r.await(want, "get", "events", "--field-selector", "involvedObject.name="+name+",reason="+reason, "-o", "jsonpath={.items[*].message}")
}

// contains fails the test unless text contains want.
func (r *rig) contains(text, want string) {
	r.Helper()
	if !strings.Contains(text, want) {
		r.Fatalf("got %q, want it to contain %q", text, want)
	}
}

func fetch(host string) string { return "timeout 30 wget -qO- http://" + host }

// mesh is a namespace with injection and strict mutual TLS.
type mesh struct {
	*rig
	engines
	region *release
}

func newMesh(t *testing.T) *mesh { return newMeshWith(t, meshEngines[0]) }

func newMeshWith(t *testing.T, e engines) *mesh {
	region := newRig(t, "mesh").install("sc", "--set",
		"controller.enabled=true,controller.sidecar.engine="+e.installed+",controller.sidecar.image="+envoyImage+","+smallController)
	region.ready("deployment/sc-controller")
	m := &mesh{rig: region.newNamespace("apps", injectLabel), engines: e, region: region}
	m.awaitInjector()
	m.put("{kind: mesh, name: strict, target: {kind: namespace}, mtls: strict}")
	return m
}

func (m *mesh) tryInjection() (string, error) {
	return m.tryKubectl("run", "trial", "--image", busyboxImage, "--dry-run=server", "-o", "jsonpath={.spec.initContainers[*].name}")
}

func (m *mesh) awaitInjector() {
	m.Helper()
	m.awaitOutput("supercluster-proxy", m.tryInjection)
}

// put applies a document to the namespace in the registry, as soon as that exists.
func (m *mesh) put(document string) {
	m.Helper()
	m.region.awaitCLI("", "-n", m.namespace, "apply", "-f", m.Write("document.yaml", document))
}

func (m *mesh) cli(args ...string) string {
	m.Helper()
	return m.region.cli(append([]string{"-n", m.namespace}, args...)...)
}

func (m *mesh) test(name string, test func(*mesh)) {
	m.Run(name, func(t *testing.T) { test(&mesh{rig: m.with(t), engines: m.engines, region: m.region.with(t)}) })
}

// awaitGone waits until no pod has one of the UIDs.
func (r *rig) awaitGone(uids []string) {
	r.Helper()
	r.Eventually(func() error {
		existing := r.get("pods", "{.items[*].metadata.uid}")
		for _, uid := range uids {
			if strings.Contains(existing, uid) {
				return fmt.Errorf("the pod with the UID %s still exists", uid)
			}
		}
		return nil
	})
}
