package controller

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/inject"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a controller between a fake cluster, which has the namespace shop, and its own tenant of a real region.
type fixture struct {
	*reconciler
	grpc.ClientConnInterface
	t      *testing.T
	shop   *corev1.Namespace
	clock  time.Time
	events *events.FakeRecorder
	// seen has the events so far.
	seen string
	// keySeed determines the cluster's signing key.
	keySeed string
	// fail can reject a call to the region, and written counts the other writes.
	fail    func(request any) error
	written int
	created int
	mu      sync.Mutex
}

func newFixture(t *testing.T, conn grpc.ClientConnInterface, name string) *fixture {
	f := &fixture{t: t, ClientConnInterface: conn, clock: time.Now(), events: events.NewFakeRecorder(1000)}
	f.reconciler = &reconciler{
		settings: &settings{Config: inject.Config{Tenant: name, Audience: name}, namespace: "mesh", region: "dc1", cluster: name, injectValue: "enabled"},
		live:     fake.NewClientBuilder().WithIndex(&corev1.Pod{}, byAddress, addressOf).Build(),
	}
	f.restart()
	f.shop = create(f, &corev1.Namespace{}, "metadata: {name: shop, labels: {supercluster.io/inject: enabled}}")
	create(f, &corev1.Node{}, "metadata: {name: node, labels: {topology.kubernetes.io/zone: a}}")
	return f
}

// restart discards the controller's memory.
func (f *fixture) restart() {
	f.reconciler = &reconciler{
		settings: f.settings, region: newRegion(f.settings), cache: f.live, live: f.live, recorder: f.events, now: func() time.Time { return f.clock },
		fetch: func(_ context.Context, path string) ([]byte, error) {
			if strings.HasSuffix(path, "jwks") {
				return []byte(`{"keys":[{"kty":"OKP","crv":"Ed25519","x":"` + f.publicKey() + `"}]}`), nil
			}
			return []byte(`{"issuer":"https://127.0.0.1"}`), nil
		},
	}
	f.region.current.Store(&connection{ClientConnInterface: f, ca: "first CA"})
}

func (f *fixture) publicKey() string {
	seed := sha256.Sum256([]byte(f.keySeed))
	return base64.RawURLEncoding.EncodeToString(ed25519.NewKeyFromSeed(seed[:])[ed25519.SeedSize:])
}

// Invoke replaces the controller's deadlines, which a stalled machine could miss.
func (f *fixture) Invoke(_ context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	if f.fail != nil {
		if err := f.fail(request); err != nil {
			return err
		}
	}
	if isWrite(request) {
		f.mu.Lock()
		f.written++
		f.mu.Unlock()
	}
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	return f.ClientConnInterface.Invoke(ctx, method, request, reply, opts...)
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) must(_ any, err error) {
	f.t.Helper()
	f.check(err)
}

func create[T kube.Object](f *fixture, object T, text string) T {
	f.t.Helper()
	f.check(yaml.UnmarshalStrict([]byte(text), object))
	f.created++
	object.SetUID(types.UID(fmt.Sprint(f.created)))
	object.SetCreationTimestamp(metav1.Unix(int64(f.created), 0))
	f.must(slim(object))
	f.check(f.live.Create(f.t.Context(), object))
	return object
}

func (f *fixture) remove(objects ...kube.Object) {
	f.t.Helper()
	for _, object := range objects {
		f.check(f.live.Delete(f.t.Context(), object))
	}
}

func (f *fixture) account(name string) *corev1.ServiceAccount {
	return create(f, &corev1.ServiceAccount{}, "metadata: {namespace: shop, name: "+name+"}")
}

func (f *fixture) service(name, address, selector, ports string) *corev1.Service {
	return create(f, &corev1.Service{}, fmt.Sprintf(
		"{metadata: {namespace: shop, name: %s}, spec: {clusterIP: %s, clusterIPs: [%[2]s], selector: {%s}, ports: [%s]}}", name, address, selector, ports))
}

// pod creates a ready pod, which has a sidecar unless runsAs is empty.
func (f *fixture) pod(name, address, labels, account, runsAs string) *corev1.Pod {
	sidecar := ""
	if runsAs != "" {
		sidecar = "{name: supercluster-proxy, args: [run, --service=" + runsAs + "]}"
	}
	return create(f, &corev1.Pod{}, fmt.Sprintf(`
metadata: {namespace: shop, name: %s, labels: {%s}}
spec:
  nodeName: node
  serviceAccountName: %s
  initContainers: [%s]
  containers: [{name: app, ports: [{name: main, containerPort: 8080}, {name: gossip, containerPort: 7000}]}]
status: {podIP: %q, conditions: [{type: Ready, status: "True"}]}`, name, labels, account, sidecar, address))
}

// web creates a Service with one pod, and waits for its records.
func (f *fixture) web() (*corev1.ServiceAccount, *corev1.Service, *corev1.Pod) {
	f.t.Helper()
	account, service := f.account("web"), f.service("web", "192.0.2.1", "app: web", "{port: 80, targetPort: main, appProtocol: http}")
	pod := f.pod("web-1", "127.0.1.1", "app: web", "web", "web")
	f.expect(webBinding, webService, webFrontend, webInstance)
	return account, service, pod
}

const (
	webBinding  = "binding [web] shop/web"
	webService  = "service web HTTP"
	webFrontend = "frontend web [192.0.2.1] web 80="
	webInstance = "instance web/web-1 127.0.1.1:8080 map[] sidecar=15008 a PASSING"
)

// resync does what the controller does periodically.
func (f *fixture) resync() error {
	f.clock = f.clock.Add(resyncInterval)
	names, err := f.survey(f.t.Context(), true)
	for _, name := range names {
		if _, err := f.Reconcile(f.t.Context(), requestFor(name)); err != nil {
			return err
		}
	}
	return err
}

// expect resynchronizes until the region has exactly these records, and checks that the controller then writes nothing.
func (f *fixture) expect(want ...string) {
	f.t.Helper()
	f.await(f.resync, want)
	written := f.written
	f.must(f.Reconcile(f.t.Context(), requestFor("shop")))
	if f.check(f.resync()); f.written != written {
		f.t.Fatalf("%d writes without a change", f.written-written)
	}
}

// expectAtOnce is like expect, but the controller only reacts to the cluster's event.
func (f *fixture) expectAtOnce(want ...string) {
	f.t.Helper()
	f.await(func() error {
		_, err := f.Reconcile(f.t.Context(), requestFor("shop"))
		return err
	}, want)
}

func (f *fixture) await(step func() error, want []string) {
	f.t.Helper()
	slices.Sort(want)
	f.check(wait.Poll(f.t.Context(), time.Minute, 200*time.Millisecond, func() error {
		if err := step(); err != nil {
			return err
		}
		if got, events := f.records(), f.allEvents(); !slices.Equal(got, want) {
			return fmt.Errorf("records:\n%s\nwant:\n%s\nevents:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"), events)
		}
		return nil
	}))
}

func (f *fixture) stored() *records {
	have, err := f.readRegion(f.t.Context(), "shop")
	f.check(err)
	return have
}

func (f *fixture) records() []string {
	var lines []string
	have := f.stored()
	for _, b := range have.bindings {
		lines = append(lines, fmt.Sprintf("binding %v %s", b.GetServices(), b.GetSubjects()[0].GetKubernetes().GetAccount()))
	}
	for name, s := range have.services {
		line := fmt.Sprintf("service %s %v", name, s.GetProtocol())
		for _, p := range s.GetPorts() {
			line += fmt.Sprintf(" %s=%d/%v", p.GetName(), p.GetPort(), p.GetProtocol())
		}
		lines = append(lines, strings.ReplaceAll(line, "PROTOCOL_", ""))
	}
	for name, front := range have.frontends {
		line := fmt.Sprintf("frontend %s %v %s", name, front.GetAddresses(), front.GetService())
		for _, p := range front.GetPorts() {
			line += fmt.Sprintf(" %d=%s", p.GetPort(), p.GetName())
		}
		lines = append(lines, line)
	}
	for key, in := range have.instances {
		line := fmt.Sprintf("instance %s/%s %s:%d %v sidecar=%d %s %v draining=%v",
			key.service, key.id, in.GetAddress(), in.GetPort(), in.GetPorts(), in.GetSidecarPort(), in.GetZone(), in.GetHealth(), in.GetDraining())
		if in.GetIdentity() != "" {
			line += " as " + in.GetIdentity()
		}
		lines = append(lines, strings.NewReplacer("HEALTH_", "", " draining=false", "").Replace(line))
	}
	slices.Sort(lines)
	return lines
}

func (f *fixture) allEvents() string {
	for len(f.events.Events) > 0 {
		f.seen += <-f.events.Events + "\n"
	}
	return f.seen
}

func (f *fixture) expectEvent(text string) {
	f.t.Helper()
	if !strings.Contains(f.allEvents(), text) {
		f.t.Errorf("no event has %q:\n%s", text, f.seen)
	}
}

// put writes a resource as a user would.
func (f *fixture) put(resource *pb.Resource) {
	f.t.Helper()
	f.must(f.region.resources.PutResource(f.t.Context(), &pb.PutResourceRequest{Resource: resource}))
}
