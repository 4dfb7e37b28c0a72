package admit

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/inject"
)

// LabelVerifier is the validating webhook for the changed labels of a pod. Databases fail over by changing labels,
// so it admits whatever it cannot check.
type LabelVerifier struct {
	// Live reads from the API server, because the Service may have just been created.
	Live kube.Reader
	// StaysOut reports whether a running pod is known not to become an instance of a Service that starts to select it.
	StaysOut func(ctx context.Context, pod *corev1.Pod, service string) bool
}

// Handle rejects labels with which a pod would get the calls of a Service whose policies do not protect it.
func (v LabelVerifier) Handle(ctx context.Context, request admission.Request) admission.Response {
	var old corev1.Pod
	pod, err := decode(request)
	if err := errors.Join(err, json.Unmarshal(request.OldObject.Raw, &old)); err != nil {
		return admission.Errored(http.StatusBadRequest, err)
	}
	if inject.RunsAs(pod) == "" || inject.IsEnding(pod) {
		return admission.Allowed("")
	}
	ctx, cancel := context.WithTimeout(ctx, adviceTimeout)
	defer cancel()
	var services corev1.ServiceList
	if err := v.Live.List(ctx, &services, kube.InNamespace(pod.Namespace)); err != nil {
		log.FromContext(ctx).Error(err, "cannot check the labels of a pod")
		return admission.Allowed("")
	}
	before := inject.Selecting(&old, services.Items)
	for _, s := range inject.Selecting(pod, services.Items) {
		isNew := s.Name != inject.RunsAs(pod) && inject.Named(before, s.Name) == nil && inject.CheckServiceName(s.Name) == nil
		if isNew && v.StaysOut(ctx, pod, s.Name) {
			return verdict(fault.New(fault.Conflict, "the pod runs as %s, and the name %s belongs to another ServiceAccount, a binding or "+
				"an outside instance, so the policies of that Service would not protect it", inject.RunsAs(pod), s.Name).
				WithHint("let a binding grant %s to the ServiceAccount %s, or create a pod with these labels", s.Name, inject.Account(pod)))
		}
	}
	return admission.Allowed("")
}
