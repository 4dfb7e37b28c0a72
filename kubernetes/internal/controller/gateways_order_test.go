package controller

import (
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/gateways"
	"supercluster/migrate/kubernetes/gatewayapi"
)

const (
	nextIngress = "spec: {ingressClassName: public, defaultBackend: {service: {name: %s, port: {number: 80}}}}"
	nextService = "spec: {ports: [{name: %s, port: 80, protocol: TCP}]}"
	nextSlice   = "{metadata: {labels: {kubernetes.io/service-name: next}}, addressType: IPv4, ports: [{name: %s, port: 8080}], " +
		"endpoints: [{addresses: [127.0.1.2], conditions: {ready: %t}}]}"
)

// next creates an IngressClass, and the Service next with a ready endpoint.
func (f *gatewayFixture) next() {
	f.gateway("shop")
	f.apply("IngressClass//public", "spec: {controller: "+gateways.Name+"}")
	f.apply("Service/shop/next", fmt.Sprintf(nextService, "http"))
	f.apply("EndpointSlice/shop/next", fmt.Sprintf(nextSlice, "http", true))
}

// nextState returns the port of next that a route uses, and the ports of its ready instance. It fails if the route leads nowhere.
func (f *gatewayFixture) nextState() string {
	used := func() (port string) {
		for _, d := range f.documents("route", "mesh") {
			for _, b := range d.GetRoute().GetBackends() {
				if b.GetService() == "next" {
					port = b.GetPort()
				}
			}
		}
		return port
	}
	port, in := used(), f.stored().instances[instanceKey{"next", "127.0.1.2"}]
	if !passing(in) {
		in = &pb.Instance{}
	}
	if port != "" && in.GetPorts()[port] == 0 && used() == port {
		f.t.Fatalf("a route uses the port %s, which no ready instance has", port)
	}
	return fmt.Sprint(port, " ", in.GetPorts())
}

func testCanaryOrder(f *gatewayFixture) {
	f.next()
	f.apply("Ingress/shop/a", fmt.Sprintf(nextIngress, "web"))
	f.apply("Ingress/shop/b", "{metadata: {annotations: {nginx.ingress.kubernetes.io/canary: 'true', "+
		"nginx.ingress.kubernetes.io/canary-weight: '25'}}, "+fmt.Sprintf(nextIngress, "next")+"}")
	f.start()
	for _, lose := range []func(){
		func() { f.apply("EndpointSlice/shop/next", fmt.Sprintf(nextSlice, "http", false)) },
		func() {
			f.remove(objectAt("Service/shop/next"))
			f.notify(objectAt("Service/shop/next"))
		},
	} {
		f.apply("EndpointSlice/shop/next", fmt.Sprintf(nextSlice, "http", true))
		f.eventually("http map[http:8080]", f.nextState)
		lose()
		f.eventually(" map[http:8080]", f.nextState)
		f.eventually(" map[]", f.nextState)
	}
}

func testRenamedPort(f *gatewayFixture) {
	f.next()
	f.apply("Ingress/shop/a", fmt.Sprintf(nextIngress, "next"))
	f.start()
	f.eventually("http map[http:8080]", f.nextState)
	f.apply("Service/shop/next", fmt.Sprintf(nextService, "web"))
	f.eventually("web map[http:8080 web:8080]", f.nextState)
	f.apply("EndpointSlice/shop/next", fmt.Sprintf(nextSlice, "web", true))
	f.eventually("web map[web:8080]", f.nextState)
}

// requireTarget asks for a target in shop, as routes do that never change.
func (f *fixture) requireTarget(t gatewayapi.Target) {
	f.require(true, t.Backend)
	needs := gateways.Needs{Backends: map[gatewayapi.Backend]bool{t.Backend: true}, Targets: map[gatewayapi.Target]bool{t: true}}
	f.demands.Require(map[string]gateways.Needs{"shop": needs}, true)
}

func testCanaryPatience(f *fixture) {
	_, _, pod := f.web()
	f.requireTarget(gatewayapi.Target{Backend: gatewayapi.Backend{Namespace: "shop", Name: "web", Port: 80}, Service: "web", Canary: true})
	f.remove(pod)
	f.expectAtOnce(webBinding, webService, webFrontend, webInstance)
	f.clock = f.clock.Add(canaryPatience)
	f.must(f.Reconcile(f.t.Context(), requestFor("shop")))
	if got := f.records(); slices.Contains(got, webInstance) {
		f.t.Errorf("the instance is still registered: %v", got)
	}
}

func testRenamedMeshPort(f *fixture) {
	_, service, _ := f.web()
	service.Spec.Ports[0].Name = "http"
	service.Spec.Ports = append(service.Spec.Ports, service.Spec.Ports[0])
	second := &service.Spec.Ports[1]
	second.Name, second.Port, second.TargetPort.StrVal = "new", 81, "gossip"
	f.check(f.live.Update(f.t.Context(), service))
	f.requireTarget(gatewayapi.Target{Backend: gatewayapi.Backend{Namespace: "shop", Name: "web", Port: 81}, Service: "web", PortName: "old"})
	f.expect(webBinding, webService+" http=80/HTTP new=81/HTTP old=0/HTTP", webFrontend+" 81=new",
		strings.Replace(webInstance, "map[]", "map[http:8080 new:7000 old:7000]", 1))
}
