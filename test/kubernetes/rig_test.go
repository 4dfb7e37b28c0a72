package kubernetes

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/test/shell"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testacme"
	"supercluster/test/testutil/wait"
)

const (
	root = "../.."
	// patience bounds each wait. A command may take twice as long.
	patience = 5 * time.Minute
	// endJobs makes a script stop its background jobs when it exits.
	endJobs = "trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n"

	// tools/kubernetes.sh loads these images. All of them contain BusyBox.
	busyboxImage  = "busybox:local"
	envoyImage    = "envoy:test"
	programsImage = "programs:test" // Redis, etcd, etcdctl and testdata/traffic; not in the short form
)

var (
	kubeconfig = os.Getenv("SUPERCLUSTER_TEST_CLUSTER")
	image      = cmp.Or(os.Getenv("SUPERCLUSTER_TEST_IMAGE"), "supercluster:local")
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, testacme.Leak()) }

// rig is an operator's workstation. In its directory, `deploy` links to that of the repository.
type rig struct {
	shell.Shell
	namespace string // the default for kubectl and helm
}

// newRig creates a namespace, which is removed with its Helm releases when the test ends. An empty name creates none.
func newRig(t *testing.T, namespace string) *rig {
	t.Helper()
	if kubeconfig == "" {
		t.Skip("SKIP: it requires a cluster: run `make test-kubernetes`")
	}
	r := &rig{Shell: shell.New(t, procs.GroupFor(t), patience), namespace: "default"}
	// The user's own settings must not select another cluster or region.
	r.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "HELM_") || strings.HasPrefix(v, "SUPERCLUSTER_") || strings.HasPrefix(v, "XDG_")
	})
	r.Env = append(r.Env, "KUBECONFIG="+kubeconfig, "HOME="+r.Group.Dir)
	r.Install(need.Server(t))
	r.Link("deploy", root+"/deploy")
	if namespace == "" {
		return r
	}
	return r.newNamespace(namespace)
}

// with returns the rig for a subtest.
func (r *rig) with(t *testing.T) *rig {
	own := *r
	own.T = t
	return &own
}

// in returns the rig with another default namespace.
func (r *rig) in(namespace string) *rig {
	return &rig{Shell: r.Shell, namespace: namespace}
}

// newNamespace creates a namespace with labels of the form key=value.
func (r *rig) newNamespace(name string, labels ...string) *rig {
	r.Helper()
	n := r.own(name)
	n.kubectl("create", "namespace", name)
	if len(labels) > 0 {
		n.kubectl(append([]string{"label", "namespace", name}, labels...)...)
	}
	n.await("default", "get", "serviceaccounts")
	return n
}

// own arranges the removal of a namespace that the test is about to create. It fails if the namespace is in use.
func (r *rig) own(name string) *rig {
	r.Helper()
	n := r.in(name)
	n.Eventually(func() error {
		switch n.kubectl("get", "namespace", name, "--ignore-not-found", "-o", "jsonpath={.status.phase}") {
		case "":
			return nil
		case "Active":
			return wait.Stop(fmt.Errorf("the namespace %s already exists", name))
		}
		return fmt.Errorf("the namespace %s is still terminating", name)
	})
	r.Cleanup(n.remove)
	return n
}

func (r *rig) remove() {
	if r.Failed() {
		r.diagnose()
		if os.Getenv("SUPERCLUSTER_TEST_KEEP") != "" {
			return
		}
	}
	if _, err := r.trySh(fmt.Sprintf(`for release in $(helm -n %[1]s list -q); do helm -n %[1]s uninstall --no-hooks "$release"
kubectl delete validatingwebhookconfiguration "$release-controller.%[1]s" --ignore-not-found; done
kubectl -n %[1]s wait --for=delete pods -l app.kubernetes.io/name=supercluster --timeout=40s || true
kubectl delete namespace %[1]s --ignore-not-found --wait=false
kubectl -n %[1]s delete pods --all --now --wait=false --ignore-not-found`, r.namespace)); err != nil {
		r.Error(err)
	}
}

// diagnose logs the pods of the namespace, their latest output and the warnings.
func (r *rig) diagnose() {
	out, _ := r.trySh(fmt.Sprintf(`set +e; exec 2>&1
kubectl -n %[1]s get pods,services -o wide
kubectl -n %[1]s events --types Warning | tail -n 25
for pod in $(kubectl -n %[1]s get pods -o name); do
	kubectl -n %[1]s logs "$pod" --all-containers --prefix --ignore-errors --tail 12 | cut -c -500
done`, r.namespace)) // errors are part of the output
	r.Logf("namespace %s:\n%s", r.namespace, out)
}

func (r *rig) must(out string, err error) string {
	r.Helper()
	r.Must(err)
	return out
}

// trySh runs a script, which stops at its first failure. Background jobs end with it. It has no default namespace.
func (r *rig) trySh(script string) (string, error) {
	return r.Exec("", "bash", "-euo", "pipefail", "-c", endJobs+script)
}

func (r *rig) sh(script string) string {
	r.Helper()
	return r.must(r.trySh(script))
}

func (r *rig) tryKubectl(args ...string) (string, error) {
	return r.Exec("", append([]string{"kubectl", "-n", r.namespace}, args...)...)
}

func (r *rig) kubectl(args ...string) string {
	r.Helper()
	return r.must(r.tryKubectl(args...))
}

func (r *rig) tryHelm(args ...string) (string, error) {
	return r.Exec("", append([]string{"helm", "-n", r.namespace}, args...)...)
}

func (r *rig) helm(args ...string) string {
	r.Helper()
	return r.must(r.tryHelm(args...))
}

func (r *rig) tryApply(manifests string) (string, error) {
	return r.Exec(manifests, "kubectl", "-n", r.namespace, "apply", "--server-side", "--force-conflicts", "-f", "-")
}

func (r *rig) apply(manifests string) {
	r.Helper()
	r.must(r.tryApply(manifests))
}

// get returns fields of an object, as in get("pod/web", "{.status.podIP}").
func (r *rig) get(object, jsonPath string) string {
	r.Helper()
	return r.kubectl("get", object, "-o", "jsonpath="+jsonPath)
}

// awaitOutput repeats run until it succeeds with output that contains want.
func (r *rig) awaitOutput(want string, run func() (string, error)) {
	r.Helper()
	r.Eventually(func() error {
		out, err := run()
		if err == nil && !strings.Contains(out, want) {
			return fmt.Errorf("the output does not contain %q:\n%s", want, out)
		}
		return err
	})
}

// await is awaitOutput for kubectl.
func (r *rig) await(want string, args ...string) {
	r.Helper()
	r.awaitOutput(want, func() (string, error) { return r.tryKubectl(args...) })
}

// ready waits for pods, Jobs and rollouts, named as in pod/a, job/b or deployment/c.
func (r *rig) ready(objects ...string) {
	r.Helper()
	timeout := "--timeout=" + patience.String()
	for _, object := range objects {
		switch kind, _, _ := strings.Cut(object, "/"); kind {
		case "pod":
			r.await("True", "get", object, "-o", `jsonpath={.status.conditions[?(@.type=="Ready")].status}`)
		case "job":
			r.kubectl("wait", object, "--for=condition=Complete", timeout)
		default:
			r.kubectl("rollout", "status", object, timeout)
		}
	}
}
