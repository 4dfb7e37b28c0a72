package controller

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/inject"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testio"
)

func TestController(t *testing.T) {
	key := filepath.Join(t.TempDir(), "secrets.key")
	testio.WriteFile(t, key, base64.StdEncoding.EncodeToString([]byte(rand.Text() + rand.Text())[:32]))
	region, err := procs.GroupFor(t).StartRegionAt(t.Context(), need.Server(t), 1, procs.Place{Settings: map[string]any{"secrets": map[string]string{"key": key}}})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := client.New(client.Config{Servers: region.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	for name, test := range map[string]func(*fixture){
		"lifecycle": testLifecycle, "identity": testIdentity, "ports": testPorts, "headless": testHeadless, "reused-address": testReusedAddress,
		"restart": testRestart, "failed-reads": testFailedReads, "refill": testRefill, "ownership": testOwnership, "home-down": testHomeDown,
		"label": testLabel, "rotation": testRotation, "switch": testSelectorSwitch, "migration": testMigration, "bound-alias": testBoundAlias,
		"unguarded":   testUnguarded,
		"pod-binding": testPodBinding, "claims": testClaims, "several-services": testSeveralServices, "tls-port": testTLSPort,
		"stable-identity": testStableIdentity, "deselected": testDeselected, "alias-backend": testAliasBackend,
		"switch-delay": testSwitchDelay, "manual-endpoints": testManualEndpoints, "joins": testJoins,
		"late-claim": testLateClaim, "separate-ports": testSeparatePorts, "http-rules": testHTTPRules, "unready-alias": testUnreadyAlias,
		"partial-ports": testPartialPorts, "source-identity": testSourceIdentity, "headless-alias": testHeadlessAlias,
		"other-ports": testOtherPorts, "leaving": testLeaving, "leaving-claimed": testLeavingClaimed,
		"default-service": testDefaultService,
		"odd-account":     testOddAccount, "opted-out": testOptedOut,
		"endpoints": testEndpoints, "mesh-backend": testMeshBackend, "gateway-class": withGateways(testGatewayClass),
		"gateway-programmed": withGateways(testProgrammed), "gateway-status": withGateways(testRouteStatus),
		"gateway-restart": withGateways(testGatewayRestart), "gateway-foreign": withGateways(testForeignAccount),
		"gateway-refused":  withGateways(testRefusedRoute),
		"gateway-rejected": withGateways(testRejectedPolicy), "gateway-home-down": withGateways(testGatewayHomeDown), "ingress": withGateways(testIngress),
		"gateway-unlisted": withGateways(testUnlistedPolicies), "gateway-unwritten": withGateways(testUnwrittenPolicy),
		"gateway-consumers": withGateways(testConsumers), "gateway-renewal": withGateways(testBadRenewal),
		"ingress-self-signed": withGateways(testSelfSigned), "external-names": testExternalNames,
		"ingress-canary": withGateways(testUnreadyCanary), "canary-order": withGateways(testCanaryOrder),
		"canary-patience": testCanaryPatience, "renamed-port": withGateways(testRenamedPort), "renamed-mesh-port": testRenamedMeshPort,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newFixture(t, conn, name))
		})
	}
}

func testLifecycle(f *fixture) {
	_, _, pod := f.web()
	ctx := f.t.Context()
	f.pod("web-2", "", "app: web", "web", "web")

	pod.Labels["version"], pod.Finalizers = "2", []string{"example.test/keep"}
	f.check(f.live.Update(ctx, pod))
	pod.Status.Conditions[0].Status = corev1.ConditionFalse
	f.check(f.live.Status().Update(ctx, pod))
	f.expectAtOnce(webBinding, webService, webFrontend, strings.Replace(webInstance, "PASSING", "CRITICAL", 1))

	pod.Status.Conditions[0].Status = corev1.ConditionTrue
	f.check(f.live.Status().Update(ctx, pod))
	f.remove(pod)
	f.expectAtOnce(webBinding, webService, webFrontend, webInstance+" draining=true")
	f.expect(webBinding, webService, webFrontend, webInstance+" draining=true")

	f.check(f.live.Get(ctx, kube.ObjectKeyFromObject(pod), pod))
	pod.Status.Phase = corev1.PodFailed
	f.check(f.live.Status().Update(ctx, pod))
	f.expectAtOnce(webBinding, webService, webFrontend)
}

func testIdentity(f *fixture) {
	_, _, pod := f.web()
	f.account("other")
	f.account("supercluster-auth")
	f.pod("claims", "127.0.1.2", "app: web", "other", "web")
	f.pod("plain", "127.0.1.3", "app: web", "other", "")
	f.pod("labels", "127.0.1.4", "app: web", "other", "other")
	f.remove(pod)
	unbound := []string{"binding [other] shop/other", webBinding, webService, webFrontend}
	f.expect(unbound...)
	f.expectEvent("namespaces: [shop], services: [web], subjects: [{kubernetes: {cluster: identity, account: shop/other}}]")
	f.expectEvent("WrongService The pod runs as other")
	if n := strings.Count(f.allEvents(), catalog.NoSidecar); n != 1 {
		f.t.Errorf("%d events for one pod without a sidecar", n)
	}

	subjects := f.subjects("shop", "other")
	f.put(&pb.Resource{Value: &pb.Resource_Binding{Binding: &pb.Binding{Tenant: f.Tenant, Name: "own", Services: []string{"web"}, Subjects: subjects}}})
	f.expectAtOnce(append(unbound,
		"instance web/claims 127.0.1.2:8080 map[] sidecar=15008 a PASSING", "instance web/plain 127.0.1.3:8080 map[] sidecar=0 a PASSING",
		"instance web/labels 127.0.1.4:8080 map[] sidecar=15008 a PASSING as other")...)
	f.check(f.region.delete(f.t.Context(), "binding", "", "own", 0))
	f.expect(append(unbound, "instance web/labels 127.0.1.4:8080 map[] sidecar=15008 a PASSING as other")...) // it needs no binding to stay
}

func testPorts(f *fixture) {
	f.account("web")
	f.service("alias", "192.0.2.2", "app: web", "{name: a, port: 81, targetPort: main}, {name: grpc-api, port: 91}")
	f.service("web", "192.0.2.1", "app: web", "{name: grpc-api, port: 9, targetPort: 90}, {name: http, port: 80, targetPort: main},"+
		"{name: dns, port: 53, protocol: UDP}, {name: new, port: 5, targetPort: absent}, {name: bad, port: 15008}")
	f.service("all", "192.0.2.3", "tier: t", "{port: 9100}")
	f.service("manual", "192.0.2.4", "", "{port: 443}")
	f.pod("web-1", "127.0.1.1", "app: web, tier: t", "web", "web")
	f.expect(webBinding, "service web HTTP grpc-api=9/GRPC grpc-api-91=91/GRPC http=80/HTTP new=0/TCP port-9100=9100/TCP",
		"frontend web [192.0.2.1] web 5=new 9=grpc-api 80=", "frontend alias [192.0.2.2] web 81= 91=grpc-api-91",
		"instance web/web-1 127.0.1.1:8080 map[grpc-api:90 grpc-api-91:91 http:8080 port-9100:9100] sidecar=15008 a PASSING",
		"service alias HTTP a=81/HTTP grpc-api=91/GRPC",
		"instance alias/web-1 127.0.1.1:8080 map[a:8080 grpc-api:91] sidecar=15008 a PASSING as web",
		"service all TCP", "frontend all [192.0.2.3] all 9100=", "instance all/web-1 127.0.1.1:9100 map[] sidecar=15008 a PASSING as web")
	f.expectEvent("InvalidPort Port 15008")
}

func testHeadless(f *fixture) {
	f.account("db")
	f.service("db", "None", "app: db", "")
	pod := f.pod("db-0", "127.0.1.1", "app: db", "db", "db")
	pod.Status.Conditions = nil
	f.check(f.live.Status().Update(f.t.Context(), pod))
	f.expect("binding [db] shop/db", "service db TCP gossip=7000/TCP main=8080/TCP",
		"instance db/db-0 127.0.1.1:8080 map[gossip:7000 main:8080] sidecar=15008 a CRITICAL")
}

func testReusedAddress(f *fixture) {
	f.web()
	f.pod("web-0", "127.0.1.1", "app: web", "web", "web")
	f.expectAtOnce(webBinding, webService, webFrontend, strings.Replace(webInstance, "web-1", "web-0", 1))
	other := create(f, &corev1.Pod{}, "{metadata: {namespace: other, name: p}, status: {podIP: 127.0.1.1}}")
	f.await(func() error {
		for _, request := range f.affected(f.t.Context(), other) {
			f.must(f.Reconcile(f.t.Context(), request))
		}
		return nil
	}, []string{webBinding, webService, webFrontend})
}

func testRestart(f *fixture) {
	account, service, pod := f.web()
	written := f.written
	f.restart()
	if f.expect(webBinding, webService, webFrontend, webInstance); f.written != written {
		f.t.Error("a restart caused writes")
	}
	f.remove(account, service, pod, f.shop)
	f.restart()
	f.expect()
}

// withoutPods fails to list pods.
type withoutPods struct{ kube.Reader }

var errDown = fault.New(fault.Unavailable, "down")

func (w withoutPods) List(ctx context.Context, list kube.ObjectList, options ...kube.ListOption) error {
	if _, ok := list.(*corev1.PodList); ok {
		return errDown
	}
	return w.Reader.List(ctx, list, options...)
}

func failing[T any](request any) error {
	if _, ok := request.(T); ok {
		return errDown
	}
	return nil
}

func testFailedReads(f *fixture) {
	account, _, _ := f.web()
	written := f.written
	f.remove(account)
	for i, breakRead := range []func(){
		func() { f.cache = withoutPods{f.live} },
		func() { f.fail = failing[*pb.ListInstancesRequest] },
		func() { f.fail = failing[*pb.CheckAccessRequest] },
	} {
		f.restart()
		breakRead()
		if err := f.resync(); err == nil || f.written != written {
			f.t.Errorf("case %d: error %v after %d writes", i, err, f.written-written)
		}
	}
}

func testRefill(f *fixture) {
	f.web()
	ctx := f.t.Context()
	f.must(f.region.registry.DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{Tenant: f.Tenant, Namespace: "shop", Service: "web", Id: "web-1"}))
	for _, r := range [][3]string{{"frontend", "shop", "web"}, {"service", "shop", "web"}, {"binding", "", f.bindingName("shop", "web")}, {"namespace", "", "shop"}} {
		f.check(f.region.delete(ctx, r[0], r[1], r[2], 0))
	}
	f.must(f.region.logins.DeleteIssuer(ctx, &pb.DeleteIssuerRequest{Name: f.cluster}))
	f.expect(webBinding, webService, webFrontend, webInstance)
	f.must(f.region.logins.GetIssuer(ctx, &pb.GetIssuerRequest{Name: f.cluster}))
}

func testOwnership(f *fixture) {
	account, service, pod := f.web()
	binding := f.stored().bindings[f.bindingName("shop", "web")]
	binding.Services = []string{"db"}
	f.put(&pb.Resource{Value: &pb.Resource_Binding{Binding: binding}})
	edited := f.stored().services["web"]
	edited.FailClosed, edited.Protocol = false, pb.Protocol_PROTOCOL_TCP
	f.put(&pb.Resource{Value: &pb.Resource_Service{Service: edited}})
	f.put(&pb.Resource{Value: &pb.Resource_Service{Service: &pb.Service{
		Tenant: f.Tenant, Namespace: "shop", Name: "db", Protocol: pb.Protocol_PROTOCOL_GRPC, Metadata: map[string]string{catalog.OwnerKey: "dc2/" + f.cluster},
	}}})
	db := f.service("db", "192.0.2.2", "app: db", "{port: 5432}")
	f.expect(webBinding, webService, webFrontend, webInstance, "service db GRPC", "frontend db [192.0.2.2] db 5432=")
	f.expectEvent("NotOwned The definition of service db")
	if f.stored().services["web"].GetFailClosed() {
		f.t.Error("the user's setting was overwritten")
	}

	vm := &pb.Instance{Tenant: f.Tenant, Namespace: "shop", Service: "web", Id: "vm", Address: "127.0.2.1", Port: 80, Zone: "b"}
	f.must(f.region.registry.RegisterInstance(f.t.Context(), &pb.RegisterInstanceRequest{Instance: vm}))
	namesake := f.pod("vm", "127.0.1.2", "app: web", "web", "web")
	f.check(f.resync())
	f.expectEvent("already has an instance vm")
	f.remove(account, service, pod, db, namesake)
	f.expect("service db GRPC", webService, "instance web/vm 127.0.2.1:80 map[] sidecar=0 b PASSING")
	f.must(f.region.registry.DeregisterInstance(f.t.Context(), &pb.DeregisterInstanceRequest{Tenant: f.Tenant, Namespace: "shop", Service: "web", Id: "vm"}))
	f.expect("service db GRPC", webService) // it has the user's setting
}

func testHomeDown(f *fixture) {
	_, service, pod := f.web()
	f.fail = func(request any) error {
		if put, _ := request.(*pb.PutResourceRequest); put.GetResource().GetService() != nil {
			return errDown
		}
		return nil
	}
	service.Spec.Ports[0].AppProtocol = new("kubernetes.io/h2c")
	f.check(f.live.Update(f.t.Context(), service))
	f.remove(pod)
	f.pod("web-2", "127.0.1.1", "app: web", "web", "web")
	f.account("db")
	f.service("db", "192.0.2.2", "app: db", "{port: 5432}")
	f.pod("db-0", "127.0.1.2", "app: db", "db", "db")
	replacement := strings.Replace(webInstance, "web-1", "web-2", 1)
	f.expectAtOnce(webBinding, webService, webFrontend, replacement, "binding [db] shop/db")
	f.expectEvent("SyncFailed The definition of web")
	f.fail = nil
	f.expect(webBinding, "service web HTTP2", webFrontend, replacement, "binding [db] shop/db", "service db TCP",
		"frontend db [192.0.2.2] db 5432=", "instance db/db-0 127.0.1.2:5432 map[] sidecar=15008 a PASSING")
}

func (f *fixture) publishedCA() string {
	var m corev1.ConfigMap
	f.check(kube.IgnoreNotFound(f.live.Get(f.t.Context(), kube.ObjectKey{Namespace: "shop", Name: inject.CAConfigMap}, &m)))
	return m.Data[inject.CAKey]
}

func testLabel(f *fixture) {
	_, _, pod := f.web()
	f.shop.Labels = nil
	f.check(f.live.Update(f.t.Context(), f.shop))
	f.restart()
	f.expect(webBinding, webService, webFrontend, webInstance)
	f.remove(pod)
	if f.expect(); f.publishedCA() != "" {
		f.t.Error("the ConfigMap remains")
	}
	f.pod("web-1", "127.0.1.1", "app: web", "web", "web")
	f.expect()
}

func testRotation(f *fixture) {
	account, service, pod := f.web()
	f.keySeed, f.region.current.Load().ca = "next", "second CA"
	f.check(f.resync())
	response, err := f.region.logins.GetIssuer(f.t.Context(), &pb.GetIssuerRequest{Name: f.cluster})
	if f.check(err); !strings.Contains(response.GetIssuer().GetKeys(), f.publicKey()) || f.publishedCA() != "second CA" {
		f.t.Errorf("issuer %v, CA %q", response, f.publishedCA())
	}

	// Another cluster with the same name must not take over.
	f.remove(account, service, pod)
	f.Audience = "other"
	written := f.written
	err = f.resync()
	if f.must(f.Reconcile(f.t.Context(), requestFor("shop"))); !fault.Is(err, fault.Conflict) || f.written != written {
		f.t.Errorf("error %v after %d writes", err, f.written-written)
	}
}

func testSelectorSwitch(f *fixture) {
	_, service, _ := f.web()
	preview := f.service("preview", "192.0.2.2", "app: next", "{port: 80, targetPort: main}")
	f.pod("web-2", "127.0.1.2", "app: next", "web", "web")
	const next = "instance web/web-2 127.0.1.2:8080 map[] sidecar=15008 a "
	f.expect(webBinding, webService, webFrontend, webInstance, next+"CRITICAL", "service preview TCP",
		"frontend preview [192.0.2.2] preview 80=",
		"instance preview/web-2 127.0.1.2:8080 map[] sidecar=15008 a PASSING as web")

	service.Spec.Selector = preview.Spec.Selector
	f.check(f.live.Update(f.t.Context(), service))
	f.remove(preview)
	f.fail = failing[*pb.HeartbeatRequest]
	if err := f.resync(); err == nil || f.stored().instances[instanceKey{"web", "web-1"}] == nil {
		f.t.Errorf("the old instance did not wait for the new one: %v", err)
	}
	f.fail = nil
	f.expect(webBinding, webService, webFrontend, next+"PASSING")
}

func testMigration(f *fixture) {
	f.account("web")
	f.service("web", "192.0.2.1", "app: web", "{port: 80, targetPort: main, appProtocol: http}")
	old := f.pod("old", "127.0.1.2", "app: web", "default", "")
	f.pod("web-1", "127.0.1.1", "app: web", "web", "web")
	f.expect(webBinding, webService, webInstance)
	f.remove(old)
	f.expect(webBinding, webService, webFrontend, webInstance)
}

func testBoundAlias(f *fixture) {
	_, _, pod := f.web()
	f.remove(pod)
	f.account("x")
	f.service("x", "192.0.2.2", "app: web", "{port: 80}")
	f.pod("x", "", "app: web", "x", "x")
	f.expect(webBinding, webService, webFrontend, "binding [x] shop/x", "service x TCP port-main=0/HTTP", "frontend x [192.0.2.2] x 80=")
}
