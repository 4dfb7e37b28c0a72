package custom

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/kubekinds"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

func TestController(t *testing.T) {
	offset, err := procs.FreeDevOffset(1)
	if err != nil {
		t.Fatal(err)
	}
	dev, err := procs.GroupFor(t).Start("dev", need.Server(t), "dev", fmt.Sprint("--port-offset=", offset))
	if err != nil {
		t.Fatal(err)
	}
	wait.For(t, 2*time.Minute, "the region", func() bool { return strings.Contains(dev.Output(), "ready in") })
	conn, err := client.New(client.Config{Servers: []string{fmt.Sprint("127.0.0.1:", 8502+offset)}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	for name, test := range map[string]func(*fixture){
		"examples": testExamples, "lifecycle": testLifecycle, "conflicts": testConflicts, "confinement": testConfinement, "definition": testDefinition,
		"incomplete": testIncompleteList, "unreachable": testUnreachable, "gateways": testGateways, "services": testServices, "secrets": testSecrets,
		"waiting": testWaitingPolicies, "source": testGatewaySource, "bindings": testBindings, "consumers": testConsumers,
		"enforced": testEnforced, "renamed": testRenamed, "read-only": testReadOnly,
		"invalid-deny": testInvalidDeny, "invalid-mesh": testInvalidMeshPolicy, "invalid-before": testInvalidBeforeUpgrade,
		"invalid-outage": testInvalidDuringOutage,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newFixture(t, conn, name))
		})
	}
}

const (
	allowWeb    = "{source: web, destination: orders, action: allow}"
	internal    = "allow: [{clients: [10.0.0.0/8]}]"
	forService  = "{target: {kind: Service, name: web}, "
	badNetworks = "allow: [{clients: [10.0.0.0/80]}]"
)

// testExamples applies the example of each kind's reference page.
func testExamples(f *fixture) {
	var kinds []string
	for _, kind := range kubekinds.All() {
		if kind.UsesSecrets() || kind.Record == record.KindBinding { // their specs differ from the documents
			continue
		}
		text, err := os.ReadFile("../../../docs/reference/kinds/examples/" + kind.Record.Name() + ".yaml")
		f.check(err)
		var spec map[string]any
		f.check(yaml.Unmarshal([]byte(strings.ReplaceAll(string(text), " on:", ` "on":`)), &spec))
		name := spec["name"].(string)
		if delete(spec, "kind"); !kind.Named {
			delete(spec, "name")
		}
		delete(spec, "rollout")
		text, err = json.Marshal(spec)
		f.check(err)
		f.accept(kind.Name, strings.ReplaceAll(name, "/", "-"), string(text))
		if kinds = append(kinds, kind.Name); f.stored(kind.Record.Name(), name) == nil {
			f.t.Errorf("%s %s has no record", kind.Name, name)
		}
	}
	f.restartQuietly(kinds...)
}

func testLifecycle(f *fixture) {
	f.accept("AccessPolicy", "p", forService+internal+"}")
	before := f.stored("access", "p").GetAccess().GetMeta().GetModifyRevision()
	for spec, want := range map[string]string{
		badNetworks: "False Invalid: allow[0].clients[0]", "allow: []": "allow is empty", "allow: null": "allow has no value", "alow: []": `did you mean "allow"`,
	} {
		f.apply("AccessPolicy", "p", forService+spec+"}")
		f.expect("AccessPolicy", "p", want)
		f.expect("AccessPolicy", "p", "reject all requests, and for other callers the previous version stays in effect")
	}
	f.restartQuietly("AccessPolicy")
	if got := f.stored("access", "p").GetAccess().GetMeta().GetModifyRevision(); got != before {
		f.t.Fatalf("an invalid update took the policy from revision %d to %d", before, got)
	}
	f.apply("AccessPolicy", "p", forService+"jwt: {issuer: 'https://id.example', keys: {service: keys}}}")
	f.expect("AccessPolicy", "p", "jwt has no audiences")
	f.restartQuietly("AccessPolicy")
	f.remove("AccessPolicy", "p")
	f.until("the deletion", func() bool { return f.stored("access", "p") == nil })

	f.accept("Intention", "i", allowWeb)
	f.write(registry.ResourceOf(record.KindIntention, &pb.Intention{
		Tenant: f.Tenant, Namespace: "shop", Name: "i", Source: "*", Destination: "orders", Action: pb.IntentionAction_INTENTION_ACTION_ALLOW,
	}))
	if f.check(f.resync("Intention")); f.stored("intention", "i").GetIntention().GetSource() != "web" {
		f.t.Error("a manual edit was not reverted")
	}
	f.remove("Intention", "i")
	f.start(0)
	f.until("the deletion after a restart", func() bool { return f.stored("intention", "i") == nil })
}

func testConflicts(f *fixture) {
	f.accept("ConfigEntry", "first", "{name: a/b, value: one}")
	f.apply("ConfigEntry", "second", "{name: a/b, value: two}")
	f.expect("ConfigEntry", "second", "False Conflicted: the ConfigEntry first")
	f.write(registry.ResourceOf(record.KindConfig, &pb.Config{Tenant: f.Tenant, Namespace: "shop", Name: "users", Value: []byte("user")}))
	f.apply("ConfigEntry", "users", "{value: resource}")
	f.expect("ConfigEntry", "users", "False Conflicted")
	f.remove("ConfigEntry", "users")
	f.remove("ConfigEntry", "first")
	f.expect("ConfigEntry", "second", "True")
	f.check(f.resync("ConfigEntry"))
	if got := fmt.Sprintf("%s %s", f.stored("config", "a/b").GetConfig().GetValue(), f.stored("config", "users").GetConfig().GetValue()); got != "two user" {
		f.t.Errorf("the values are %s", got)
	}

	f.start(0)
	f.accept("AccessPolicy", "old", forService+internal+"}")
	f.apply("AccessPolicy", "new", forService+internal+"}")
	f.expect("AccessPolicy", "new", "False Conflicted: the target already has the policy old")
	f.remove("AccessPolicy", "old")
	f.expect("AccessPolicy", "new", "True")
}

func testConfinement(f *fixture) {
	for _, c := range []struct{ kind, spec, want string }{
		{"Intention", "{namespace: other, source: web, destination: orders, action: allow}", "namespace: cannot be set"},
		{"Intention", "{tenant: default, source: web, destination: orders, action: allow}", "tenant: cannot be set"},
		{"Intention", "{kind: binding}", "kind: cannot be set"},
		{
			"TransformPolicy", "{target: {kind: namespace}, error_pages: [{statuses: [503], body: a, from: {service: a, namespace: other}}]}",
			"error_pages.from.namespace",
		},
		{"AccessPolicy", "{target: {kind: tenant}, " + internal + "}", "cannot apply to the whole tenant"},
		{"AccessPolicy", "{target: {kind: HTTPRoute, name: a, namespace: other}, " + internal + "}", `unknown field "namespace"`},
		{"AccessPolicy", "{target: {kind: Service, name: a, section: b}, " + internal + "}", "target.section"},
		{"AccessPolicy", "{target: {kind: Gateway, name: a, section: b}, " + internal + "}", "only valid for an HTTPRoute"},
		{"AccessPolicy", "{target: {kind: Gateway, name: a}, rollout: {}, " + internal + "}", "rollout: is not supported"},
		{"MeshPolicy", "{target: {kind: Gateway, name: a}, mtls: strict}", "target"},
		{"WAFPolicy", forService + "service: waf.other}", "NAME.shop"},
		{"WorkloadBinding", "{roles: [admin], " + forWeb, "controller.bindingRoles"},
		{"WorkloadBinding", "{services: [a], namespaces: [other], " + forWeb, "namespaces: cannot be set"},
		{"WorkloadBinding", "{services: [a], regions: [dc2], " + forWeb, "regions: cannot be set"},
		{"WorkloadBinding", "{services: [a], tenant: '*', " + forWeb, "tenant: cannot be set"},
		{"WorkloadBinding", "{services: [a], subjects: [{token: ci}]}", "ServiceAccount of this namespace"},
		{"WorkloadBinding", "{services: [a], subjects: [{kubernetes: {account: shop2/web}}]}", "ServiceAccount of this namespace"},
		{"WorkloadBinding", "{services: [a], subjects: [{kubernetes: {account: web, cluster: b}}]}", "ServiceAccount of this namespace"},
		{"WorkloadBinding", "{services: ['*'], " + forWeb, "services[0]"},
		{"Consumer", "{secret_name: other/a}", "must be the name of a Secret"},
		{"Consumer", "{secret_name: a, password_hash: x}", "password_hash: cannot be set"},
		{"Consumer", "{secret_name: a, keys: [{name: a, hash: x}]}", "keys[0].hash: cannot be set"},
		{"Consumer", "{secret_name: a, keys: [{name: password}]}", "keys[0].name"},
		{"Consumer", "{secret_name: a, keys: [{name: a}, {name: a}]}", "same name"},
		{"TLSCertificate", "{chain: a, key: b}", "chain: cannot be set"},
		{"TLSCertificate", "{secret_name: other/tls}", "must be the name of a Secret"},
		{"TLSCertificate", "{acme: {hosts: [a.example], accept_terms: true, directory: 'https://127.0.0.1:1/'}}", "loopback"},
	} {
		f.apply(c.kind, "x", c.spec)
		f.expect(c.kind, "x", "False Invalid")
		f.expect(c.kind, "x", c.want)
		if got := admit(f.t, c.kind, c.spec, ""); !strings.HasPrefix(got, "denied") || !strings.Contains(got, c.want) {
			f.t.Errorf("%s %s: the webhook says %q, want %q", c.kind, c.spec, got, c.want)
		}
	}
}

// testDefinition deletes a definition as Kubernetes does: first its resources, and then the definition itself.
func testDefinition(f *fixture) {
	f.accept("AccessPolicy", "stored", forService+internal+"}")
	f.apply("AccessPolicy", "handed", "{target: {kind: Ingress, name: a}, "+internal+"}")
	f.expectPolicies("handed:Ingress/a/:false stored:Service/web/:false")
	name := f.kind("AccessPolicy").Definition()
	f.put(f.cluster.Resource(definitions), "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: "+name+", deletionTimestamp: '2030-01-01T00:00:00Z'}}")
	f.remove("AccessPolicy", "handed")
	f.remove("AccessPolicy", "stored")
	f.until("the events", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		o := f.groups[unit{f.kind("AccessPolicy"), "shop"}].objects["stored"]
		return o == nil || o.deleted
	})
	for range 2 {
		if f.resync("AccessPolicy") == nil || f.stored("access", "stored") == nil {
			f.t.Fatal("the policy went with its definition")
		}
		f.expectPolicies("handed:Ingress/a/:false stored:Service/web/:false")
		_ = f.cluster.Resource(definitions).Delete(f.t.Context(), name, metav1.DeleteOptions{}) // it is gone the second time
	}
}

func testIncompleteList(f *fixture) {
	f.accept("AccessPolicy", "p", forService+internal+"}")
	for failing, unlisted := range map[string]int{"list accesspolicies": 1, "get customresourcedefinitions": 0} {
		f.stop()
		_ = f.in("AccessPolicy").Delete(f.t.Context(), "p", metav1.DeleteOptions{}) // it is gone the second time
		f.failures.Store(0)
		f.failing.Store(failing)
		f.start(unlisted)
		f.check(f.resync("AccessPolicy"))
		if _, err := f.Policies(); err == nil || f.stored("access", "p") == nil {
			f.t.Fatalf("the policies count as complete although the controller cannot %s", failing)
		}
	}
}

func testUnreachable(f *fixture) {
	f.accept("Intention", "kept", allowWeb)
	f.homeDown.Store(true)
	f.apply("Intention", "new", "{source: cart, destination: orders, action: deny}")
	f.expect("Intention", "new", "False RegionUnreachable: the region is down")
	f.regionDown.Store(true)
	if f.resync("Intention") == nil {
		f.t.Error("no error while the region is down")
	}
	f.expect("Intention", "kept", "True")
	f.homeDown.Store(false)
	f.regionDown.Store(false)
	f.check(f.resync("Intention"))
	f.expect("Intention", "new", "True")
}

func testWaitingPolicies(f *fixture) {
	f.accept("Intention", "first", allowWeb) // creates the namespace
	f.homeDown.Store(true)
	f.apply("LimitPolicy", "limit", forService+"rates: [{requests: 10, per: 1s}]}")
	f.expect("LimitPolicy", "limit", "False RegionUnreachable")
	f.apply("AccessPolicy", "access", forService+internal+"}")
	f.expect("AccessPolicy", "access", "reject all requests")
	f.expectPolicies("access:Service/web/:true limit:Service/web/:false")
}

func testGatewaySource(f *fixture) {
	for source, warns := range map[string]bool{"edge/gateway:edge": true, "edge/gateway:edge-89448e": false, "web": false} {
		o := &object{unit: unit{f.kind("Intention"), "shop"}, record: "i"}
		p := f.prepare(o, map[string]any{"source": source, "destination": "orders", "action": "allow"})
		if p.invalid != "" || strings.Contains(fmt.Sprint(p.warnings), "NAME-HASH") != warns {
			f.t.Errorf("%s: %+v", source, p)
		}
	}
}

func testGateways(f *fixture) {
	const target = "{target: {kind: HTTPRoute, name: shop.example, section: api}, "
	f.expectPolicies("")
	wakes := f.wakes.Load()
	f.apply("AccessPolicy", "p", target+internal+"}")
	f.expectPolicies("p:HTTPRoute/shop.example/api:false")
	all, _ := f.Policies()
	if m := all[0].Message.(*pb.Access); m.GetName() != "" || m.GetTarget() != nil || len(m.GetAllow()) != 1 || f.wakes.Load() == wakes {
		f.t.Errorf("policy %+v after %d wake-ups", all[0], f.wakes.Load()-wakes)
	}
	for generation, reason := range []string{"Outdated", "Current", "Early"} {
		f.SetStatuses(map[gatewayapi.Reference]*gatewayapi.Status{
			all[0].Reference: {Generation: int64(generation), Conditions: []gatewayapi.Condition{{Type: accepted, True: true, Reason: reason}}},
		})
	}
	f.check(f.resync("AccessPolicy"))
	f.expect("AccessPolicy", "p", "True Current")
	f.restartQuietly("AccessPolicy")
	if f.stored("access", "p") != nil {
		f.t.Error("the policy has a record of its own")
	}
	f.apply("AccessPolicy", "p", target+badNetworks+"}")
	f.expectPolicies("p:HTTPRoute/shop.example/api:true")
	f.expect("AccessPolicy", "p", "False Invalid")
	f.remove("AccessPolicy", "p")
	f.expectPolicies("")
}

func testServices(f *fixture) {
	f.regionDown.Store(true)
	f.apply("AccessPolicy", "p", forService+internal+"}")
	f.expect("AccessPolicy", "p", "False RegionUnreachable")
	f.must(f.in("AccessPolicy").Patch(f.t.Context(), "p", types.JSONPatchType,
		[]byte(`[{"op": "add", "path": "/status/conditions/-", "value": {"type": "Reviewed", "status": "True"}}]`), metav1.PatchOptions{}))
	f.start(0)
	unwritten, changed := f.Unwritten()
	f.regionDown.Store(false)
	f.expect("AccessPolicy", "p", "True Accepted")
	if now, _ := f.Unwritten(); !unwritten["shop"] || len(now) > 0 {
		f.t.Fatalf("unwritten: %v before the write, and %v after it", unwritten, now)
	}
	<-changed
	if all, _ := f.Policies(); len(all[0].Message.(*pb.Access).GetAllow()) != 1 {
		f.t.Errorf("the policy lacks its settings: %v", all[0].Message)
	}
	in, err := f.in("AccessPolicy").Get(f.t.Context(), "p", metav1.GetOptions{})
	if f.check(err); !strings.Contains(fmt.Sprint(in.Object["status"]), "Reviewed") {
		f.t.Errorf("another controller's condition is gone: %v", in.Object["status"])
	}
	f.remove("AccessPolicy", "p")
	f.until("the deletion", func() bool { return f.stored("access", "p") == nil })

	f.apply("AccessPolicy", "p", forService+badNetworks+"}")
	f.expectPolicies("p:Service/web/:true")
	f.accept("AccessPolicy", "p", forService+internal+"}")
	f.expectPolicies("p:Service/web/:false")
	theirs := f.stored("access", "p").GetAccess()
	theirs.Name, theirs.Target.Name, theirs.Meta = "theirs", "db", nil
	f.write(registry.ResourceOf(record.KindAccess, theirs))
	f.apply("AccessPolicy", "second", "{target: {kind: Service, name: db}, "+internal+"}")
	f.expect("AccessPolicy", "second", "False Invalid")
	f.expectPolicies("p:Service/web/:false second:Service/db/:true")
	f.regionDown.Store(true)
	f.start(0)
	f.expectPolicies("p:Service/web/:false second:Service/db/:true")
}

func (f *fixture) secret(name, kind string, data map[string][]byte) {
	f.t.Helper()
	text, err := json.Marshal(data)
	f.check(err)
	f.put(f.cluster.Resource(secrets).Namespace("shop"), fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {namespace: shop, name: %s}, type: %s, data: %s}", name, kind, text))
}

func (f *fixture) keyPair(host string) map[string][]byte {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	f.check(err)
	template := &x509.Certificate{DNSNames: []string{host}, NotAfter: time.Now().Add(time.Hour)}
	chain, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	f.check(err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	f.check(err)
	return map[string][]byte{
		"tls.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: chain}), "tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	}
}

func testSecrets(f *fixture) {
	expectHost := func(want string) {
		f.t.Helper()
		if got := fmt.Sprint(f.stored("certificate", "c").GetCertificate().GetNames()); got != want {
			f.t.Fatalf("the certificate is for %s, want %s", got, want)
		}
	}
	f.secret("tls", "Opaque", f.keyPair("a.example"))
	f.apply("TLSCertificate", "c", "{secret_name: tls}")
	f.expect("TLSCertificate", "c", `no Secret "tls" of type kubernetes.io/tls`)
	for _, host := range []string{"a.example", "b.example"} {
		f.secret("tls", "kubernetes.io/tls", f.keyPair(host))
		f.check(f.resync("TLSCertificate"))
		expectHost("[" + host + "]")
	}
	f.restartQuietly("TLSCertificate")

	f.failing.Store("get secrets")
	if f.resync("TLSCertificate") == nil {
		f.t.Error("no error for an unreadable Secret")
	}
	f.expect("TLSCertificate", "c", "True")
	f.failing.Store("")
	f.check(f.cluster.Resource(secrets).Namespace("shop").Delete(f.t.Context(), "tls", metav1.DeleteOptions{}))
	f.check(f.resync("TLSCertificate"))
	f.expect("TLSCertificate", "c", "the previous version stays in effect")
	expectHost("[b.example]")

	// The region must not contact a CA, so this part ends before the write.
	o := &object{unit: unit{f.kind("TLSCertificate"), "shop"}, record: "acme"}
	f.check(yaml.Unmarshal([]byte("{acme: {hosts: [a.example], accept_terms: true, external_account: {key_id: k, secret_name: eab}}}"), &o.spec))
	var last string
	for _, change := range []string{"first", "second"} {
		key := base64.RawURLEncoding.EncodeToString([]byte(strings.Repeat(change, 8)))
		f.secret("eab", kubekinds.ACMESecretType, map[string][]byte{"secret": []byte(key + "\n")})
		d, err := f.documentOf(f.t.Context(), &group{secrets: map[string]secret{}}, &outcome{object: o})
		if f.check(err); d.GetCertificate().GetAcme().GetExternalAccount().GetSecret() != key || d.Secrets == last {
			f.t.Errorf("document %v with the version %q", d.Resource, d.Secrets)
		}
		last = d.Secrets
	}
}
