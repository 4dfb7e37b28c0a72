package inject

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"supercluster/internal/base/fault"
)

// The checks in this file keep a pod from a Service whose policies would not protect it. They apply where the pod cannot be
// an instance of that Service under another identity: before feature level 8, or if the name of the Service is claimed.

const annotationHint = "name the pod's service in the annotation " + ServiceAnnotation

// CheckChoice rejects a new pod if [ChooseService] has chosen none of the Services that select it.
func CheckChoice(selecting []*corev1.Service, chosen string) error {
	if len(selecting) == 0 || Named(selecting, chosen) != nil {
		return nil
	}
	return fault.New(fault.Invalid, "the pod would run as %s, and the policies of the Service %s would not protect it "+
		"until the region is known to have feature level 8", chosen, selecting[0].Name).WithHint(annotationHint)
}

// CheckEarlyPod rejects a new server that no Service selects, because [CheckLateService] would then reject its Service.
// The pod's owner tries again. A pod is admitted if a Service has the name of its account, and so can switch to it.
func CheckEarlyPod(pod *corev1.Pod, services []corev1.Service) error {
	server := longRunning(pod) && slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool { return len(c.Ports) > 0 })
	standby := slices.ContainsFunc(services, func(s corev1.Service) bool { return s.Name == Account(pod) })
	if !server || standby || len(pod.OwnerReferences) == 0 || len(Selecting(pod, services)) > 0 {
		return nil
	}
	return fault.New(fault.Invalid, "the pod has ports, but no Service selects it").WithHint("create its Service, or " + annotationHint)
}

// CheckLateService rejects a Service that is about to select a pod that got another identity for lack of a Service.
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
