package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/gateways"
	"supercluster/kubernetes/internal/inject"
)

// contents is what Kubernetes has in a namespace. The objects belong to the cache and must not be modified.
type contents struct {
	catalog.Namespace
	// accounts are the ServiceAccounts whose names can be those of services, and those whose pods run under a derived name.
	accounts []string
	// hasAccount has all ServiceAccounts.
	hasAccount map[string]bool
}

func (r *reconciler) readCluster(ctx context.Context, namespace string) (*contents, error) {
	var (
		pods      corev1.PodList
		services  corev1.ServiceList
		accounts  corev1.ServiceAccountList
		endpoints discoveryv1.EndpointSliceList
	)
	in := kube.InNamespace(namespace)
	err := errors.Join(r.cache.List(ctx, &pods, in), r.cache.List(ctx, &services, in), r.cache.List(ctx, &accounts, in),
		r.cache.List(ctx, &endpoints, in))
	if err != nil {
		return nil, err
	}
	c := &contents{Namespace: catalog.Namespace{Tenant: r.Tenant, Name: namespace, Cluster: r.cluster, Owner: r.owner(), Zones: map[string]string{}}}
	c.Services = slices.DeleteFunc(services.Items, func(s corev1.Service) bool { return r.ofChart(&s) })
	c.Slices, c.hasAccount = endpoints.Items, map[string]bool{}
	for i := range accounts.Items {
		account := &accounts.Items[i]
		c.hasAccount[account.Name] = true
		own := inject.OwnIdentity(account.Name)
		used := own == account.Name || slices.ContainsFunc(pods.Items, func(pod corev1.Pod) bool { return inject.RunsAs(&pod) == own })
		if used && !r.ofChart(account) {
			c.accounts = append(c.accounts, account.Name)
		}
	}
	for i := range pods.Items {
		if err := r.addPod(ctx, c, &pods.Items[i]); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (r *reconciler) addPod(ctx context.Context, c *contents, pod *corev1.Pod) error {
	if finished(pod) || r.ofChart(pod) {
		return nil
	}
	// A pod on a lost node keeps its address in the API after another pod has received it.
	rivals, err := r.sameAddress(ctx, pod)
	if err != nil || slices.ContainsFunc(rivals, func(rival corev1.Pod) bool { return supersedes(&rival, pod) }) {
		return err
	}
	c.Pods = append(c.Pods, pod)
	if _, known := c.Zones[pod.Spec.NodeName]; known || pod.Spec.NodeName == "" {
		return nil
	}
	node := emptyNode()
	err = r.cache.Get(ctx, kube.ObjectKey{Name: pod.Spec.NodeName}, node)
	c.Zones[pod.Spec.NodeName] = node.Labels[corev1.LabelTopologyZone]
	return kube.IgnoreNotFound(err)
}

// ofChart reports whether an object belongs to SuperCluster itself. The webhook configurations have the same
// condition, except that the pods of gateways opt out with an annotation.
func (s *settings) ofChart(object kube.Object) bool {
	return object.GetLabels()[gateways.ControllerLabel] != "" ||
		object.GetNamespace() == s.namespace && strings.HasPrefix(object.GetLabels()["app.kubernetes.io/name"], "supercluster")
}

func finished(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// sameAddress returns the pods of all namespaces that have the address of a pod.
func (r *reconciler) sameAddress(ctx context.Context, object kube.Object) ([]corev1.Pod, error) {
	address := addressOf(object)
	if address == nil {
		return nil, nil
	}
	var pods corev1.PodList
	err := r.cache.List(ctx, &pods, kube.MatchingFields{byAddress: address[0]})
	return pods.Items, err
}

// supersedes reports whether a received their common address after b.
func supersedes(a, b *corev1.Pod) bool {
	return a.UID != b.UID && cmp.Or(networkedAt(a).Compare(networkedAt(b)), a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.UID, b.UID)) > 0
}

// networkedAt returns when a pod got its sandbox, which happens again after its node restarts.
func networkedAt(pod *corev1.Pod) time.Time {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReadyToStartContainers && c.Status == corev1.ConditionTrue {
			return c.LastTransitionTime.Time
		}
	}
	return pod.CreationTimestamp.Time
}
