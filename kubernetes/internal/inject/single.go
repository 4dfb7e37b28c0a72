package inject

import (
	corev1 "k8s.io/api/core/v1"

	"supercluster/internal/base/fault"
)

// CheckLateService rejects a Service that is about to select a pod that got another identity for lack of a Service.
// It applies if the name of the Service is claimed, so that the pod cannot be its instance under that identity.
func CheckLateService(pod *corev1.Pod, name string, existing []corev1.Service) error {
	service, selecting := RunsAs(pod), Selecting(pod, existing)
	switch {
	case service != OwnIdentity(Account(pod)), service == name, pod.Annotations[ServiceAnnotation] == service:
	case IsEnding(pod):
	case Named(selecting, service) == nil && Named(selecting, name) == nil:
		return fault.New(fault.Conflict, "the pod %s already runs as %s, so the policies of %s would not protect it", pod.Name, service, name).
			WithHint("let a Service named %s select the pods first, remove the pods until this Service exists, "+
				"or name their service in the annotation %s", service, ServiceAnnotation)
	}
	return nil
}

// IsEnding reports whether a pod has finished or is being deleted.
func IsEnding(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}
