package controller

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
	"sigs.k8s.io/yaml"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/admit"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/registry"
	"supercluster/registry/intention"
)

// expectIdentity checks the service that the injector gives a new pod.
func (f *fixture) expectIdentity(labels, account, want string) {
	f.t.Helper()
	raw, err := yaml.YAMLToJSON(fmt.Appendf(nil, "{metadata: {labels: {%s}}, spec: {serviceAccountName: %s}}", labels, account))
	f.check(err)
	var request admission.Request
	request.Namespace, request.Object.Raw = "shop", raw
	injector := admit.Injector{
		Config: f.Config, Cache: f.live, Live: f.live, Granted: f.nameIsGranted, Taken: f.nameIsTaken,
	}
	patches, err := json.Marshal(injector.Handle(f.t.Context(), request).Patches)
	f.check(err)
	if !strings.Contains(string(patches), `"--service=`+want+`"`) {
		f.t.Errorf("a pod with %s and the account %s does not run as %s: %s", labels, account, want, patches)
	}
}

func testStableIdentity(f *fixture) {
	f.account("client")
	f.account("default")
	f.expect(defaultBinding, "binding [client] shop/client")
	f.service("client-metrics", "None", "app: client", "{port: 9090}")
	f.expectIdentity("app: client", "client", "client")

	// A pod that asked for the name during an outage does not get it.
	f.pod("guess", "127.0.1.1", "app: client", "client", "client-metrics")
	f.check(f.resync())
	f.expectEvent("BindingRequired ServiceAccount client may not run as service client-metrics")

	f.service("db-ro", "192.0.2.1", "app: db, tier: t, role: replica", "{port: 5432}")
	f.service("db", "None", "app: db, tier: t", "{port: 5432}")
	f.created += 3600
	f.service("later", "192.0.2.2", "tier: t", "{port: 9090}")
	f.expectIdentity("app: db, tier: t, role: replica", "default", "db")

	f.put(&pb.Resource{Value: &pb.Resource_Binding{Binding: &pb.Binding{
		Tenant: f.Tenant, Name: "own", Services: []string{"db-ro"}, Subjects: f.subjects("shop", "client"),
	}}})
	f.expectIdentity("app: db, tier: t, role: replica", "client", "db-ro")
}

func testDeselected(f *fixture) {
	f.account("default")
	f.account("named")
	f.service("active", "192.0.2.1", "app: web", httpPort)
	f.service("named", "192.0.2.3", "app: other", httpPort)
	preview := f.service("preview", "192.0.2.2", "track: next", httpPort)
	pod := f.pod("green", "127.0.1.1", "app: web, track: next, "+registry.DeselectedMetadata+": preview", "default", "preview")
	f.pod("standby", "127.0.1.2", "app: web", "named", "named")
	expect := func(id, want string) {
		f.t.Helper()
		f.check(f.resync())
		if in := f.stored().instances[instanceKey{"active", id}]; in == nil || in.GetMetadata()[registry.DeselectedMetadata] != want {
			f.t.Errorf("got %v, want the mark %q", in, want)
		}
	}
	expect("green", "")
	f.pod("early", "127.0.1.3", "app: web", "default", "default")
	f.check(f.resync())
	for id, want := range map[string]string{"green": "preview", "early": "default", "standby": ""} {
		if got := f.stored().instances[instanceKey{"active", id}].GetMetadata()[intention.StandInMetadata]; got != want {
			f.t.Errorf("%s stands in as %q, want %q", id, got, want)
		}
	}
	expect("standby", "") // the intentions of an account's name always apply
	f.update(pod, func() { delete(pod.Labels, "track") })
	expect("green", "preview")
	f.remove(preview)
	expect("green", "")
}

// The policies of an alias are written for its own service, which must have all its pods.
func testAliasBackend(f *fixture) {
	f.web()
	f.pod("plain", "127.0.1.2", "app: web", "web", "")
	alias := f.service("alias", "192.0.2.2", "app: web", "{name: http, port: 81, targetPort: main}, {name: b, port: 82, targetPort: 7000}")
	b := gatewayapi.Backend{Namespace: "shop", Name: "alias", Port: 82}
	f.require(true, b)
	for own, want := range map[bool]string{false: "web:b", true: "alias:b"} {
		b.Own = own
		if service, port := f.demands.Resolve(alias, b); service+":"+port != want {
			f.t.Errorf("the alias leads to %s:%s, want %s", service, port, want)
		}
	}
	for _, id := range []string{"web-1", "plain"} {
		if in := f.stored().instances[instanceKey{"alias", id}]; !passing(in) || in.GetPorts()["b"] != 7000 {
			f.t.Errorf("the instance %s of the alias is %v", id, in)
		}
	}
}

func testSwitchDelay(f *fixture) {
	_, service, _ := f.web()
	f.pod("web-2", "127.0.1.2", "app: next", "web", "web")
	service.Spec.Selector = map[string]string{"app": "next"}
	f.check(f.live.Update(f.t.Context(), service))
	var registered, ready, removed time.Time
	f.fail = func(request any) error {
		switch request.(type) {
		case *pb.RegisterInstanceRequest:
			registered = time.Now()
		case *pb.HeartbeatRequest:
			ready = time.Now()
		case *pb.DeregisterInstanceRequest:
			removed = time.Now()
		}
		return nil
	}
	f.expectAtOnce(webBinding, webService, webFrontend, instanceLine("web", "web-2", "127.0.1.2", ""))
	if ready.Sub(registered) < listenerDelay || removed.Before(ready) {
		f.t.Errorf("the new instance got calls after %v, and the old one left after %v", ready.Sub(registered), removed.Sub(registered))
	}
}

func testManualEndpoints(f *fixture) {
	f.web()
	second := f.pod("web-2", "127.0.1.2", "app: none", "web", "web")
	f.service("leader", "192.0.2.2", "", "{name: sql, port: 5432}")
	leader := f.slice("leader", "IPv4", "{name: sql, port: 7000}", "{addresses: [127.0.1.1]}")
	f.account("claimed")
	for name, more := range map[string]string{"mixed": ", {addresses: [127.0.2.1]}", "claimed": ""} {
		f.service(name, "192.0.2.3", "", "{port: 80}")
		f.slice(name, "IPv4", "{port: 8080}", "{addresses: [127.0.1.1]}"+more)
	}
	f.service("outside", "192.0.2.4", "", "{port: 80}")
	f.slice("outside", "IPv4", "{port: 8080}", "{addresses: [127.0.2.1]}")
	expect := func(want string) {
		f.t.Helper()
		f.must(f.Reconcile(f.t.Context(), requestFor("shop")))
		got := slices.DeleteFunc(f.records(), func(line string) bool {
			return !regexp.MustCompile(`^\w+ (leader|mixed|claimed|outside)`).MatchString(line)
		})
		if want = "frontend leader [192.0.2.2] leader 5432=," + want + "service leader TCP sql=5432/TCP"; strings.Join(got, ",") != want {
			f.t.Errorf("got %q, want %s", got, want)
		}
	}
	expect("instance leader/web-1 127.0.1.1:7000 map[sql:7000] sidecar=15008 a PASSING as web,")
	f.expectEvent("with a sidecar, so calls to its cluster IP do not use mutual TLS. Its pods reject them in strict mode, " +
		"and the intentions of mixed do not apply")
	f.expectEvent("the intentions of claimed do not apply")
	if strings.Contains(f.allEvents(), "intentions of outside") {
		f.t.Errorf("a Service without meshed pods has an event:\n%s", f.seen)
	}

	leader.Endpoints = nil
	f.check(f.live.Update(f.t.Context(), leader))
	expect("")
	f.slice("leader", "IPv4", "{name: sql, port: 7000}", "{addresses: ["+second.Status.PodIP+"], conditions: {ready: false}}")
	expect("instance leader/web-2 127.0.1.2:7000 map[sql:7000] sidecar=15008 a CRITICAL as web,")
	if why, err := f.unguarded(f.t.Context(), "shop", "leader"); err != nil || !strings.HasPrefix(why, "the pod web-2 does not redirect") {
		f.t.Errorf("the Service is unguarded because %q, %v", why, err)
	}
}

func testJoins(f *fixture) {
	_, _, pod := f.web()
	f.account("account")
	for name, account := range map[string]string{"bound": "other", "granted": "web"} {
		f.put(&pb.Resource{Value: &pb.Resource_Binding{Binding: &pb.Binding{
			Tenant: f.Tenant, Name: name, Services: []string{name}, Subjects: f.subjects("shop", account),
		}}})
	}
	for name, want := range map[string]bool{"free": true, "granted": true, "account": false, "bound": false} {
		if got := f.joins(f.t.Context(), pod, name); got != want {
			f.t.Errorf("the pod joins %s: %v", name, got)
		}
		if got := f.staysOut(f.t.Context(), pod, name); got == want {
			f.t.Errorf("the pod stays out of %s: %v", name, got)
		}
	}
	f.restart()
	f.fail = failing[*pb.CheckAccessRequest]
	if f.joins(f.t.Context(), pod, "free") {
		f.t.Error("the pod joins although its permissions are unknown")
	}
	if f.staysOut(f.t.Context(), pod, "account") {
		f.t.Error("the pod cannot be relabelled while the region does not respond")
	}
}
