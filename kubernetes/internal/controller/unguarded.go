package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/inject"
)

// unguarded says why some requests to a Service pass no sidecar that enforces its access policy, or returns nothing.
func (r *reconciler) unguarded(ctx context.Context, namespace, name string) (string, error) {
	service, pods, err := r.podsOf(ctx, namespace, name)
	if err != nil {
		return "", err
	}
	for _, pod := range pods {
		if why := inject.Bypass(pod, service); why != "" {
			return fmt.Sprintf("the pod %s %s", pod.Name, why), nil
		}
	}
	instances, err := pages(func(token string) ([]*pb.Instance, string, error) {
		page, err := r.region.registry.ListInstances(ctx, &pb.ListInstancesRequest{
			Tenant: r.Tenant, Namespace: namespace, Service: name, PageToken: token,
		})
		return page.GetInstances(), page.GetNextPageToken(), err
	})
	if err != nil && !fault.Is(err, fault.NotFound) {
		return "", err
	}
	for _, pod := range pods {
		if !slices.ContainsFunc(instances, func(in *pb.Instance) bool { return in.GetId() == pod.Name && r.owns(in) }) {
			return fmt.Sprintf("the pod %s is not an instance of the service (see its events)", pod.Name), nil
		}
	}
	if at := slices.IndexFunc(instances, func(in *pb.Instance) bool { return in.GetSidecarPort() == 0 }); at >= 0 {
		return fmt.Sprintf("the instance %s has no sidecar", instances[at].GetId()), nil
	}
	if len(instances) == 0 {
		return "the Service has no pod with a sidecar", nil
	}
	return "", nil
}

// podsOf returns a Service, and the pods with an address that it leads to, by name. There are none if it does not exist.
func (r *reconciler) podsOf(ctx context.Context, namespace, name string) (*corev1.Service, []*corev1.Pod, error) {
	service := &corev1.Service{}
	if err := r.cache.Get(ctx, kube.ObjectKey{Namespace: namespace, Name: name}, service); err != nil {
		return service, nil, kube.IgnoreNotFound(err)
	}
	var (
		list      corev1.PodList
		endpoints discoveryv1.EndpointSliceList
	)
	in := kube.InNamespace(namespace)
	err := errors.Join(r.cache.List(ctx, &list, in, kube.MatchingLabels(service.Spec.Selector)), r.cache.List(ctx, &endpoints, in))
	if err != nil {
		return nil, nil, err
	}
	leadsTo := func(*corev1.Pod) bool { return inject.HasSelector(service) }
	if manual := catalog.ManualOf(service, endpoints.Items); manual != nil {
		service, leadsTo = manual.Service, manual.Has
	}
	var pods []*corev1.Pod
	for i := range list.Items {
		if pod := &list.Items[i]; pod.Status.PodIP != "" && !finished(pod) && leadsTo(pod) {
			pods = append(pods, pod)
		}
	}
	slices.SortFunc(pods, func(a, b *corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	return service, pods, nil
}
