package controller

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	discoveryv1 "k8s.io/api/discovery/v1"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/gateways"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/test/testutil/wait"
)

const (
	edge        = "Gateway/shop/edge"
	edgeFleet   = "shop/edge-supercluster"
	ourParent   = `.parents[?(@.controllerName=="` + gateways.Name + `")]`
	podTemplate = "{.spec.template}"
)

// serve starts a controller, and waits until it serves the route a through a programmed Gateway.
func (f *gatewayFixture) serve() {
	f.installCRDs("v1.6.3")
	f.gateway("shop")
	f.route("shop", "a")
	f.start()
	f.run(edgeFleet)
	f.expectField(edge, reason("", "Programmed"), "Programmed")
	f.expectField("HTTPRoute/shop/a", reason(ourParent, "Accepted"), "Accepted")
}

func testGatewayClass(f *gatewayFixture) {
	const class = "GatewayClass//supercluster"
	f.start()
	f.installCRDs("v1.4.0")
	f.expectField(class, reason("", "Accepted")+" "+reason("", "SupportedVersion")+" {.status.supportedFeatures[0].name}",
		"Accepted UnsupportedVersion "+gatewayapi.Features[0])
	for _, plural := range gatewayKinds {
		f.apply("CustomResourceDefinition//"+plural+"."+gatewayGroup, "metadata: {annotations: {"+gatewayGroup+"/bundle-version: v1.6.0}}")
	}
	f.expectField(class, reason("", "SupportedVersion"), "SupportedVersion")

	f.gateway("shop")
	f.route("shop", "a")
	f.expectDocuments("route", "shop", 1)
	f.remove(objectAt("CustomResourceDefinition//httproutes." + gatewayGroup))
	f.expectDocuments("route", "shop", 0)
	f.remove(objectAt(class))
	f.expectDocuments("gateway", "shop", 0)
	f.expectField("Deployment/"+edgeFleet, "{.kind}", "absent")
	f.eventually("", func() string { return fmt.Sprint(f.publishedCA(), strings.Join(f.recordsOf("binding"), "")) })
}

func (f *fixture) recordsOf(kind string) []string {
	return slices.DeleteFunc(f.records(), func(line string) bool { return !strings.HasPrefix(line, kind) })
}

// mentions reports whether a request writes a document that contains a text.
func mentions(request any, text string) bool {
	m, ok := request.(proto.Message)
	return ok && isWrite(request) && strings.Contains(prototext.Format(m), text)
}

func testProgrammed(f *gatewayFixture) {
	var registered, early atomic.Bool
	f.reject(func(request any) error {
		if _, ok := request.(*pb.HeartbeatRequest); ok {
			registered.Store(true)
		} else if mentions(request, "a.test") && !registered.Load() {
			early.Store(true)
		}
		return nil
	})
	f.installCRDs("v1.6.3")
	f.gateway("shop")
	f.route("shop", "a")
	f.proxies.Store(&pb.TrafficStatus{Clients: 2, Applied: 1})
	f.start()
	programmed := reason("", "Programmed") + " " + reason(".listeners[0]", "Programmed") + " {.status.addresses[*].value}"
	f.expectField(edge, programmed, "AddressNotAssigned Pending ")
	f.run(edgeFleet)
	f.expectField(edge, programmed+` {.status.conditions[?(@.type=="Programmed")].message}`, "Pending Pending 192.0.2.9 Not all proxies have the configuration yet")
	f.proxies.Store(&pb.TrafficStatus{Clients: 2, Applied: 1, Rejections: []*pb.TrafficRejection{{Reason: "no"}}})
	f.expectField(edge, programmed, "Invalid Invalid 192.0.2.9")
	f.apply("Deployment/"+edgeFleet, "status: {readyReplicas: 2}")
	f.proxies.Store(&pb.TrafficStatus{Clients: 1, Applied: 1})
	f.expectField(edge, `{.status.conditions[?(@.type=="Programmed")].message}`, "Not all proxies are connected to the servers")
	f.proxies.Store(&pb.TrafficStatus{Clients: 2, Applied: 2})
	f.expectField(edge, programmed, "Programmed Programmed 192.0.2.9")
	if early.Load() {
		f.t.Error("the route was written before its endpoint")
	}
	f.eventually("binding [] shop/edge-supercluster, instance web/127.0.1.1 127.0.1.1:8080 map[] sidecar=0  PASSING, service web TCP, first CA",
		func() string { return strings.Join(append(f.records(), f.publishedCA()), ", ") })
	if got := f.documents("gateway", "shop")[0].GetGateway().GetProxies(); !slices.Equal(got, []string{"kubernetes:" + f.Tenant + "/" + edgeFleet}) {
		f.t.Errorf("proxies: %v", got)
	}

	pods := f.field("Deployment/"+edgeFleet, podTemplate)
	f.apply(edge, "spec: {addresses: [{value: 192.0.2.8}], listeners: [{name: alt, port: 8080, protocol: HTTP}]}")
	f.expectField("Service/"+edgeFleet, "{.spec.ports[*].name} {.spec.loadBalancerIP} {.metadata.labels.team}", "tcp-8080 192.0.2.8 a")
	f.expectField(edge, programmed, "AddressNotUsable Programmed 192.0.2.9")
	f.apply("Service/"+edgeFleet, "status: {loadBalancer: {ingress: [{ip: 192.0.2.8}]}}")
	f.expectField(edge, programmed+" {.status.conditions[*].observedGeneration}", "Programmed Programmed 192.0.2.8 2 2 2")
	f.apply(edge, "spec: {listeners: [{name: other, port: 53, protocol: SCTP}]}")
	f.expectField(edge, reason("", "Programmed"), "Invalid")
	f.route("shop", "b")
	f.expectField("HTTPRoute/shop/b", "{.status.parents[*].controllerName}", gateways.Name)
	if f.field("Deployment/"+edgeFleet, podTemplate) != pods {
		f.t.Error("a change of listeners replaced the pods")
	}
}

func testRouteStatus(f *gatewayFixture) {
	const route, times = "HTTPRoute/shop/a", "{.status.parents[*].conditions[*].lastTransitionTime}"
	f.installCRDs("v1.6.3")
	f.gateway("shop")
	f.route("shop", "a")
	f.apply("GatewayClass//supercluster", "spec: {controllerName: "+gateways.Name+"}")
	entry := `{parentRef: {group: ` + gatewayGroup + `, kind: Gateway, name: %s}, controllerName: %s, conditions: [
		{type: Accepted, status: "True", lastTransitionTime: old}, {type: ResolvedRefs, status: "True", lastTransitionTime: old}]}`
	f.apply(route, fmt.Sprintf("status: {parents: ["+entry+","+entry+","+entry+"]}", "gone", gateways.Name, "edge", "example.test/other", "edge", gateways.Name))
	f.start()
	f.expectField(route, "{.status.parents[*].conditions[*].observedGeneration} "+times, "1 1 old old old old")
	f.remove(objectAt("Service/shop/web"))
	f.notify(objectAt("Service/shop/web"))
	f.expectField(route, reason(ourParent, "ResolvedRefs"), "BackendNotFound")
	if got := f.field(route, times); strings.Count(got, "old") != 3 {
		f.t.Errorf("times: %s", got)
	}
	f.apply(route, "spec: {parentRefs: [{name: theirs}]}")
	f.expectField(route, "{.status.parents[*].controllerName}", "example.test/other")
	f.expectDocuments("route", "shop", 0)
}

func testGatewayRestart(f *gatewayFixture) {
	f.apply("ConfigMap/shop/settings", `data: {replicas: "2", foreignIssuers: "https://a.test, https://b.test/keys"}`)
	f.gatewayPullSecrets = []string{"registry"}
	f.serve()
	f.expectField("Deployment/"+edgeFleet, "{.spec.template.spec.imagePullSecrets[*].name}", "registry")
	const lastArgument = "{.spec.template.spec.containers[0].args[-1:]}"
	f.expectField("Deployment/"+edgeFleet, lastArgument, "--foreign-issuers=none")
	f.apply(edge, "spec: {infrastructure: {parametersRef: {group: '', kind: ConfigMap, name: settings}}}")
	f.expectField("Deployment/"+edgeFleet, "{.spec.replicas} "+lastArgument, "2 --foreign-issuers=https://a.test,https://b.test/keys")
	f.expectField(edge, reason("", "Programmed")+" {.status.conditions[*].observedGeneration}", "Programmed 2 2 2")
	f.expectField("GatewayClass//supercluster", reason("", "Accepted"), "Accepted")
	f.eventually("1", func() string { return fmt.Sprint(len(f.recordsOf("binding"))) })
	f.stop()
	before := f.changes.Load()
	for _, broken := range []string{"list HTTPRoute", "get CustomResourceDefinition", "get ConfigMap"} {
		var attempts atomic.Int64
		f.stop()
		f.reject(func(request any) error {
			if request != broken {
				return nil
			}
			attempts.Add(1)
			return errDown
		})
		f.start()
		wait.For(f.t, time.Minute, "another attempt to "+broken, func() bool { return attempts.Load() > 1 })
	}
	// Nothing else shows that a controller without work has compared everything.
	var asked atomic.Bool
	f.reject(func(request any) error {
		asked.CompareAndSwap(false, failing[*pb.ListTrafficStatusRequest](request) != nil)
		return nil
	})
	wait.For(f.t, time.Minute, "the end of the pass", asked.Load)
	f.apply("HTTPRoute/shop/a", "status: {parents: []}")
	f.expectField("HTTPRoute/shop/a", reason(ourParent, "Accepted"), "Accepted")
	if f.stop(); f.changes.Load() != before+1 {
		f.t.Errorf("%d writes without a change", f.changes.Load()-before-1)
	}

	f.remove(objectAt(edge))
	f.start()
	f.expectDocuments("gateway", "shop", 0)
	f.expectDocuments("route", "shop", 0)
}

func testForeignAccount(f *gatewayFixture) {
	f.installCRDs("v1.6.3")
	f.apply("ServiceAccount/"+edgeFleet, "{}")
	f.gateway("shop")
	f.start()
	f.expectField(edge, reason("", "Programmed"), "NoResources")
	if got := f.field("ServiceAccount/"+edgeFleet, "{.metadata.labels}") + f.field("Deployment/"+edgeFleet, "{.kind}"); got != "absent" || len(f.records()) > 0 {
		f.t.Errorf("objects %q, records %v", got, f.records())
	}
	f.expectEvent("DeployFailed cannot write the ServiceAccount")
	f.remove(objectAt("ServiceAccount/" + edgeFleet))
	f.run(edgeFleet)
	f.expectField(edge, reason("", "Programmed"), "Programmed")
}

// onePolicy protects the route b.
type onePolicy struct {
	deny    atomic.Pointer[string]
	changed func()
	status  atomic.Pointer[gatewayapi.Status]
}

var policyName = gatewayapi.Reference{Group: "supercluster.io", Kind: "AccessPolicy", Namespace: "shop", Name: "p"}

func (p *onePolicy) Policies() ([]gatewayapi.Policy, error) {
	return []gatewayapi.Policy{{
		Reference: policyName, Target: gatewayapi.Reference{Group: gatewayGroup, Kind: "HTTPRoute", Namespace: "shop", Name: "b"},
		Message: &pb.Access{Deny: []*pb.AccessRule{{Clients: []string{*p.deny.Load()}}}},
	}}, nil
}

func (p *onePolicy) Unwritten() (map[string]bool, <-chan struct{}) { return nil, nil }

func (p *onePolicy) OnChange(changed func()) { p.changed = changed }

func (p *onePolicy) SetStatuses(all map[gatewayapi.Reference]*gatewayapi.Status) {
	if status := all[policyName]; status != nil {
		p.status.Store(status)
	}
}

func testRejectedPolicy(f *gatewayFixture) {
	policy := &onePolicy{}
	policy.deny.Store(new("198.51.100.1"))
	policy.status.Store(&gatewayapi.Status{Conditions: []gatewayapi.Condition{{}}})
	f.policies = policy
	f.serve()
	var exposed atomic.Bool
	f.reject(func(request any) error {
		if mentions(request, "198.51.100.1") {
			return fault.New(fault.Denied, "not today")
		}
		exposed.CompareAndSwap(false, mentions(request, "b.test") && mentions(request, `"web"`))
		return nil
	})
	f.route("shop", "b")
	accepted := func() string { return policy.status.Load().Conditions[0].Reason }
	f.eventually("Invalid", accepted)
	if f.expectDocuments("route", "shop", 2); exposed.Load() {
		f.t.Error("the route was served without its policy")
	}
	f.expectField(edge, reason("", "Programmed"), "Programmed")
	policy.deny.Store(new("198.51.100.2"))
	policy.changed()
	if f.eventually("Accepted", accepted); !exposed.Load() || len(f.documents("access", "shop")) != 1 {
		f.t.Error("the corrected policy is not in effect")
	}
}

// testRefusedRoute has a route that can be neither written nor closed.
func testRefusedRoute(f *gatewayFixture) {
	policy := &onePolicy{}
	policy.deny.Store(new("198.51.100.1"))
	policy.status.Store(&gatewayapi.Status{Conditions: []gatewayapi.Condition{{}}})
	f.policies = policy
	f.serve()
	f.reject(func(request any) error {
		if mentions(request, "b.test") {
			return fault.New(fault.Denied, "not today")
		}
		return nil
	})
	f.route("shop", "b")
	f.expectField(edge, reason("", "Programmed"), "Pending")
	f.expectField("HTTPRoute/shop/b", reason(ourParent, "Accepted"), "UnsupportedValue")
	f.eventually("Pending", func() string { return policy.status.Load().Conditions[0].Reason })
	f.route("shop", "c")
	f.expectField("HTTPRoute/shop/c", reason(ourParent, "Accepted"), "Accepted")
	f.expectDocuments("route", "shop", 2)
	f.remove(objectAt("HTTPRoute/shop/b"))
	f.expectField(edge, reason("", "Programmed"), "Programmed")
}

func testGatewayHomeDown(f *gatewayFixture) {
	f.serve()
	release := make(chan struct{})
	f.reject(func(request any) error {
		if !mentions(request, "b.test") {
			return nil
		}
		select {
		case <-release:
		case <-time.After(time.Minute):
		}
		return errDown
	})
	f.route("shop", "b")
	f.gateway("blog")
	f.route("blog", "c")
	f.expectField("HTTPRoute/blog/c", reason(ourParent, "Accepted"), "Accepted")
	f.expectDocuments("route", "blog", 1)
	f.expectField("HTTPRoute/shop/b", reason(ourParent, "Accepted"), "Accepted") // until the write fails
	close(release)
	f.expectField("HTTPRoute/shop/b", reason(ourParent, "Accepted"), "Pending")
	f.expectField("HTTPRoute/shop/a", reason(ourParent, "Accepted"), "Accepted")
	f.expectEvent("SyncFailed The configuration in the region is out of date")
}

func testIngress(f *gatewayFixture) {
	const addresses = "{.status.loadBalancer.ingress[*].ip}"
	f.gateway("shop")
	f.apply("IngressClass//public", "spec: {controller: "+gateways.Name+"}")
	f.apply("Ingress/shop/a", "spec: {ingressClassName: public, defaultBackend: {service: {name: web, port: {number: 80}}}}")
	f.apply("Ingress/shop/theirs", "{spec: {ingressClassName: other}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}")
	f.start()
	f.run("mesh/public-ingress")
	f.expectField("Ingress/shop/a", addresses, "192.0.2.9")
	f.apply("Ingress/shop/a", "metadata: {annotations: {nginx.ingress.kubernetes.io/unknown: x}}")
	f.eventually("true", func() string { return fmt.Sprint(strings.Contains(f.allEvents(), "unknown")) })
	f.apply("Ingress/shop/a", "spec: {ingressClassName: other}")
	f.expectField("Ingress/shop/a", addresses, "")
	f.expectField("Ingress/shop/theirs", addresses, "192.0.2.1")

	// The class has no Ingress now. It keeps its Service and its size, also across a restart.
	const service, deployment = "Service/mesh/public-ingress", "Deployment/mesh/public-ingress"
	f.expectField(deployment, "{.spec.replicas}", "2")
	f.apply(deployment, "spec: {replicas: 1}")
	f.start()
	f.apply("ConfigMap/mesh/public", `data: {engine: envoy, trustedNetworks: 10.0.0.0/8, serviceAnnotations: "lb: internal"}`)
	f.apply("IngressClass//public", "spec: {parameters: {kind: ConfigMap, namespace: mesh, name: public}}")
	f.expectField(service, "{.metadata.annotations.lb} "+addresses, "internal 192.0.2.9")
	f.expectField(deployment, "{.spec.template.spec.initContainers[0].name} {.spec.replicas} {.metadata.annotations.lb}", "install 1 ")

	f.remove(objectAt("ConfigMap/mesh/public"))
	f.start()
	f.apply("Ingress/shop/a", "spec: {ingressClassName: public}")
	f.expectField("Ingress/shop/a", addresses, "192.0.2.9")
	f.eventually("[10.0.0.0/8]", func() string {
		return fmt.Sprint(f.documents("gateway", "mesh")[0].GetGateway().GetListeners()[0].GetTrustedNetworks())
	})
	f.remove(objectAt("IngressClass//public"))
	f.expectField(service, "{.kind}", "absent")
}

func testUnreadyCanary(f *gatewayFixture) {
	const spec = "spec: {ingressClassName: public, defaultBackend: {service: {name: %s, port: {number: 80}}}}"
	f.gateway("shop")
	f.apply("Service/shop/next", "spec: {ports: [{port: 80, protocol: TCP}]}")
	f.apply("IngressClass//public", "spec: {controller: "+gateways.Name+"}")
	f.apply("Ingress/shop/a", fmt.Sprintf(spec, "web"))
	f.apply("Ingress/shop/b", "{metadata: {annotations: {nginx.ingress.kubernetes.io/canary: 'true', "+
		"nginx.ingress.kubernetes.io/canary-weight: '25'}}, "+fmt.Sprintf(spec, "next")+"}")
	f.start()
	services := func() (all string) {
		for _, d := range f.documents("route", "mesh") {
			for _, b := range d.GetRoute().GetBackends() {
				all += b.GetService() + " "
			}
		}
		return all
	}
	f.eventually("web ", services)
	const slice = "{metadata: {labels: {kubernetes.io/service-name: next}}, addressType: IPv4, ports: [{port: 8080}], " +
		"endpoints: [{addresses: [127.0.1.2], conditions: {ready: %t}}]}"
	f.apply("EndpointSlice/shop/next", fmt.Sprintf(slice, true))
	f.eventually("web next ", services)
	f.apply("EndpointSlice/shop/next", fmt.Sprintf(slice, false))
	f.eventually("web ", services)
}

// require asks for ports of Services in shop.
func (f *fixture) require(complete bool, backends ...gatewayapi.Backend) {
	if f.demands == nil {
		f.demands = newDemands(f.reconciler)
		f.demands.changed = func() {}
	}
	needs := gateways.Needs{Backends: map[gatewayapi.Backend]bool{}}
	for _, b := range backends {
		needs.Backends[b] = true
	}
	f.demands.Require(map[string]gateways.Needs{"shop": needs}, complete)
	f.check(f.resync())
	f.must(f.Reconcile(f.t.Context(), requestFor("shop")))
}

func (f *fixture) slice(service, family, ports, endpoints string) *discoveryv1.EndpointSlice {
	return create(f, &discoveryv1.EndpointSlice{}, fmt.Sprintf(
		"{metadata: {namespace: shop, name: s%d, labels: {kubernetes.io/service-name: %s}}, addressType: %s, ports: [%s], endpoints: [%s]}",
		f.created, service, family, ports, endpoints))
}

func testEndpoints(f *fixture) {
	f.shop.Labels = nil
	f.check(f.live.Update(f.t.Context(), f.shop))
	f.service("unused", "192.0.2.1", "", "{port: 80}")
	f.service("db", "None", "", "{name: dns, port: 53, protocol: UDP}, {name: http, port: 80}")
	v4 := f.slice("db", "IPv4", "{name: http, port: 8080}", `{addresses: [127.0.1.1], zone: a}, {addresses: [127.0.1.2], conditions: {ready: false}},
		{addresses: [127.0.1.3], conditions: {ready: false, serving: true, terminating: true}}`)
	f.slice("db", "IPv6", "{name: http, port: 80}", "{addresses: ['::1']}")
	f.slice("db", "IPv6", "{name: dns, port: 5353, protocol: UDP}", "{addresses: ['::1']}")
	f.slice("db", "FQDN", "{name: http, port: 80}", "{addresses: [db.test]}")
	f.require(true, gatewayapi.Backend{Namespace: "shop", Name: "db", Port: 53, UDP: true})
	rest := []string{"service db HTTP dns=0/TCP http=0/HTTP", "instance db/::1 ::1:80 map[dns:5353 http:80] sidecar=0  PASSING"}
	f.expect(append(rest, "instance db/127.0.1.1 127.0.1.1:8080 map[http:8080] sidecar=0 a PASSING",
		"instance db/127.0.1.2 127.0.1.2:8080 map[http:8080] sidecar=0  CRITICAL",
		"instance db/127.0.1.3 127.0.1.3:8080 map[http:8080] sidecar=0  PASSING draining=true")...)

	f.restart()
	f.require(false)
	f.remove(v4)
	f.expect(rest...)
	f.require(true)
	f.expect()
}

func testMeshBackend(f *fixture) {
	f.web()
	alias := f.service("alias", "192.0.2.2", "app: web", "{name: a, port: 81, targetPort: main}")
	f.account("manual")
	manual := f.service("manual", "192.0.2.3", "", "{port: 80}")
	f.slice("manual", "IPv4", "{port: 80}", "{addresses: [127.0.2.1]}")
	inMesh, outside := gatewayapi.Backend{Namespace: "shop", Name: "alias", Port: 81}, gatewayapi.Backend{Namespace: "shop", Name: "manual", Port: 80}
	f.require(true, inMesh, outside)
	if service, port := f.demands.Resolve(alias, inMesh); service != "web" || port != "" {
		f.t.Errorf("the alias leads to %s:%s", service, port)
	}
	// Only the pods of the ServiceAccount manual can be instances of the service manual.
	separate, _ := f.demands.Resolve(manual, outside)
	if !strings.HasPrefix(separate, "endpoints-manual-") {
		f.t.Errorf("the Service without a selector leads to %s", separate)
	}
	f.expect(webBinding, webService, webFrontend, webInstance, "frontend alias [192.0.2.2] web 81=", "service alias HTTP a=81/HTTP",
		"instance alias/web-1 127.0.1.1:8080 map[a:8080] sidecar=15008 a PASSING as web", "binding [manual] shop/manual",
		"service "+separate+" TCP", "instance "+separate+"/127.0.2.1 127.0.2.1:80 map[] sidecar=0  PASSING")
}
