package catalog

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"supercluster/kubernetes/internal/inject"
)

// Manual is a Service without a selector, whose endpoints are written by someone else, such as a database operator.
type Manual struct {
	// Service is a copy with the target ports of the endpoints.
	*corev1.Service
	endpoints map[string]*endpoint
	// uneven is set if the endpoints differ in their ports.
	uneven bool
}

// ManualOf returns nil unless s is such a Service. all are the EndpointSlices of its namespace.
func ManualOf(s *corev1.Service, all []discoveryv1.EndpointSlice) *Manual {
	if len(s.Spec.Selector) > 0 || s.Spec.Type == corev1.ServiceTypeExternalName {
		return nil
	}
	backend := Backend{Service: s}
	for i := range all {
		if all[i].Labels[discoveryv1.LabelServiceName] == s.Name {
			backend.Slices = append(backend.Slices, &all[i])
		}
	}
	m := &Manual{Service: s.DeepCopy(), endpoints: backend.endpoints()}
	if len(m.endpoints) == 0 {
		return m
	}
	m.Spec.Ports = nil
	for _, p := range s.Spec.Ports {
		var numbers []uint32
		for _, e := range m.endpoints {
			numbers = append(numbers, e.ports[p.Name])
		}
		highest := slices.Max(numbers)
		m.uneven = m.uneven || slices.Min(numbers) != highest
		if highest != 0 {
			p.TargetPort = intstr.FromInt32(int32(highest))
			m.Spec.Ports = append(m.Spec.Ports, p)
		}
	}
	return m
}

// Has reports whether a pod is one of the endpoints.
func (m *Manual) Has(pod *corev1.Pod) bool { return m.endpoints[pod.Status.PodIP] != nil }

// adoptManual finds the Services without a selector that can be treated as if they selected their endpoints.
// One that is in the mesh stays there while it has no endpoints, as during a failover.
func (b *builder) adoptManual() {
	for i := range b.Services {
		m := ManualOf(&b.Services[i], b.Slices)
		if m == nil || inject.CheckServiceName(m.Name) != nil {
			continue
		}
		pods := slices.DeleteFunc(slices.Clone(b.Pods), func(pod *corev1.Pod) bool { return !m.Has(pod) || inject.RunsAs(pod) == "" })
		if len(pods) == 0 && (len(m.endpoints) > 0 || !b.HasFrontend(m.Name)) {
			continue
		}
		if why := b.obstacle(m, pods); why == "" {
			b.manual = append(b.manual, m)
		} else if len(pods) > 0 && !inject.Headless(m.Service) {
			b.Plan.Warn(m.Service, NotInMesh, "The Service has no selector and %s, so calls to its cluster IP do not use mutual TLS. "+
				"Its pods reject them in strict mode, and the intentions of %s do not apply", why, m.Name)
		}
	}
	slices.SortFunc(b.manual, func(x, y *Manual) int { return inject.Precedence(x.Service, y.Service) })
}

// obstacle says why the mesh cannot serve all endpoints of a Service, or returns nothing. pods are those with a sidecar.
func (b *builder) obstacle(m *Manual, pods []*corev1.Pod) string {
	switch {
	case len(pods) < len(m.endpoints):
		return "some of its endpoints are not pods of this namespace with a sidecar"
	case m.uneven:
		return "its endpoints differ in their ports"
	case slices.ContainsFunc(pods, func(pod *corev1.Pod) bool { return inject.RunsAs(pod) != m.Name && !b.reaches(m.Name, pod) }):
		return "its name belongs to another ServiceAccount, a binding or an instance outside the cluster"
	}
	return ""
}

// listing returns the adopted Services that have a pod among their endpoints.
func (b *builder) listing(pod *corev1.Pod) (all []*corev1.Service) {
	for _, m := range b.manual {
		if m.Has(pod) {
			all = append(all, m.Service)
		}
	}
	return all
}

// readyIn reports whether a pod of a Service is ready. Without a selector, its endpoint decides.
func (b *builder) readyIn(s *corev1.Service, pod *corev1.Pod) bool {
	if at := slices.IndexFunc(b.manual, func(m *Manual) bool { return m.Service == s }); at >= 0 {
		return b.manual[at].endpoints[pod.Status.PodIP].ready
	}
	return isReady(pod)
}
