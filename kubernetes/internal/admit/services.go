package admit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"supercluster/kubernetes/internal/inject"
)

// ServiceVerifier is the validating webhook for new Services and changed selectors.
type ServiceVerifier struct {
	// Live reads from the API server, because the pods may have just been created.
	Live kube.Reader
	// Joins reports whether a running pod is known to become an instance of a Service that starts to select it.
	Joins func(ctx context.Context, pod *corev1.Pod, service string) bool
}

// Handle rejects a Service that would send calls to pods that its policies do not protect.
func (v ServiceVerifier) Handle(ctx context.Context, request admission.Request) admission.Response {
	var service corev1.Service
	if err := json.Unmarshal(request.Object.Raw, &service); err != nil {
		return admission.Errored(http.StatusBadRequest, err)
	}
	if !inject.HasSelector(&service) {
		return admission.Allowed("")
	}
	var (
		pods     corev1.PodList
		existing corev1.ServiceList
	)
	in := kube.InNamespace(request.Namespace)
	if err := errors.Join(v.Live.List(ctx, &pods, in, kube.MatchingLabels(service.Spec.Selector)), v.Live.List(ctx, &existing, in)); err != nil {
		return admission.Errored(http.StatusServiceUnavailable, err)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*adviceTimeout)
	defer cancel()
	joins := map[string]bool{} // replicas get the same answer
	for i := range pods.Items {
		pod := &pods.Items[i]
		err := inject.CheckLateService(pod, service.Name, existing.Items)
		if key := fmt.Sprint(inject.Account(pod), inject.FirstSelectedBy(pod)); err != nil && !joins[key] {
			if joins[key] = v.Joins(ctx, pod, service.Name); !joins[key] {
				return verdict(err)
			}
		}
	}
	return admission.Allowed("")
}
