package admit

import (
	"context"
	"encoding/json"
	"errors"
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
	for i := range pods.Items {
		if err := inject.CheckLateService(&pods.Items[i], service.Name, existing.Items); err != nil {
			return verdict(err)
		}
	}
	return admission.Allowed("")
}
