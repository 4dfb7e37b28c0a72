package controller

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/inject"
)

const (
	defaultBinding = "binding [default] shop/default"
	httpPort       = "{port: 80, targetPort: main, appProtocol: http}"
)

func podBinding(pod *corev1.Pod) string {
	return fmt.Sprintf("binding [%s] shop/default/%s", inject.RunsAs(pod), pod.UID)
}

func instanceLine(service, pod, address, suffix string) string {
	return "instance " + service + "/" + pod + " " + address + ":8080 map[] sidecar=15008 a PASSING" + suffix
}

func (f *fixture) update(pod *corev1.Pod, change func()) {
	f.t.Helper()
	change()
	f.check(f.live.Update(f.t.Context(), pod))
}

func testPodBinding(f *fixture) {
	f.account("default")
	f.service("web", "192.0.2.1", "app: web", httpPort)
	pod := f.pod("web-1", "127.0.1.1", "app: web", "default", "web")
	f.pod("liar", "127.0.1.2", "app: other", "default", "web")
	f.pod("worker", "127.0.1.3", "app: worker", "default", "default")
	records := []string{defaultBinding, podBinding(pod), webService, webFrontend}
	f.expect(append(records, webInstance)...)
	f.expectEvent("BindingRequired ServiceAccount default may not run as service web")
	if allowed, err := f.checkAssume(f.t.Context(), "shop", grant{"default", "web"}); allowed || err != nil {
		f.t.Errorf("the whole account may run as web: %v, %v", allowed, err)
	}
	if f.nameIsTaken(f.t.Context(), pod, "web") {
		f.t.Error("the binding of one pod keeps the next from the name")
	}

	// A running pod keeps its identity, but no new one gets a name that has been claimed.
	f.account("web")
	f.pod("web-2", "127.0.1.4", "app: web", "default", "web")
	f.restart()
	f.expect(append(records, webInstance, webBinding)...)
	f.remove(pod)
	f.expect(defaultBinding, webBinding, webService, webFrontend)
}

func testClaims(f *fixture) {
	f.account("default")
	f.expect(defaultBinding)
	token := []*pb.Subject{{Type: &pb.Subject_Token{Token: "vm"}}}
	f.account("account")
	f.put(&pb.Resource{Value: &pb.Resource_Binding{Binding: &pb.Binding{
		Tenant: f.Tenant, Name: "vm", Namespaces: []string{"shop"}, Services: []string{"bound"}, Subjects: token,
	}}})
	f.put(&pb.Resource{Value: &pb.Resource_Role{Role: &pb.Role{
		Tenant: f.Tenant, Name: "roles", Rules: []*pb.RoleRule{{Verbs: []string{"assume"}, Kinds: []string{"workload"}, Names: []string{"rol*"}}},
	}}})
	f.put(&pb.Resource{Value: &pb.Resource_Binding{Binding: &pb.Binding{
		Tenant: f.Tenant, Name: "r", Roles: []string{"roles"}, Subjects: token,
	}}})
	vm := &pb.Instance{Tenant: f.Tenant, Namespace: "shop", Service: "outside", Id: "vm", Address: "127.0.2.1", Port: 80}
	f.must(f.region.registry.RegisterInstance(f.t.Context(), &pb.RegisterInstanceRequest{Instance: vm}))

	for n, name := range []string{"account", "bound", "role", "outside"} {
		f.service(name, fmt.Sprint("192.0.2.", n+1), "app: "+name, httpPort)
		liar := f.pod(name, fmt.Sprint("127.0.1.", n+1), "app: "+name, "default", name)
		if !f.nameIsTaken(f.t.Context(), liar, name) {
			f.t.Errorf("a new pod would ask for the name %s", name)
		}
		f.pod(name+"-relabelled", fmt.Sprint("127.0.4.", n+1), "app: "+name, "default", "default")
		honest := f.pod(name+"-2", fmt.Sprint("127.0.3.", n+1), "app: "+name, "default", "default")
		f.update(honest, func() { inject.NoteSelecting(honest, []*corev1.Service{{ObjectMeta: liar.ObjectMeta}}) })
	}
	// The claims are newer than the last survey, which must not matter for an identity.
	f.must(f.Reconcile(f.t.Context(), requestFor("shop")))
	if bindings := f.stored().bindings; len(bindings) != 2 {
		f.t.Errorf("bindings: %v", bindings)
	}
	f.expect(defaultBinding, "binding [account] shop/account", "instance outside/vm 127.0.2.1:80 map[] sidecar=0  PASSING",
		"service account HTTP", "frontend account [192.0.2.1] account 80=", instanceLine("account", "account-2", "127.0.3.1", " as default"),
		"service bound HTTP", "frontend bound [192.0.2.2] bound 80=", instanceLine("bound", "bound-2", "127.0.3.2", " as default"),
		"service role HTTP", "frontend role [192.0.2.3] role 80=", instanceLine("role", "role-2", "127.0.3.3", " as default"),
		"service outside HTTP", "frontend outside [192.0.2.4] outside 80=", instanceLine("outside", "outside-2", "127.0.3.4", " as default"))
	f.expectEvent("WrongService The pod runs as default, and the name outside belongs to")

	late := f.pod("late", "", "", "default", "")
	if f.nameIsGranted(f.t.Context(), late, "bound") {
		f.t.Error("the binding of another subject names the pod")
	}
	f.fail = failing[*pb.CheckAccessRequest]
	if !f.nameIsGranted(f.t.Context(), late, "bound") || f.nameIsGranted(f.t.Context(), late, "free") {
		f.t.Error("the last known bindings do not decide while the region is down")
	}
}

func testSeveralServices(f *fixture) {
	f.account("db")
	f.service("db", "None", "app: db", "{port: 8080}")
	f.service("db-rw", "192.0.2.1", "app: db, role: primary", "{port: 5432, targetPort: main}")
	first, second := f.pod("db-0", "127.0.1.1", "app: db, role: primary", "db", "db"), f.pod("db-1", "127.0.1.2", "app: db", "db", "db")
	const ports = ":8080 map[gossip:7000 port-main:8080] sidecar=15008 a PASSING"
	records := []string{
		"binding [db] shop/db", "service db TCP gossip=7000/TCP port-main=5432/TCP", "service db-rw TCP",
		"frontend db-rw [192.0.2.1] db-rw 5432=",
		"instance db/db-0 127.0.1.1" + ports, "instance db/db-1 127.0.1.2" + ports,
	}
	f.expect(append(records, instanceLine("db-rw", "db-0", "127.0.1.1", " as db"))...)
	f.update(first, func() { delete(first.Labels, "role") })
	f.update(second, func() { second.Labels["role"] = "primary" })
	f.expectAtOnce(append(records, instanceLine("db-rw", "db-1", "127.0.1.2", " as db"))...)
}

func testTLSPort(f *fixture) {
	f.account("web")
	f.service("web", "192.0.2.1", "app: web",
		"{name: http, port: 80, targetPort: main}, {name: https, port: 443, targetPort: 8080}, {name: http-admin, port: 81, targetPort: 7000}")
	f.pod("web-1", "127.0.1.1", "app: web", "web", "web")
	f.expect(webBinding, "service web TCP http=80/TCP http-admin=81/HTTP https=443/TCP",
		"frontend web [192.0.2.1] web 80= 81=http-admin 443=https",
		"instance web/web-1 127.0.1.1:8080 map[http:8080 http-admin:7000 https:8080] sidecar=15008 a PASSING")
}

func testOddAccount(f *fixture) {
	f.account("web.v1")
	identity := inject.OwnIdentity("web.v1")
	f.service("web", "192.0.2.1", "app: web", httpPort)
	f.pod("web-1", "127.0.1.1", "app: web", "web.v1", identity)
	f.expect("binding ["+identity+"] shop/web.v1", webService, webFrontend, webInstance+" as "+identity)
}

// A Service without sidecars stays outside the mesh, where a strict policy would close it.
func testOptedOut(f *fixture) {
	f.account("default")
	f.service("web", "192.0.2.1", "app: web", httpPort)
	plain := f.pod("plain", "127.0.1.2", "app: web", "default", "")
	f.update(plain, func() { plain.Annotations = map[string]string{inject.Key: "false"} })
	f.expect(defaultBinding)
	pod := f.pod("web-1", "127.0.1.1", "app: web", "default", "web")
	f.expect(defaultBinding, podBinding(pod), webService, webFrontend, webInstance,
		"instance web/plain 127.0.1.2:8080 map[] sidecar=0 a PASSING")
}
