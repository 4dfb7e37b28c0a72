package custom

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/fake"
	kubetesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/yaml"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/owned"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/kubekinds"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) {
	log.SetLogger(logr.Discard())
	goleak.VerifyTestMain(m)
}

// fixture is a running controller between a fake cluster and its own tenant of a real region.
type fixture struct {
	*Controller
	grpc.ClientConnInterface
	t       *testing.T
	cluster *fake.FakeDynamicClient
	api     pb.ResourceServiceClient
	stop    func()
	created int

	// skew is added to the controller's clock.
	skew atomic.Int64
	// writes counts those to the region and the statuses, and watches those that have started.
	writes, watches, wakes atomic.Int64
	regionDown, homeDown   atomic.Bool
	// failing is a verb and a resource that the cluster rejects, and failures counts the attempts.
	failing  atomic.Value
	failures atomic.Int64
	// unguarded is the result of Config.Unguarded.
	unguarded atomic.Value
}

func newFixture(t *testing.T, conn grpc.ClientConnInterface, tenant string) *fixture {
	lists := map[schema.GroupVersionResource]string{}
	for _, kind := range kubekinds.All() {
		lists[resourceOf(kind)] = kind.Name + "List"
	}
	f := &fixture{t: t, ClientConnInterface: conn, api: pb.NewResourceServiceClient(conn), stop: func() {}}
	f.cluster = fake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), lists)
	f.cluster.PrependReactor("*", "*", func(a kubetesting.Action) (bool, runtime.Object, error) {
		if f.failing.Load() == a.GetVerb()+" "+a.GetResource().Resource {
			f.failures.Add(1)
			return true, nil, fmt.Errorf("cannot %s", f.failing.Load())
		}
		if a.GetSubresource() == "status" {
			f.writes.Add(1)
		}
		return false, nil, nil
	})
	f.cluster.PrependWatchReactor("*", func(a kubetesting.Action) (bool, watch.Interface, error) {
		defer f.watches.Add(1)
		w, err := f.cluster.Tracker().Watch(a.GetResource(), a.GetNamespace())
		return true, w, err
	})
	for _, kind := range kubekinds.All() {
		f.put(f.cluster.Resource(definitions), "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: "+kind.Definition()+"}}")
	}
	f.write(registry.ResourceOf(record.KindTenant, &pb.Tenant{Name: tenant}))
	f.Controller = New(Config{
		Cluster: f.cluster, Region: f, Owner: "dc1/test", Tenant: tenant, ClusterName: "test", BindingRoles: []string{"reader", "missing"},
		Unguarded: func(context.Context, string, string) (string, error) {
			why, _ := f.unguarded.Load().(string)
			return why, nil
		},
		Now: func() time.Time { return time.Now().Add(time.Duration(f.skew.Load())) },
	})
	t.Cleanup(func() { f.stop() })
	f.start(0)
	return f
}

// start runs a new controller, and waits for its watches, because the fake cluster does not replay events.
func (f *fixture) start(unlisted int) {
	f.stop()
	f.watches.Store(0)
	c, done := New(f.Config), make(chan error)
	c.OnChange(func() { f.wakes.Add(1) })
	ctx, cancel := context.WithCancel(context.Background())
	go func() { done <- c.Start(ctx) }()
	f.Controller, f.stop = c, func() {
		cancel()
		f.check(<-done)
		f.stop = func() {}
	}
	f.until("the watches", func() bool { return int(f.watches.Load()) == len(c.kinds)-unlisted })
	f.until("the lists", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.listed) == len(c.kinds) || f.failures.Load() > 0
	})
}

// Invoke replaces the controller's deadlines, which a stalled machine could miss.
func (f *fixture) Invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	w, ok := request.(interface{ GetOptions() *pb.WriteOptions })
	write := ok && w.GetOptions() != nil
	if f.regionDown.Load() || write && f.homeDown.Load() {
		return fault.New(fault.Unavailable, "the region is down")
	}
	if write {
		f.writes.Add(1)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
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

func (f *fixture) until(what string, done func() bool) {
	f.t.Helper()
	wait.For(f.t, time.Minute, what, done)
}

func (f *fixture) kind(name string) kubekinds.Kind {
	for _, kind := range kubekinds.All() {
		if kind.Name == name {
			return kind
		}
	}
	panic(name)
}

func (f *fixture) in(kind string) dynamic.ResourceInterface {
	return f.cluster.Resource(resourceOf(f.kind(kind))).Namespace("shop")
}

// put creates or replaces an object, and sets the fields that an API server would.
func (f *fixture) put(api dynamic.ResourceInterface, text string) {
	f.t.Helper()
	o := &unstructured.Unstructured{}
	f.check(yaml.Unmarshal([]byte(text), o))
	f.created++
	o.SetResourceVersion(fmt.Sprint(f.created))
	old, err := api.Get(f.t.Context(), o.GetName(), metav1.GetOptions{})
	if err != nil {
		o.SetUID(types.UID(fmt.Sprint(f.created)))
		o.SetGeneration(1)
		o.SetCreationTimestamp(metav1.Unix(int64(f.created), 0))
		f.must(api.Create(f.t.Context(), o, metav1.CreateOptions{}))
		return
	}
	o.SetUID(old.GetUID())
	o.SetGeneration(old.GetGeneration() + 1)
	o.SetCreationTimestamp(old.GetCreationTimestamp())
	o.Object["status"] = old.Object["status"]
	f.must(api.Update(f.t.Context(), o, metav1.UpdateOptions{}))
}

func (f *fixture) apply(kind, name, spec string) {
	f.t.Helper()
	f.put(f.in(kind), fmt.Sprintf("{apiVersion: supercluster.io/v1alpha1, kind: %s, metadata: {namespace: shop, name: %s}, spec: %s}", kind, name, spec))
}

func (f *fixture) remove(kind, name string) {
	f.t.Helper()
	f.check(f.in(kind).Delete(f.t.Context(), name, metav1.DeleteOptions{}))
}

// expect waits until the status describes the current spec, and contains a text such as "False Invalid: name".
func (f *fixture) expect(kind, name, want string) {
	f.t.Helper()
	f.check(wait.Poll(f.t.Context(), time.Minute, 5*time.Millisecond, func() error {
		in, err := f.in(kind).Get(f.t.Context(), name, metav1.GetOptions{})
		f.check(err)
		var o object
		if o.observe(in); o.status.ObservedGeneration != in.GetGeneration() {
			return fmt.Errorf("%s %s has no current status", kind, name)
		}
		c := o.status.Conditions[0]
		if got := fmt.Sprintf("%s %s: %s %v", c.Status, c.Reason, c.Message, o.status.Warnings); !strings.Contains(got, want) {
			return fmt.Errorf("%s %s has the status %q, want %q", kind, name, got, want)
		}
		return nil
	}))
}

func (f *fixture) accept(kind, name, spec string) {
	f.t.Helper()
	f.apply(kind, name, spec)
	f.expect(kind, name, "True Accepted")
}

// resync stops the controller, and makes the pass over a kind that follows after an interval.
func (f *fixture) resync(kind string) error {
	f.stop()
	f.skew.Add(int64(owned.Interval))
	_, err := f.reconcile(f.t.Context(), unit{f.kind(kind), "shop"})
	return err
}

// restartQuietly checks that a new controller writes nothing for some kinds.
func (f *fixture) restartQuietly(kinds ...string) {
	f.t.Helper()
	f.stop()
	before := f.writes.Load()
	f.start(0)
	for _, kind := range kinds {
		f.check(f.resync(kind))
	}
	if n := f.writes.Load() - before; n > 0 {
		f.t.Fatalf("%d writes without a change", n)
	}
	f.start(0)
}

func (f *fixture) write(r *pb.Resource) {
	f.t.Helper()
	f.must(f.api.PutResource(f.t.Context(), &pb.PutResourceRequest{Resource: r}))
}

func (f *fixture) stored(kind, name string) *pb.Resource {
	f.t.Helper()
	response, err := f.api.GetResource(f.t.Context(), &pb.GetResourceRequest{Kind: kind, Tenant: f.Tenant, Namespace: "shop", Name: name})
	if !fault.Is(err, fault.NotFound) {
		f.check(err)
	}
	return response.GetResource()
}

// expectPolicies waits for the policies that the Gateway controller receives, each written as NAME:KIND/TARGET/SECTION:INVALID.
func (f *fixture) expectPolicies(want string) {
	f.t.Helper()
	f.check(wait.Poll(f.t.Context(), time.Minute, 5*time.Millisecond, func() error {
		all, err := f.Policies()
		var each []string
		for _, p := range all {
			each = append(each, fmt.Sprintf("%s:%s/%s/%s:%t", p.Name, p.Target.Kind, p.Target.Name, p.Section, p.Invalid != ""))
		}
		slices.Sort(each)
		if got := strings.Join(each, " "); err != nil || got != want {
			return fmt.Errorf("policies %q, complete: %t; want %q", got, err == nil, want)
		}
		return nil
	}))
}
