package catalog

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"supercluster/kubernetes/internal/inject"
)

// Claim says who else has the name of a Service. Any claim keeps its pods from getting that name as their identity.
// A stronger claim has a higher value.
type Claim uint8

const (
	// Unclaimed is a name that belongs to the Service alone.
	Unclaimed Claim = iota
	// ByCluster is the claim of the same Service in another cluster.
	ByCluster
	// Exclusive is the claim of a ServiceAccount, a binding, or an instance outside Kubernetes. The Service does not reach
	// pods that get its labels later, because whoever can edit labels need not be able to create pods.
	Exclusive
)

// Admits reports whether a Service with this claim to its name starts to reach a pod that may not run as it.
func (c Claim) Admits(pod *corev1.Pod, service string) bool {
	return c < Exclusive || slices.Contains(inject.FirstSelectedBy(pod), service)
}

// member is a pod that belongs to a service.
type member struct {
	pod       *corev1.Pod
	selecting []*corev1.Service
	// guest is set if the pod does not run as the service.
	guest bool
	// bound is set if it runs as the service only because that Service selected it.
	bound bool
}

// owner reports whether the pod's account may run as the service, which then has the ports of all Services of the pod.
func (m member) owner() bool { return !m.guest && !m.bound }

// place makes a pod a member of its services, or reports why it is not.
func (b *builder) place(pod *corev1.Pod) {
	selecting := inject.Selecting(pod, b.Services)
	for _, s := range selecting {
		b.populated[s.Name] = true
	}
	service, account := inject.RunsAs(pod), inject.Account(pod)
	if inject.CheckServiceName(service) != nil {
		b.placeWithoutSidecar(pod, selecting)
		return
	}
	if !b.mayRunAs(pod, service, selecting) {
		b.Plan.Warn(pod, BindingRequired, "ServiceAccount %s may not run as service %s. Use a ServiceAccount named %[2]s, %s",
			account, service, b.bindingAdvice(account, service))
		return
	}
	// Endpoints give a pod calls, but no identity.
	if selecting = append(selecting, b.listing(pod)...); len(selecting) == 0 {
		b.Plan.Warn(pod, NoService, "No Service selects the pod. It makes calls as %s, but is not registered as an instance", service)
		return
	}
	// A selector can switch to the pod at any time, so it is a member even if that Service does not select it now.
	b.members[service] = append(b.members[service], member{pod: pod, selecting: selecting, bound: slices.Contains(b.Plan.Bound, pod)})
	for _, s := range selecting {
		switch {
		case s.Name == service || inject.CheckServiceName(s.Name) != nil:
		case b.reaches(s.Name, pod):
			b.members[s.Name] = append(b.members[s.Name], member{pod: pod, selecting: selecting, guest: true})
		default:
			b.Plan.Warn(pod, WrongService, "The pod runs as %s, and the name %s belongs to another ServiceAccount, a binding or an instance "+
				"outside the cluster. It gets no calls for %[2]s with mutual TLS, and the policies of %[2]s do not protect it. "+
				"Use a ServiceAccount named %[2]s, %s", service, s.Name, b.bindingAdvice(account, s.Name))
		}
	}
}

func (b *builder) bindingAdvice(account, service string) string {
	return "or apply this with supercluster apply: {kind: binding, tenant: " + b.Tenant +
		", name: " + Label(b.Name+"-"+account+"-as-"+service) + ", namespaces: [" + b.Name + "], services: [" + service +
		"], subjects: [{kubernetes: {cluster: " + b.Cluster + ", account: " + b.Name + "/" + account + "}}]}"
}

// mayRunAs reports whether a pod may have the identity of its sidecar, and notes if it needs a binding of its own for that.
func (b *builder) mayRunAs(pod *corev1.Pod, service string, selecting []*corev1.Service) bool {
	if !b.HasBinding(pod) {
		if b.MayAssume(inject.Account(pod), service) {
			return true
		}
		selected := inject.Named(selecting, service) != nil || slices.Contains(inject.FirstSelectedBy(pod), service)
		// A pod with its own account asks for another name only by annotation, or because a binding seemed to grant it.
		intended := inject.Account(pod) == "default" || pod.Annotations[inject.ServiceAnnotation] == service
		if !selected || !intended || !b.MayBind(pod) {
			return false
		}
	}
	b.Plan.Bound = append(b.Plan.Bound, pod)
	return true
}

// deselected reports whether a pod got its identity from a Service that now selects other pods.
func (b *builder) deselected(m member) bool {
	identity := inject.RunsAs(m.pod)
	return inject.Named(m.selecting, identity) == nil && slices.Contains(b.Plan.Bound, m.pod) && b.service(identity) != nil
}

// service returns the Service with a name, or nil.
func (b *builder) service(name string) *corev1.Service {
	if at := slices.IndexFunc(b.Services, func(s corev1.Service) bool { return s.Name == name }); at >= 0 {
		return &b.Services[at]
	}
	return nil
}

// reaches reports whether a Service that selects a pod may send it calls, although the pod has another identity.
func (b *builder) reaches(service string, pod *corev1.Pod) bool {
	return b.admits(service, pod) || b.MayAssume(inject.Account(pod), service)
}

// admits is like [Claim.Admits], but keeps an instance, so that a later claim does not remove the policies from a running pod.
func (b *builder) admits(service string, pod *corev1.Pod) bool {
	return b.IsInstance(service, pod) || b.ClaimOf(service).Admits(pod, service)
}

// placeWithoutSidecar registers a pod that may run as its service. Its other Services stay outside the mesh
// until they have a pod with a sidecar.
func (b *builder) placeWithoutSidecar(pod *corev1.Pod, selecting []*corev1.Service) {
	if !inject.OptedOut(pod) {
		b.Plan.Warn(pod, NoSidecar, "The pod has no sidecar, because injection was not enabled when it was created. "+
			"Replace the pod to protect it")
	}
	if len(selecting) == 0 {
		return
	}
	service, err := inject.ChooseService(pod, selecting)
	if err != nil {
		b.Plan.Warn(pod, NoService, "The pod is not registered: %v", err)
		return
	}
	allowed := b.MayAssume(inject.Account(pod), service)
	if allowed {
		b.members[service] = append(b.members[service], member{pod: pod, selecting: selecting})
	}
	for _, s := range selecting {
		switch {
		case allowed && s.Name == service:
		case !inject.OptedOut(pod):
			b.migrating[s.Name] = b.migrating[s.Name] || isReady(pod)
			if b.Leaving && b.admitsOptedOut(s.Name) { // it replaces a pod with a sidecar
				b.optedOut[s.Name] = append(b.optedOut[s.Name], member{pod: pod, selecting: selecting, guest: true})
			}
		case b.admitsOptedOut(s.Name):
			b.optedOut[s.Name] = append(b.optedOut[s.Name], member{pod: pod, selecting: selecting, guest: true})
		case s.Name == service:
			b.Plan.Warn(pod, BindingRequired, "ServiceAccount %s may not run as service %s. Use a ServiceAccount named %[2]s, %s",
				inject.Account(pod), service, b.bindingAdvice(inject.Account(pod), service))
		}
	}
}

// admitsOptedOut reports whether a pod without a sidecar gets the calls of a Service that it may not run as.
// Unlike a pod with a sidecar, it loses them to a claim: no policy protects it, and callers cannot verify it.
func (b *builder) admitsOptedOut(service string) bool { return b.ClaimOf(service) < Exclusive }

// hasLeft reports whether only pods that cannot be registered still serve a Service of a namespace that leaves the mesh.
func (b *builder) hasLeft(service string, members []member) bool {
	return b.Leaving && b.migrating[service] && !slices.ContainsFunc(members, func(m member) bool { return m.pod.DeletionTimestamp == nil })
}

// hasOwnMembers reports whether any pod runs as a Service.
func (b *builder) hasOwnMembers(s *corev1.Service) bool {
	return slices.ContainsFunc(b.members[s.Name], func(m member) bool { return !m.guest })
}
