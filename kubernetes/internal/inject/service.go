package inject

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// CheckServiceName rejects a name that a pod cannot run as. Proxies send credentials to services such
// as supercluster-auth, so the name of a ServiceAccount must not be enough to become one.
func CheckServiceName(name string) error {
	return expect(valid.UnreservedLabel("", name) == nil && !strings.HasPrefix(name, "supercluster-"), name,
		"a service name: a DNS label other than global, ns, service and supercluster-*")
}

// Account returns the name of a pod's ServiceAccount.
func Account(pod *corev1.Pod) string { return cmp.Or(pod.Spec.ServiceAccountName, "default") }

// HasSelector reports whether Kubernetes chooses the pods of a Service.
func HasSelector(s *corev1.Service) bool {
	return len(s.Spec.Selector) > 0 && s.Spec.Type != corev1.ServiceTypeExternalName
}

// Headless reports whether a Service has no cluster IP.
func Headless(s *corev1.Service) bool { return s.Spec.ClusterIP == corev1.ClusterIPNone }

// SameSelector reports whether two Services always have the same pods.
func SameSelector(a, b *corev1.Service) bool { return maps.Equal(a.Spec.Selector, b.Spec.Selector) }

// Precedence orders Services: those with a cluster IP first, and then by age.
func Precedence(a, b *corev1.Service) int {
	switch {
	case Headless(a) == Headless(b):
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	case Headless(a):
		return 1
	default:
		return -1
	}
}

// Selecting returns the Services that select a pod, in order of precedence.
func Selecting(pod *corev1.Pod, services []corev1.Service) []*corev1.Service {
	var found []*corev1.Service
	for i := range services {
		if selects(&services[i], pod.Labels) {
			found = append(found, &services[i])
		}
	}
	slices.SortFunc(found, Precedence)
	return found
}

func selects(s *corev1.Service, labels map[string]string) bool {
	for key, want := range s.Spec.Selector {
		if value, ok := labels[key]; !ok || value != want {
			return false
		}
	}
	return HasSelector(s)
}

// Named returns the Service with a name, or nil.
func Named(services []*corev1.Service, name string) *corev1.Service {
	if at := slices.IndexFunc(services, func(s *corev1.Service) bool { return s.Name == name }); at >= 0 {
		return services[at]
	}
	return nil
}

// ChooseService returns the service that a pod asks to run as, given the result of [Selecting].
func ChooseService(pod *corev1.Pod, selecting []*corev1.Service) (string, error) {
	const hint = "name the pod's service in the annotation " + ServiceAnnotation
	name, annotated := pod.Annotations[ServiceAnnotation]
	switch {
	case annotated:
	case len(selecting) == 0 && isServer(pod) && len(pod.OwnerReferences) > 0:
		// The Service is probably next in the same apply. The pod's owner tries again.
		return "", fault.New(fault.Invalid, "the pod has ports, but no Service selects it").WithHint("create its Service, or " + hint)
	case len(selecting) == 0 || Named(selecting, Account(pod)) != nil:
		name = Account(pod)
	default:
		rivals := slices.DeleteFunc(slices.Clone(selecting), func(s *corev1.Service) bool { return Headless(s) != Headless(selecting[0]) })
		first := slices.MaxFunc(rivals, func(a, b *corev1.Service) int { return len(a.Spec.Selector) - len(b.Spec.Selector) })
		for _, other := range rivals {
			if !selects(other, first.Spec.Selector) {
				return "", fault.New(fault.Invalid, "the Services %s and %s both select the pod, and neither is named like its ServiceAccount %s",
					first.Name, other.Name, Account(pod)).WithHint(hint)
			}
		}
		name = first.Name
	}
	if err := CheckServiceName(name); err != nil {
		return "", fault.New(fault.Invalid, "%v", err).WithHint(hint)
	}
	return name, nil
}

// StandbyFor returns the Service named like a pod's ServiceAccount if it may switch to the pod, as in a blue-green
// release or a failover: it has no selector, or a part of its selector matches.
func StandbyFor(pod *corev1.Pod, services []corev1.Service) []*corev1.Service {
	at := slices.IndexFunc(services, func(s corev1.Service) bool { return s.Name == Account(pod) })
	if at < 0 {
		return nil
	}
	related := !HasSelector(&services[at])
	for key, value := range services[at].Spec.Selector {
		related = related || pod.Labels[key] == value
	}
	if !related {
		return nil
	}
	return []*corev1.Service{&services[at]}
}

// MayExpectService reports whether a new pod's identity is a guess that a Service could still change.
func MayExpectService(pod *corev1.Pod, services []*corev1.Service) bool {
	return longRunning(pod) && RunsAs(pod) == "" && pod.Annotations[ServiceAnnotation] == "" &&
		!slices.ContainsFunc(services, func(s *corev1.Service) bool { return selects(s, pod.Labels) })
}

// CheckLateService rejects a Service that is about to select a pod that got another identity for lack of a Service.
func CheckLateService(pod *corev1.Pod, name string, existing []corev1.Service) error {
	service, selecting := RunsAs(pod), Selecting(pod, existing)
	switch {
	case service != Account(pod), service == name, pod.Annotations[ServiceAnnotation] == service:
	case pod.DeletionTimestamp != nil, pod.Status.Phase == corev1.PodSucceeded, pod.Status.Phase == corev1.PodFailed:
	case Named(selecting, service) == nil && Named(selecting, name) == nil:
		return fault.New(fault.Conflict, "the pod %s already runs as %s, so the policies of %s would not protect it", pod.Name, service, name).
			WithHint("let a Service named %s select the pods first, remove the pods until this Service exists, or name their service in the annotation %s", service, ServiceAnnotation)
	}
	return nil
}

func longRunning(pod *corev1.Pod) bool {
	return pod.Spec.RestartPolicy == "" || pod.Spec.RestartPolicy == corev1.RestartPolicyAlways
}

func isServer(pod *corev1.Pod) bool {
	return longRunning(pod) && slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool { return len(c.Ports) > 0 })
}

// ServiceWarnings explains a result of [ChooseService] that the pod's author may not expect.
func ServiceWarnings(pod *corev1.Pod, selecting []*corev1.Service, service string) []string {
	switch {
	case pod.Annotations[ServiceAnnotation] != "":
	case service != Account(pod):
		return []string{"the pod runs as " + service + ", which requires a binding for its ServiceAccount " + Account(pod)}
	case len(selecting) == 0 && isServer(pod):
		return []string{"no Service selects the pod, so it runs as " + service + ", and its first Service must have that name"}
	}
	return nil
}
