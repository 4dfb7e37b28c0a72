package controller

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	clientscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/util/jsonpath"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/gateways"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/test/testutil/wait"
)

const gatewayGroup = "gateway.networking.k8s.io"

var gatewayKinds = map[string]string{"GatewayClass": "gatewayclasses", "Gateway": "gateways", "HTTPRoute": "httproutes"}

func kindNamed(kind string) schema.GroupVersionKind {
	version, ok := map[string]string{
		"CustomResourceDefinition": "apiextensions.k8s.io/v1", "Deployment": "apps/v1", "EndpointSlice": "discovery.k8s.io/v1",
		"Ingress": "networking.k8s.io/v1", "IngressClass": "networking.k8s.io/v1",
	}[kind]
	if gatewayKinds[kind] != "" {
		version = gatewayGroup + "/v1"
	} else if !ok {
		version = "v1"
	}
	return schema.FromAPIVersionAndKind(version, kind)
}

// gatewayFixture runs the controller of gateways, and the passes of namespaces that it asks for, in the background.
type gatewayFixture struct {
	*fixture
	conn     grpc.ClientConnInterface
	cluster  kube.WithWatch
	policies gateways.PolicySource
	// notify stands for the manager's informers.
	notify func(*unstructured.Unstructured)
	stop   func()

	// intercept can reject a request to the region, or a read of the cluster, which it receives as "get KIND" or "list KIND".
	intercept atomic.Pointer[func(request any) error]
	// proxies is the region's answer about the proxies of any gateway.
	proxies atomic.Pointer[pb.TrafficStatus]
	// changes counts the controller's writes to both sides.
	changes atomic.Int64
}

func withGateways(test func(*gatewayFixture)) func(*fixture) {
	return func(base *fixture) {
		f := &gatewayFixture{fixture: base, conn: base.ClientConnInterface, notify: func(*unstructured.Unstructured) {}, stop: func() {}}
		scheme := runtime.NewScheme()
		f.check(clientscheme.AddToScheme(scheme))
		builder := fake.NewClientBuilder().WithScheme(scheme).WithIndex(&corev1.Pod{}, byAddress, addressOf)
		for _, name := range []string{"CustomResourceDefinition", "GatewayClass", "Gateway", "HTTPRoute"} {
			kind := kindNamed(name)
			scheme.AddKnownTypeWithName(kind, &unstructured.Unstructured{})
			scheme.AddKnownTypeWithName(kind.GroupVersion().WithKind(name+"List"), &unstructured.UnstructuredList{})
			builder.WithStatusSubresource(objectAt(name + "//"))
		}
		f.cluster = builder.Build()
		f.live, f.gatewayAPI, f.ingress, f.name, f.Image = f.cluster, true, true, "sc", "supercluster:1"
		f.apply("Namespace//shop", "{}")
		f.proxies.Store(&pb.TrafficStatus{Clients: 1, Applied: 1})
		f.reject(func(any) error { return nil })
		defer func() { f.stop() }()
		test(f)
	}
}

func (f *gatewayFixture) reject(intercept func(request any) error) { f.intercept.Store(&intercept) }

// gatewayConn is the controller's connection to the region.
type gatewayConn struct {
	grpc.ClientConnInterface
	f *gatewayFixture
}

func (c gatewayConn) Invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	if err := (*c.f.intercept.Load())(request); err != nil {
		return err
	}
	if response, ok := reply.(*pb.ListTrafficStatusResponse); ok {
		response.Statuses = []*pb.TrafficStatus{c.f.proxies.Load()}
		return nil
	}
	if isWrite(request) {
		c.f.changes.Add(1)
	}
	return c.ClientConnInterface.Invoke(ctx, method, request, reply, opts...)
}

// client returns the controller's client of the cluster.
func (f *gatewayFixture) client() kube.WithWatch {
	// The fake ignores the resource version of a watch, so each watch starts before its list.
	var watches sync.Map
	kindOf := func(o runtime.Object) string {
		return strings.TrimSuffix(o.GetObjectKind().GroupVersionKind().Kind, "List")
	}
	return interceptor.NewClient(f.cluster, interceptor.Funcs{
		Get: func(ctx context.Context, c kube.WithWatch, key kube.ObjectKey, o kube.Object, options ...kube.GetOption) error {
			if err := (*f.intercept.Load())("get " + kindOf(o)); err != nil {
				return err
			}
			return c.Get(ctx, key, o, options...)
		},
		List: func(ctx context.Context, c kube.WithWatch, list kube.ObjectList, options ...kube.ListOption) error {
			if err := (*f.intercept.Load())("list " + kindOf(list)); err != nil {
				return err
			}
			w, err := c.Watch(ctx, list)
			if watches.Store(kindOf(list), w); err != nil {
				return err
			}
			return c.List(ctx, list, options...)
		},
		Watch: func(_ context.Context, _ kube.WithWatch, list kube.ObjectList, _ ...kube.ListOption) (watch.Interface, error) {
			w, _ := watches.Load(kindOf(list))
			return w.(watch.Interface), nil
		},
		Create: func(ctx context.Context, c kube.WithWatch, o kube.Object, options ...kube.CreateOption) error {
			f.changes.Add(1)
			return c.Create(ctx, o, options...)
		},
		Delete: func(ctx context.Context, c kube.WithWatch, o kube.Object, options ...kube.DeleteOption) error {
			f.changes.Add(1)
			return c.Delete(ctx, o, options...)
		},
		Apply: func(ctx context.Context, c kube.WithWatch, o runtime.ApplyConfiguration, options ...kube.ApplyOption) error {
			f.changes.Add(1)
			return c.Apply(ctx, o, options...)
		},
		SubResourcePatch: func(ctx context.Context, c kube.Client, _ string, o kube.Object, p kube.Patch, options ...kube.SubResourcePatchOption) error {
			f.changes.Add(1)
			return c.Status().Patch(ctx, o, p, options...)
		},
	})
}

// start replaces the running controller with a new one.
func (f *gatewayFixture) start() {
	f.stop()
	f.restart()
	f.region.current.Store(&connection{ClientConnInterface: gatewayConn{f.conn, f}, ca: "first CA"})
	r, queue := f.reconciler, workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[ctrl.Request]())
	g := r.newGateways(f.client())
	if f.policies != nil {
		g.UsePolicies(f.policies)
	}
	f.check(f.resync())
	ctx, cancel := context.WithCancel(f.t.Context())
	f.check(r.demands.start(ctx, queue))
	var running sync.WaitGroup
	running.Go(func() { _ = g.Start(ctx) }) // it never fails
	running.Go(func() {
		for request, done := queue.Get(); !done; request, done = queue.Get() {
			if _, err := r.Reconcile(ctx, request); err != nil {
				queue.AddRateLimited(request)
			}
			queue.Done(request)
		}
	})
	f.notify = func(o *unstructured.Unstructured) {
		if o.GetKind() == "Service" || o.GetKind() == "EndpointSlice" {
			queue.Add(requestFor(o.GetNamespace()))
		}
		if o.GetKind() == "Service" {
			g.Changed(gatewayapi.Reference{Kind: "Service", Namespace: o.GetNamespace(), Name: o.GetName()})
		}
		if o.GetKind() == "EndpointSlice" { // it is named like its Service
			g.Changed(gatewayapi.Reference{Kind: gateways.EndpointsKind, Namespace: o.GetNamespace(), Name: o.GetName()})
		}
	}
	f.stop = func() {
		cancel()
		queue.ShutDown()
		running.Wait()
	}
}

// objectAt returns an empty object for KIND/NAMESPACE/NAME.
func objectAt(path string) *unstructured.Unstructured {
	parts, o := strings.Split(path, "/"), &unstructured.Unstructured{}
	o.SetGroupVersionKind(kindNamed(parts[0]))
	o.SetNamespace(parts[1])
	o.SetName(parts[2])
	return o
}

// apply creates an object, or merges fields into it, as a user or another controller would.
func (f *gatewayFixture) apply(path, text string) {
	f.t.Helper()
	ctx, o := f.t.Context(), objectAt(path)
	if f.cluster.Get(ctx, kube.ObjectKeyFromObject(o), o) != nil {
		f.created++
		f.check(yaml.Unmarshal([]byte(text), &o.Object))
		empty := objectAt(path)
		o.SetGroupVersionKind(empty.GroupVersionKind())
		o.SetNamespace(empty.GetNamespace())
		o.SetName(empty.GetName())
		o.SetUID(types.UID(fmt.Sprint(f.created)))
		o.SetGeneration(1)
		if f.check(f.cluster.Create(ctx, o)); !strings.Contains(text, "status:") {
			f.notify(o)
			return
		}
	} else if strings.HasPrefix(text, "spec:") {
		text += fmt.Sprintf("\nmetadata: {generation: %d}", o.GetGeneration()+1)
	}
	patch, err := yaml.YAMLToJSON([]byte(text))
	if f.check(err); strings.Contains(text, "status:") {
		f.check(f.cluster.Status().Patch(ctx, o, kube.RawPatch(types.MergePatchType, patch)))
	} else {
		f.check(f.cluster.Patch(ctx, o, kube.RawPatch(types.MergePatchType, patch)))
	}
	f.notify(o)
}

// field evaluates a JSONPath template, or returns "absent".
func (f *gatewayFixture) field(path, template string) string {
	f.t.Helper()
	o, parser := objectAt(path), jsonpath.New("").AllowMissingKeys(true)
	if f.cluster.Get(f.t.Context(), kube.ObjectKeyFromObject(o), o) != nil {
		return "absent"
	}
	var text strings.Builder
	f.check(parser.Parse(template))
	f.check(parser.Execute(&text, o.Object))
	return text.String()
}

func (f *gatewayFixture) eventually(want string, get func() string) {
	f.t.Helper()
	f.check(wait.Poll(f.t.Context(), time.Minute, 20*time.Millisecond, func() error {
		if got := get(); got != want {
			return fmt.Errorf("got %q, want %q; events:\n%s", got, want, f.allEvents())
		}
		return nil
	}))
}

func (f *gatewayFixture) expectField(path, template, want string) {
	f.t.Helper()
	f.eventually(want, func() string { return f.field(path, template) })
}

// reason returns the template for the reason of a condition in a part of the status.
func reason(part, condition string) string {
	return "{.status" + part + `.conditions[?(@.type=="` + condition + `")].reason}`
}

func (f *gatewayFixture) documents(kind, namespace string) []*pb.Resource {
	all, err := f.region.list(f.t.Context(), kind, namespace, "")
	f.check(err)
	return all
}

func (f *gatewayFixture) expectDocuments(kind, namespace string, count int) {
	f.t.Helper()
	f.eventually(fmt.Sprint(count), func() string { return fmt.Sprint(len(f.documents(kind, namespace))) })
}

func (f *gatewayFixture) installCRDs(bundle string) {
	for _, plural := range gatewayKinds {
		f.apply("CustomResourceDefinition//"+plural+"."+gatewayGroup, `{metadata: {annotations: {`+gatewayGroup+`/bundle-version: `+bundle+`}},
			spec: {versions: [{name: v1, served: true}]}, status: {conditions: [{type: Established, status: "True"}]}}`)
	}
}

// gateway creates the Gateway edge, and a Service web with one endpoint.
func (f *gatewayFixture) gateway(namespace string) {
	f.apply("Namespace//"+namespace, "{}")
	f.apply("Service/"+namespace+"/web", "spec: {ports: [{port: 80, protocol: TCP}]}")
	f.apply("EndpointSlice/"+namespace+"/web",
		"{metadata: {labels: {kubernetes.io/service-name: web}}, addressType: IPv4, ports: [{port: 8080}], endpoints: [{addresses: [127.0.1.1]}]}")
	f.apply("Gateway/"+namespace+"/edge",
		"spec: {gatewayClassName: supercluster, infrastructure: {labels: {team: a}}, listeners: [{name: http, port: 80, protocol: HTTP}]}")
}

func (f *gatewayFixture) route(namespace, name string) {
	f.apply("HTTPRoute/"+namespace+"/"+name, "spec: {parentRefs: [{name: edge}], hostnames: ["+name+".test], rules: [{backendRefs: [{name: web, port: 80}]}]}")
}

// run gives a fleet a ready pod and an address.
func (f *gatewayFixture) run(fleet string) {
	f.expectField("Deployment/"+fleet, "{.kind}", "Deployment")
	f.apply("Deployment/"+fleet, "status: {readyReplicas: 1}")
	f.apply("Service/"+fleet, "status: {loadBalancer: {ingress: [{ip: 192.0.2.9}]}}")
}
