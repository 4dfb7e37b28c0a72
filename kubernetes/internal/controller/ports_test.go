package controller

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
)

// intend writes an intention, and returns its warnings.
func (f *fixture) intend(m *pb.Intention) string {
	f.t.Helper()
	m.Tenant, m.Namespace = f.Tenant, "shop"
	response, err := f.region.resources.PutResource(f.t.Context(), &pb.PutResourceRequest{
		Resource: &pb.Resource{Value: &pb.Resource_Intention{Intention: m}},
	})
	f.check(err)
	return strings.Join(response.GetWarnings(), "\n")
}

func testLateClaim(f *fixture) {
	f.account("default")
	f.pod("web-1", "127.0.1.1", "app: web", "default", "default")
	f.service("web", "192.0.2.1", "app: web", httpPort)
	records := []string{defaultBinding, webService, webFrontend, webInstance + " as default"}
	f.expect(records...)
	f.put(&pb.Resource{Value: &pb.Resource_Binding{Binding: &pb.Binding{
		Tenant: f.Tenant, Name: "next", Services: []string{"web"}, Subjects: f.subjects("shop", "web-v2"),
	}}})
	f.expect(records...)
	f.account("web")
	f.pod("relabelled", "127.0.1.2", "app: web", "default", "default")
	f.restart()
	f.expect(append(records, webBinding)...)
}

func testSourceIdentity(f *fixture) {
	f.account("bookinfo")
	f.service("web", "192.0.2.1", "app: web", httpPort)
	f.pod("web-1", "127.0.1.1", "app: web", "bookinfo", "bookinfo")
	f.expect("binding [bookinfo] shop/bookinfo", webService, webFrontend, webInstance+" as bookinfo")
	expect := func(m *pb.Intention, want string) {
		f.t.Helper()
		if got := f.intend(m); !strings.Contains(got, want) {
			f.t.Errorf("the warnings lack %q: %s", want, got)
		}
	}
	expect(&pb.Intention{Name: "a", Source: "web", Destination: "api", Action: intention.Allow},
		`it does not allow the pods of service "web" that run as bookinfo`)
	f.intend(&pb.Intention{Name: "b", Source: "bookinfo", Destination: "db", Action: intention.Allow})
	expect(&pb.Intention{Name: "c", Source: "web", Destination: "db", Action: intention.Deny}, "names their identity precedes it: b")
	f.service("bookinfo", "192.0.2.2", "app: stable", httpPort)
	f.check(f.resync())
	expect(&pb.Intention{Name: "d", Source: "web", Destination: "cache", Action: intention.Deny}, "run as bookinfo, which is another service")
}

// A Service has only its own ports, unless the account of a pod may run as it.
func testSeparatePorts(f *fixture) {
	f.account("kong")
	f.account("default")
	f.service("admin", "192.0.2.1", "app: kong", "{port: 81, targetPort: 7000}")
	f.service("proxy", "192.0.2.2", "app: kong", httpPort)
	f.pod("a", "127.0.1.1", "app: kong", "kong", "kong")
	bound := f.pod("b", "127.0.1.2", "app: kong", "default", "admin")
	records := []string{
		"binding [kong] shop/kong", defaultBinding, "service admin TCP", "service proxy HTTP",
		"frontend admin [192.0.2.1] admin 81=", "frontend proxy [192.0.2.2] proxy 80=",
		"instance admin/a 127.0.1.1:7000 map[] sidecar=15008 a PASSING as kong", instanceLine("proxy", "a", "127.0.1.1", " as kong"),
	}
	f.expect(append(records, podBinding(bound),
		"instance admin/b 127.0.1.2:7000 map[] sidecar=15008 a PASSING", instanceLine("proxy", "b", "127.0.1.2", " as admin"))...)
	f.remove(bound)
	f.expect(records...)
}

func testHTTPRules(f *fixture) {
	f.web()
	f.intend(&pb.Intention{Name: "i", Source: "*", Destination: "web", Action: intention.Deny, Http: []*pb.HTTPRule{{Prefix: "/admin"}}})
	f.service("metrics", "192.0.2.2", "tier: t", "{name: metrics, port: 9090}")
	f.service("cache", "192.0.2.3", "app: web", "{name: a, port: 6379, appProtocol: tcp}")
	f.pod("web-1b", "127.0.1.2", "tier: t", "web", "web")
	f.expectAtOnce(webBinding, webService, webFrontend, webInstance, "instance web/web-1b 127.0.1.2:8080 map[] sidecar=15008 a CRITICAL",
		"service metrics TCP metrics=9090/TCP", "frontend metrics [192.0.2.2] metrics 9090=",
		"instance metrics/web-1b 127.0.1.2:9090 map[metrics:9090] sidecar=15008 a PASSING as web",
		"service cache TCP a=6379/TCP", "frontend cache [192.0.2.3] cache 6379=",
		"instance cache/web-1 127.0.1.1:6379 map[a:6379] sidecar=15008 a PASSING as web")

	// The rules of a Service cover its own ports, unless their names declare another protocol.
	f.intend(&pb.Intention{Name: "j", Source: "*", Destination: "shop", Action: intention.Deny, Http: []*pb.HTTPRule{{Prefix: "/admin"}}})
	shop := f.service("shop", "192.0.2.4", "app: shop", "{name: http, port: 80}, {name: stats, port: 81}")
	f.restart()
	f.check(f.resync())
	f.expectEvent("AssumedHTTP The target port 81 declares no protocol")
	shop.Spec.Ports = append(shop.Spec.Ports, corev1.ServicePort{Name: "redis", Port: 6379})
	f.check(f.live.Update(f.t.Context(), shop))
	f.check(f.resync())
	f.expectEvent("cannot be tcp")
	got := f.stored().services["shop"]
	if portNamed(got, "redis") != nil || portNamed(got, "stats").GetProtocol() != pb.Protocol_PROTOCOL_HTTP {
		f.t.Errorf("the definition is %v", got)
	}
}

// The container port 7000 belongs to metrics, although the callers of a headless Service can use any port.
func testHeadlessAlias(f *fixture) {
	f.account("rel")
	f.service("web", "192.0.2.1", "app: web", httpPort)
	f.service("web-headless", "None", "app: web", httpPort)
	f.service("web-metrics", "192.0.2.2", "app: web", "{port: 7000}")
	f.pod("web-1", "127.0.1.1", "app: web", "rel", "rel")
	f.expect("binding [rel] shop/rel", webService, webFrontend, webInstance+" as rel",
		"service web-headless HTTP", instanceLine("web-headless", "web-1", "127.0.1.1", " as rel"),
		"service web-metrics TCP", "frontend web-metrics [192.0.2.2] web-metrics 7000=",
		"instance web-metrics/web-1 127.0.1.1:7000 map[] sidecar=15008 a PASSING as rel")
}

func testOtherPorts(f *fixture) {
	f.account("api")
	f.service("api", "192.0.2.1", "app: api", "{name: http, port: 80, targetPort: main}, {name: gossip, port: 7000}")
	f.pod("api-1", "127.0.1.1", "app: api, "+intention.OtherPortsMetadata+": '7000'", "api", "api")
	expect := func(want string) {
		f.t.Helper()
		f.check(f.resync())
		if in := f.stored().instances[instanceKey{"api", "api-1"}]; in == nil || in.GetMetadata()[intention.OtherPortsMetadata] != want {
			f.t.Errorf("the instance is %v, want the other ports %q", in, want)
		}
	}
	expect("")
	f.service("api-metrics", "192.0.2.2", "app: api",
		"{name: metrics, port: 9090}, {name: a, port: 1, targetPort: gossip}, {name: http, port: 81}")
	expect("9090")
}

func testDefaultService(f *fixture) {
	f.account("account")
	f.service("a-metrics", "192.0.2.1", "app: api", "{name: http, port: 9090}")
	f.service("api", "192.0.2.2", "app: api", "{name: grpc, port: 80, targetPort: main}")
	f.service("api-headless", "None", "app: api", "{name: grpc, port: 80, targetPort: main}")
	f.service("second", "192.0.2.3", "app: api", "{name: grpc, port: 7000}")
	f.pod("api-1", "127.0.1.1", "app: api, "+registry.DefaultServiceMetadata+": 'true'", "account", "account")
	f.check(f.resync())
	for service, want := range map[string]string{"a-metrics": "", "api": "true", "api-headless": "true", "second": ""} {
		if in := f.stored().instances[instanceKey{service, "api-1"}]; in == nil || in.GetMetadata()[registry.DefaultServiceMetadata] != want {
			f.t.Errorf("the instance of %s is %v, want the mark %q", service, in, want)
		}
	}
}

// leave removes the label of the namespace, and replaces a pod of the Service web with one that has no sidecar.
func (f *fixture) leave(old *corev1.Pod) {
	f.shop.Labels = nil
	f.check(f.live.Update(f.t.Context(), f.shop))
	f.pod("plain", "127.0.1.2", "app: web", "default", "")
	f.update(old, func() { old.Finalizers = []string{"example.test/keep"} })
	f.remove(old)
}

func testLeaving(f *fixture) {
	f.account("default")
	f.service("web", "192.0.2.1", "app: web", httpPort)
	pod := f.pod("web-1", "127.0.1.1", "app: web", "default", "web")
	records := []string{defaultBinding, podBinding(pod), webService, webFrontend}
	f.expect(append(records, webInstance)...)
	f.leave(pod)
	f.expect(append(records, webInstance+" draining=true", "instance web/plain 127.0.1.2:8080 map[] sidecar=0 a PASSING")...)
}

// The new pod cannot be registered, so the cluster IP leaves the mesh.
func testLeavingClaimed(f *fixture) {
	_, _, pod := f.web()
	f.leave(pod)
	f.expect(webBinding, webService, webInstance+" draining=true")
}

func testUnreadyAlias(f *fixture) {
	_, _, pod := f.web()
	peers := f.service("peers", "192.0.2.2", "app: web", httpPort)
	peers.Spec.PublishNotReadyAddresses = true
	f.check(f.live.Update(f.t.Context(), peers))
	pod.Status.Conditions = nil
	f.check(f.live.Status().Update(f.t.Context(), pod))
	f.expect(webBinding, webService, webFrontend, strings.Replace(webInstance, "PASSING", "CRITICAL", 1),
		"service peers HTTP", "frontend peers [192.0.2.2] peers 80=", instanceLine("peers", "web-1", "127.0.1.1", " as web"))
}

func testPartialPorts(f *fixture) {
	f.account("web")
	f.service("web", "192.0.2.1", "app: web", "{name: http, port: 80, targetPort: absent}, {name: admin, port: 81, targetPort: gossip}")
	f.pod("web-1", "127.0.1.1", "app: web", "web", "web")
	none := f.pod("none", "127.0.1.2", "app: web", "web", "web")
	f.update(none, func() { none.Spec.Containers = []corev1.Container{{Name: "app"}} })
	f.expect(webBinding, "service web HTTP admin=0/TCP http=0/HTTP", "frontend web [192.0.2.1] web 80= 81=admin",
		"instance web/web-1 127.0.1.1:0 map[admin:7000] sidecar=15008 a PASSING")
	f.expectEvent("InvalidPort The pod is not registered")
}
