package kubernetes

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
)

// gate approves the requests to /cgi-bin/verify with the cookie `ok`, and adds a line to /tmp/checks for each.
const gate = `cd /tmp; mkdir cgi-bin; cat >cgi-bin/verify <<'END'
#!/bin/sh
[ "$HTTP_COOKIE" = ok ] && echo >>/tmp/checks || printf 'Status: 401 Unauthorized\r\n'
printf 'Content-Type: text/plain\r\n\r\n'
END
chmod +x cgi-bin/verify; httpd -f -p 8080`

// enforcement has the namespaces shop and front in the mesh, and site outside of it.
type enforcement struct {
	region            *release
	shop, front, site *rig
}

const (
	toGate         = "external: {service: gate, path: /cgi-bin/verify}"
	enforcedStatus = `jsonpath={.status.conditions[?(@.type=="Enforced")]['status','message']}`
)

func accessPolicy(name, kind, target, rules string) string {
	return customResource("AccessPolicy", name, fmt.Sprintf("{target: {kind: %s, name: %s}, %s}", kind, target, rules))
}

func ingressTo(host, service string) string {
	return object("networking.k8s.io/v1", "Ingress", host, fmt.Sprintf("spec: {ingressClassName: supercluster, rules: [{host: %s, http: "+
		"{paths: [{path: /, pathType: Prefix, backend: {service: {name: %s, port: {number: 80}}}}]}}]}", host, service))
}

// statusOf returns a script that prints the status of a request.
func statusOf(address string, headers ...string) string {
	script := "timeout 20 wget -S -O /dev/null http://" + address
	for _, header := range headers {
		script += " --header '" + header + "'"
	}
	return script + " 2>&1 | grep -m1 -o 'HTTP/1.[01] [0-9]*' | cut -d' ' -f2"
}

func throughIngress(host string, headers ...string) string {
	return statusOf("supercluster-ingress.enforce", append(headers, "Host: "+host)...)
}

// The steps build on each other.
func TestEnforcement(t *testing.T) {
	r := newRig(t, "enforce")
	t.Cleanup(func() {
		r.sh("kubectl delete --ignore-not-found -f deploy/helm/resources; kubectl delete --ignore-not-found ingressclass supercluster")
	})
	region := r.install("sc", "--set", "controller.enabled=true,controller.replicas=1,controller.customResources=true,"+
		"controller.ingress=true,controller.gateway.resources.requests.cpu=10m,controller.injectValue=enforce,"+
		"controller.sidecar.image="+envoyImage+","+smallController)
	region.ready("deployment/sc-controller")
	const label = "supercluster.io/inject=enforce"
	e := enforcement{region, r.newNamespace("shop", label), r.newNamespace("front", label), r.newNamespace("site")}
	(&mesh{rig: e.shop, region: region}).awaitInjector()

	web := workload{name: "web", image: busyboxImage, ports: httpPort, script: serveName + idle}
	checker := workload{name: "gate", image: busyboxImage, ports: httpPort, script: gate}
	client := workload{name: "client", image: busyboxImage}
	store := workload{name: "store", image: busyboxImage, ports: "{port: 80, targetPort: 8080}", script: serveName + idle}
	e.shop.apply(ingressTo("shop.test", "web") + web.pod() + checker.pod() + client.pod() + store.pod())
	e.front.apply(client.pod())
	checker.ports = "{port: 80, targetPort: 8080}"
	e.site.apply(ingressTo("service.test", "web") + ingressTo("basic.test", "other") + ingressTo("external.test", "other") +
		serviceFor("other", "web", httpPort, "") + web.pod() + checker.pod() + client.pod())
	e.shop.ready("pod/web", "pod/gate", "pod/client", "pod/store")
	e.front.ready("pod/client")
	e.site.ready("pod/web", "pod/gate", "pod/client")

	e.destination()
	e.connections()
	e.outsideTheMesh()
	e.renaming()
	e.withoutController()
}

func (e enforcement) destination() {
	callers := []*rig{e.shop, e.front, e.site}
	for _, from := range callers {
		from.succeeds("client", statusOf("web.shop"), "200")
	}
	e.shop.apply(accessPolicy("web", "Service", "web", toGate))
	e.shop.await("True", "get", "accesspolicy/web", "-o", enforcedStatus)
	once := func(from *rig, request func(headers ...string) string) {
		from.succeeds("client", request(), "401")
		from.succeeds("client", request("Cookie: ok"), "200")
		e.shop.succeeds("gate", ": >/tmp/checks", "")
		from.contains(from.must(from.tryExec("client", request("Cookie: ok"))), "200")
		if checks := e.shop.must(e.shop.tryExec("gate", "wc -l </tmp/checks")); checks != "1" {
			from.Errorf("%s from %s was checked %s times", request(), from.namespace, checks)
		}
	}
	for _, from := range callers {
		once(from, func(headers ...string) string { return statusOf("web.shop", headers...) })
		from.succeeds("client", statusOf(e.shop.address("web")+":8080"), "401")
	}
	once(e.site, func(headers ...string) string { return throughIngress("shop.test", headers...) })
}

// connections has a policy for a TCP port.
func (e enforcement) connections() {
	for _, allowed := range []*rig{e.front, e.site} {
		e.shop.apply(accessPolicy("store", "Service", "store", "allow: [{clients: ["+allowed.address("client")+"]}]"))
		for _, from := range []*rig{e.shop, e.front, e.site} {
			if from == allowed {
				from.succeeds("client", fetch("store.shop"), "store")
			} else {
				from.fails("client", fetch("store.shop"), "wget:")
			}
		}
	}
}

func (e enforcement) outsideTheMesh() {
	e.site.kubectl("create", "secret", "generic", "ann", "--type=supercluster.io/consumer", "--from-literal=password=open-sesame")
	e.site.apply(customResource("Consumer", "ann", "{secret_name: ann}") + accessPolicy("web", "Service", "web", toGate) +
		accessPolicy("basic.test", "Ingress", "basic.test", "basic: {}") + accessPolicy("external.test", "Ingress", "external.test", toGate))
	password := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("ann:open-sesame"))
	for host, credentials := range map[string]string{"service.test": "Cookie: ok", "external.test": "Cookie: ok", "basic.test": password} {
		e.site.succeeds("client", throughIngress(host), "401")
		e.site.succeeds("client", throughIngress(host, credentials), "200")
	}
	e.site.await("False not enforced at the destination, because the pod web has no sidecar", "get", "accesspolicy/web", "-o", enforcedStatus)
	e.site.await("True", "get", "accesspolicy/basic.test", "-o", enforcedStatus)
}

// staysProtected makes requests without credentials during a change, and checks that all receive 401.
func (e enforcement) staysProtected(change func()) {
	e.site.Helper()
	requests := []string{statusOf("web.shop")}
	for _, host := range []string{"shop.test", "service.test", "external.test", "basic.test"} {
		requests = append(requests, throughIngress(host))
	}
	e.site.succeeds("client", "cd /tmp; : >seen; touch run; (set +e; while [ -e run ]; do "+strings.Join(requests, "; ")+
		"; sleep 0.1; done >>seen 2>&1 </dev/null &) >/dev/null 2>&1", "")
	change()
	const more = "cd /tmp; n=$(wc -l <seen); until [ $(wc -l <seen) -gt $((n + 100)) ]; do sleep 1; done; rm run; sort -u seen"
	if seen := e.site.must(e.site.tryExec("client", more)); seen != "401" {
		e.site.Errorf("the requests received %q", seen)
	}
}

func (e enforcement) renaming() {
	e.staysProtected(func() {
		for old, target := range map[string][2]string{"web": {"Service", "web"}, "external.test": {"Ingress", "external.test"}} {
			renamed := "accesspolicy/renamed." + old
			e.site.apply(accessPolicy("renamed."+old, target[0], target[1], toGate))
			e.site.await("Conflicted the target already has the policy "+old, "get", renamed, "-o", acceptedStatus)
			e.site.kubectl("delete", "accesspolicy/"+old)
			e.site.await("1 Accepted", "get", renamed, "-o", acceptedStatus)
		}
	})
}

func (e enforcement) withoutController() {
	e.staysProtected(func() {
		e.region.upgrade("--set", "controller.customResources=false")
		e.region.ready("deployment/sc-controller")
		e.region.awaitOutput("pods: 1", func() (string, error) {
			out, err := e.region.tryKubectl("get", "pods", "-l", controllerPods, "-o", "name")
			return fmt.Sprint("pods: ", len(strings.Fields(out))), err
		})
		e.site.apply(ingressTo("later.test", "other"))
		e.site.succeeds("client", throughIngress("later.test"), "200")
		e.site.succeeds("client", throughIngress("service.test", "Cookie: ok"), "200")

		e.shop.kubectl("label", "namespace", "shop", "front", "supercluster.io/inject-")
		_, err := e.region.tryUpgrade("--set", "controller.tenant=other")
		e.region.contains(fmt.Sprint(err), "without controller.customResources, controller.tenant must stay")

		e.region.upgrade("--set", "controller.enabled=false,controller.ingress=false")
		e.region.kubectl("wait", "--for=delete", "pods", "-l", controllerPods, "--timeout="+patience.String())
	})
}
