package kubernetes

import (
	"fmt"
	"strings"
	"testing"
)

const acceptedStatus = `jsonpath={.status.observedGeneration} {.status.conditions[0].reason} {.status.conditions[0].message}`

func customResource(kind, name, spec string) string {
	return object("supercluster.io/v1alpha1", kind, name, "spec: "+spec)
}

func TestCustomResources(t *testing.T) {
	r := newRig(t, "resources")
	if out := r.kubectl("get", "crd", "accesspolicies.supercluster.io", "--ignore-not-found"); out != "" {
		t.Fatal("another release has installed the definitions")
	}
	t.Cleanup(func() { r.sh("kubectl delete --ignore-not-found -f deploy/helm/resources") })
	region := r.install("sc", "--set", "controller.enabled=true,controller.replicas=1,controller.customResources=true,"+
		"controller.injectValue=resources,controller.sidecar.image="+envoyImage+","+smallController)
	region.ready("deployment/sc-controller")
	shop := r.newNamespace("shop")
	stored := func(want string, args ...string) {
		t.Helper()
		region.awaitCLI(want, append([]string{"-n", "shop", "get"}, args...)...)
	}

	guide := r.page("docs/kubernetes/custom-resources.md", "sc-editor.mesh", "sc-editor.resources")
	out := r.sh(guide.next("Create a resource"))
	for _, want := range []string{"TARGET-KIND", "Accepted", "The allowed client addresses"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
	stored("10.0.0.0/8", "access", "internal")
	r.sh(guide.next("Permissions"))
	const mayCreate = "kubectl auth can-i create intentions --as user --as-group shop-team -n "
	r.sh(mayCreate + "shop; if " + mayCreate + "resources; then exit 1; fi")

	const policy = "{target: {kind: Service, name: orders}, %s}"
	for spec, want := range map[string]string{
		fmt.Sprintf(policy, "allow: [{client: [10.0.0.0/8]}]"): "client",
		fmt.Sprintf(policy, "namespace: other"):                "namespace",
		"{target: {kind: tenant}}":                             "Unsupported value",
		"{target: {kind: Service, name: other}}":               "target cannot be changed",
	} {
		if _, err := shop.tryApply(customResource("AccessPolicy", "internal", spec)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", spec, err, want)
		}
	}
	invalid := customResource("AccessPolicy", "internal", fmt.Sprintf(policy, "allow: [{clients: ['1:2:3']}]"))
	tryInvalid := func(mode string) (string, error) {
		_, err := shop.Exec(invalid, "kubectl", "-n", "shop", "apply", "--dry-run="+mode, "-f", "-")
		return fmt.Sprint(err), nil
	}
	for _, mode := range []string{"server", "none"} {
		shop.awaitOutput("denied the request: allow[0].clients[0]", func() (string, error) { return tryInvalid(mode) })
	}
	r.sh(guide.next("Bindings") + guide.next("Consumers"))
	guide.done()
	shop.kubectl("wait", "workloadbindings,consumers", "--all", "--for=condition=Accepted", "--timeout="+patience.String())
	stored("gold", "consumer", "billing")

	r.sh(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop -addext subjectAltName=DNS:shop.example -keyout tls.key -out tls.crt
kubectl -n shop create secret tls shop-tls --cert tls.crt --key tls.key`)
	shop.apply(customResource("TLSCertificate", "shop", "{secret_name: shop-tls}") +
		customResource("Intention", "web-orders", "{source: web, destination: orders, action: allow}") +
		customResource("MeshPolicy", "strict", "{target: {kind: namespace}, mtls: strict}") +
		customResource("Flag", "checkout", `{variants: {"on": {max: 1}, sized: {max: 2.5}}, default_variant: "on"}`) +
		customResource("ConfigEntry", "checkout", `{name: shop/checkout, format: yaml, value: "currency: EUR\n"}`))
	shop.kubectl("wait", "tlscertificates,intentions,meshpolicies,flags,configentries", "--all", "--for=condition=Accepted", "--timeout="+patience.String())
	stored("shop.example", "certificate", "shop")
	stored("currency: EUR", "config", "shop/checkout")

	// While no controller runs, one resource and one definition are deleted.
	r.kubectl("scale", "deployment/sc-controller", "--replicas=0")
	r.kubectl("wait", "--for=delete", "pods", "-l", controllerPods, "--timeout="+patience.String())
	shop.kubectl("delete", "intention/web-orders", "crd/flags.supercluster.io")
	// An invalid resource is stored then, but a dry run does not claim that it is valid.
	shop.contains(shop.must(tryInvalid("server")), "failed calling webhook")
	// The definition itself rejects the most common errors.
	for rule, want := range map[string]string{"clients: [10.0.0.0/33]": "not a valid IP", "paths: [admin]": "with a slash"} {
		_, err := shop.tryApply(customResource("AccessPolicy", "internal", fmt.Sprintf(policy, "deny: [{"+rule+"}]")))
		shop.contains(fmt.Sprint(err), want)
	}
	shop.apply(invalid + customResource("Intention", "broken", "{source: a b, destination: orders, action: deny}") +
		customResource("Intention", "stuck", "{source: a b, destination: cart, action: deny}"))
	r.kubectl("scale", "deployment/sc-controller", "--replicas=1")
	shop.await("2 Invalid allow[0].clients[0]", "get", "accesspolicy/internal", "-o", acceptedStatus)
	if out := region.cli("-n", "shop", "get", "access", "internal"); !strings.HasSuffix(out, "10.0.0.0/8\nat_destination: true") {
		t.Errorf("after an invalid update, the policy is:\n%s", out)
	}
	region.ready("deployment/sc-controller")
	shop.apply(customResource("Intention", "broken", "{source: a, destination: orders, action: deny}"))
	shop.await("2 Accepted", "get", "intention/broken", "-o", acceptedStatus)
	shop.kubectl("patch", "intention/stuck", "--type=merge", "-p", `{"metadata": {"finalizers": ["example.test/keep"]}}`)
	shop.kubectl("delete", "intention/stuck", "--wait=false")
	shop.kubectl("patch", "intention/stuck", "--type=merge", "-p", `{"metadata": {"finalizers": null}}`)
	shop.kubectl("wait", "--for=delete", "intention/stuck")
	region.Eventually(func() error {
		if out, err := region.tryCLI("-n", "shop", "get", "intention"); err != nil || strings.Contains(out, "web-orders") {
			return fmt.Errorf("intentions: %s (%w)", out, err)
		}
		return nil
	})
	// The running controller sees the resources of a definition disappear.
	shop.kubectl("delete", "crd/meshpolicies.supercluster.io")
	r.await(`"kind":"MeshPolicy"`, "logs", "deployment/sc-controller")
	stored("strict", "mesh", "strict")
	stored("sized", "flag", "checkout")

	r.helm("uninstall", "sc", "--no-hooks")
	r.kubectl("delete", "validatingwebhookconfiguration", "sc-controller.resources", "--ignore-not-found")
	shop.await("2 Invalid", "get", "accesspolicy/internal", "-o", acceptedStatus)
}
