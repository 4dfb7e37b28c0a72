package controller

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"supercluster/kubernetes/internal/inject"
)

const (
	workers = 8
	// byAddress is the index of running pods by their IP address.
	byAddress = "address"
)

func emptyNode() *metav1.PartialObjectMetadata {
	return &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Node"}}
}

// watch adds the reconciler and its informers to a manager.
func (r *reconciler) watch(ctx context.Context, m ctrl.Manager) error {
	watched := []kube.Object{&corev1.Namespace{}, &corev1.ServiceAccount{}, &corev1.Service{}, &corev1.Pod{}}
	// Every replica has the informers, for its webhooks and so that a new leader starts at once.
	for _, object := range append(watched, emptyNode(), &discoveryv1.EndpointSlice{}, &corev1.LimitRange{}, &corev1.ResourceQuota{}) {
		if _, err := m.GetCache().GetInformer(ctx, object); err != nil {
			return err
		}
	}
	if err := m.GetFieldIndexer().IndexField(ctx, &corev1.Pod{}, byAddress, addressOf); err != nil {
		return err
	}
	found, enqueue := make(chan event.GenericEvent), handler.EnqueueRequestsFromMapFunc(r.affected)
	b := ctrl.NewControllerManagedBy(m).Named("namespace").WatchesRawSource(source.Channel(found, enqueue)).WithOptions(controller.Options{
		MaxConcurrentReconciles: workers,
		RateLimiter:             workqueue.NewTypedItemExponentialFailureRateLimiter[ctrl.Request](100*time.Millisecond, 5*time.Second),
	})
	for _, object := range watched {
		b = b.Watches(object, enqueue)
	}
	b = b.Watches(&discoveryv1.EndpointSlice{}, handler.EnqueueRequestsFromMapFunc(r.affectedBySlice))
	if r.demands != nil {
		b = b.WatchesRawSource(source.Func(r.demands.start))
	}
	if err := b.WithEventFilter(predicate.Funcs{UpdateFunc: changed}).Complete(r); err != nil {
		return err
	}
	return m.Add(manager.RunnableFunc(func(ctx context.Context) error {
		r.runSurveys(ctx, func(namespace string) {
			select {
			case found <- event.GenericEvent{Object: &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}}:
			case <-ctx.Done():
			}
		})
		return nil
	}))
}

// changed reports whether an update affects more than what slim removes.
func changed(e event.UpdateEvent) bool {
	old := e.ObjectOld.DeepCopyObject().(kube.Object)
	old.SetResourceVersion(e.ObjectNew.GetResourceVersion())
	return !reflect.DeepEqual(old, e.ObjectNew)
}

// affected returns the namespace of an object, and those of other pods with its address.
func (r *reconciler) affected(ctx context.Context, object kube.Object) []ctrl.Request {
	if object.GetNamespace() == "" {
		return []ctrl.Request{requestFor(object.GetName())}
	}
	requests := []ctrl.Request{requestFor(object.GetNamespace())}
	rivals, _ := r.sameAddress(ctx, object) // the periodic comparison makes up for an error
	for i := range rivals {
		requests = append(requests, requestFor(rivals[i].Namespace))
	}
	return requests
}

// affectedBySlice returns the namespace of an EndpointSlice if it does not follow from a selector, or if gateways may use it.
func (r *reconciler) affectedBySlice(_ context.Context, slice kube.Object) []ctrl.Request {
	selected := slice.GetLabels()[discoveryv1.LabelManagedBy] == "endpointslice-controller.k8s.io"
	if demand := r.demands.of(slice.GetNamespace()); selected && !demand.partial && len(demand.Backends) == 0 {
		return nil
	}
	return []ctrl.Request{requestFor(slice.GetNamespace())}
}

func requestFor(namespace string) ctrl.Request {
	return ctrl.Request{NamespacedName: kube.ObjectKey{Name: namespace}}
}

func addressOf(object kube.Object) []string {
	if pod, ok := object.(*corev1.Pod); ok && pod.Status.PodIP != "" && !pod.Spec.HostNetwork && !finished(pod) {
		return []string{pod.Status.PodIP}
	}
	return nil
}

// slim removes what the controller does not read before an object is cached. The cache has all pods of the cluster.
func slim(object any) (any, error) {
	if o, ok := object.(metav1.Object); ok {
		o.SetManagedFields(nil)
		maps.DeleteFunc(o.GetAnnotations(), func(key, _ string) bool { return key != inject.Key && key != inject.ServiceAnnotation })
	}
	if pod, ok := object.(*corev1.Pod); ok {
		pod.Spec = corev1.PodSpec{
			ServiceAccountName: pod.Spec.ServiceAccountName, NodeName: pod.Spec.NodeName, HostNetwork: pod.Spec.HostNetwork,
			InitContainers: slimContainers(pod.Spec.InitContainers), Containers: slimContainers(pod.Spec.Containers),
		}
		pod.Status = corev1.PodStatus{Phase: pod.Status.Phase, PodIP: pod.Status.PodIP, Conditions: pod.Status.Conditions}
	}
	return object, nil
}

func slimContainers(all []corev1.Container) []corev1.Container {
	for i, c := range all {
		all[i] = corev1.Container{Name: c.Name, Ports: c.Ports}
		if c.Name == inject.ProxyContainer || c.Name == inject.InitContainer {
			all[i].Args = slices.DeleteFunc(c.Args, func(arg string) bool {
				return !strings.HasPrefix(arg, "--service=") && !inject.DecidesBypass(arg)
			})
			all[i].Env = slices.DeleteFunc(c.Env, func(v corev1.EnvVar) bool { return v.Name != inject.SelectedByVariable })
		}
	}
	return all
}
