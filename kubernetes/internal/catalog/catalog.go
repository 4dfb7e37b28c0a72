// Package catalog computes what the registry should contain for a Kubernetes namespace. It does no I/O,
// does not modify its input, and is safe for concurrent use. The result does not depend on the order of the input.
//
// Labels decide which Services select a pod, but never its identity: a pod is an instance of at most one
// service, and only of one that its ServiceAccount may assume.
package catalog

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/inject"
)

// OwnerKey is the metadata key that names the controller of a record.
const OwnerKey = "supercluster.io/controller"

// The reasons of events.
const (
	BindingRequired  = "BindingRequired"
	NoService        = "NoService"
	MultipleServices = "MultipleServices"
	WrongService     = "WrongService"
	NoSidecar        = "NoSidecar"
	NotInMesh        = "NotInMesh"
	InvalidPort      = "InvalidPort"
)

// Namespace is the state of a Kubernetes namespace.
type Namespace struct {
	// Cluster is the name of the issuer, and Owner the value of OwnerKey.
	Tenant, Name, Cluster, Owner string
	// Pods have not finished, and own their address if they have one.
	Pods     []*corev1.Pod
	Services []corev1.Service
	// Zones has the zone of each node.
	Zones map[string]string
	// MayAssume reports whether a ServiceAccount may run as a service.
	MayAssume func(account, service string) bool
	// Bound reports whether any binding names a service.
	Bound func(service string) bool
	// HasFrontend reports whether the region has the frontend of a Service.
	HasFrontend func(service string) bool
}

// Plan is what the registry should contain.
type Plan struct {
	Services  []Definition
	Frontends []Frontend
	Instances []Instance
	Problems  []Problem
	Targets   Targets
	// meshed has the ports that the mesh serves.
	meshed map[ServicePort]bool
}

// Definition is a service definition and the Service that it describes.
type Definition struct {
	*pb.Service
	From *corev1.Service
}

// Frontend is a frontend and the Service that it describes.
type Frontend struct {
	*pb.Frontend
	From *corev1.Service
	// Premature is set if creating the frontend would cut off the pods that serve its calls now. An existing one stays.
	Premature bool
}

// Problem is a warning event.
type Problem struct {
	Object          kube.Object
	Reason, Message string
}

// Warn adds a problem.
func (p *Plan) Warn(object kube.Object, reason, format string, args ...any) {
	p.Problems = append(p.Problems, Problem{object, reason, fmt.Sprintf(format, args...)})
}

// member is a pod that belongs to a service.
type member struct {
	pod       *corev1.Pod
	selecting []*corev1.Service
}

type builder struct {
	*Namespace
	Plan Plan
	// members has the pods of each service.
	members map[string][]member
	// populated has the Services that select any pod.
	populated map[string]bool
	// migrating has the services with ready pods that predate injection and cannot be registered.
	migrating map[string]bool
}

// Plan computes the records of the namespace.
func (n *Namespace) Plan() *Plan {
	b := &builder{Namespace: n, members: map[string][]member{}, populated: map[string]bool{}, migrating: map[string]bool{}}
	b.Plan.Targets, b.Plan.meshed = Targets{}, map[ServicePort]bool{}
	for _, pod := range slices.SortedFunc(slices.Values(n.Pods), func(a, b *corev1.Pod) int { return strings.Compare(a.Name, b.Name) }) {
		b.place(pod)
	}
	for _, group := range b.groups() {
		b.addGroup(group)
	}
	b.divertOthers()
	return &b.Plan
}

// place makes a pod a member of its service, or reports why it is not.
func (b *builder) place(pod *corev1.Pod) {
	selecting := inject.Selecting(pod, b.Services)
	for _, s := range selecting {
		b.populated[s.Name] = true
	}
	service := b.serviceOf(pod, selecting)
	own, account := inject.Named(selecting, service), inject.Account(pod)
	switch {
	case service == "":
	case !b.MayAssume(account, service):
		b.migrating[service] = b.migrating[service] || own != nil && inject.RunsAs(pod) == "" && !inject.OptedOut(pod) && isReady(pod)
		b.Plan.Warn(pod, BindingRequired, "ServiceAccount %[1]s may not run as service %[2]s. Use a ServiceAccount named %[2]s, or apply this with supercluster apply: "+
			"{kind: binding, tenant: %[3]s, name: %[4]s, namespaces: [%[5]s], services: [%[2]s], subjects: [{kubernetes: {cluster: %[6]s, account: %[5]s/%[1]s}}]}",
			account, service, b.Tenant, Label(b.Name+"-"+account+"-as-"+service), b.Name, b.Cluster)
	case len(selecting) == 0:
		b.Plan.Warn(pod, NoService, "No Service selects the pod. It makes calls as %s, but is not registered as an instance", service)
	case own == nil:
		// A selector can switch to the pod at any time, so its sidecar port is opened in advance.
		b.members[service] = append(b.members[service], member{pod, selecting})
		b.Plan.Warn(pod, WrongService, "The pod runs as %[1]s, but no Service of that name selects it. It gets no calls for %[2]s with mutual TLS, "+
			"and the policies of %[2]s do not protect it. Replace the pod, or let a Service %[1]s select it", service, selecting[0].Name)
	default:
		b.members[service] = append(b.members[service], member{pod, selecting})
		if at := slices.IndexFunc(selecting, func(s *corev1.Service) bool { return !inject.Headless(s) && !inject.SameSelector(s, own) }); at >= 0 {
			b.Plan.Warn(pod, MultipleServices, "The pod is an instance of %s only. Service %s also selects it, but has another selector, "+
				"so it does not reach the pod with mutual TLS", service, selecting[at].Name)
		}
	}
}

// serviceOf returns the service that a pod claims, if any.
func (b *builder) serviceOf(pod *corev1.Pod, selecting []*corev1.Service) string {
	if service := inject.RunsAs(pod); inject.CheckServiceName(service) == nil {
		return service
	}
	if !inject.OptedOut(pod) {
		b.Plan.Warn(pod, NoSidecar, "The pod has no sidecar, because injection was not enabled when it was created. Replace the pod to protect it")
	}
	if len(selecting) == 0 {
		return ""
	}
	service, err := inject.ChooseService(pod, selecting)
	if err != nil {
		b.Plan.Warn(pod, NoService, "The pod is not registered: %v", err)
	}
	return service
}

// groups returns the Services by selector, each group in order of precedence.
func (b *builder) groups() [][]*corev1.Service {
	var all []*corev1.Service
	for i := range b.Services {
		all = append(all, &b.Services[i])
	}
	slices.SortFunc(all, inject.Precedence)
	var groups [][]*corev1.Service
	index := map[string]int{}
	for _, s := range all {
		if !inject.HasSelector(s) {
			continue
		}
		if err := inject.CheckServiceName(s.Name); err != nil {
			b.Plan.Warn(s, NotInMesh, "The Service is not registered: %v", err)
			continue
		}
		selector := fmt.Sprintf("%q", s.Spec.Selector)
		if _, ok := index[selector]; !ok {
			index[selector], groups = len(groups), append(groups, nil)
		}
		groups[index[selector]] = append(groups[index[selector]], s)
	}
	return groups
}

// addGroup adds Services that have the same selector. Those without pods or a binding of their own are aliases.
func (b *builder) addGroup(group []*corev1.Service) {
	hasMembers := func(s *corev1.Service) bool { return len(b.members[s.Name]) > 0 }
	at := slices.IndexFunc(group, hasMembers)
	if at < 0 {
		// A bound service keeps its addresses. Otherwise, any pod could get its calls by copying its labels.
		at = slices.IndexFunc(group, func(s *corev1.Service) bool { return b.Bound(s.Name) })
	}
	if at < 0 && b.populated[group[0].Name] {
		for _, s := range slices.DeleteFunc(group, inject.Headless) {
			b.Plan.Warn(s, NotInMesh, "None of the Service's pods runs as %s, so calls to its cluster IP do not use mutual TLS. See the events of the pods", s.Name)
		}
		return
	}
	main := group[max(at, 0)]
	fronts := []*corev1.Service{main}
	for _, s := range group {
		switch {
		case s == main:
		case hasMembers(s) || b.Bound(s.Name):
			b.addService([]*corev1.Service{s})
		default:
			fronts = append(fronts, s)
		}
	}
	b.addService(fronts)
}

// addService adds the service that is named like the first of the Services that lead to it.
func (b *builder) addService(fronts []*corev1.Service) {
	main, members := fronts[0], b.members[fronts[0].Name]
	ports := b.collectPorts(fronts, members)
	if len(ports) == 0 {
		b.Plan.Warn(main, NotInMesh, "The Service is not registered, because it has no usable TCP port")
		return
	}
	b.Plan.Services = append(b.Plan.Services, Definition{&pb.Service{
		Tenant: b.Tenant, Namespace: b.Name, Name: main.Name, Protocol: ports[0].protocol, Ports: ports.defined(members),
		Metadata:   map[string]string{OwnerKey: b.Owner},
		FailClosed: true, // as in Kubernetes, a pod that is not ready gets no calls
	}, main})
	publishUnready := main.Spec.PublishNotReadyAddresses
	for _, s := range fronts {
		b.addTargets(s, main.Name, ports)
		if mapped := ports.frontend(s); !inject.Headless(s) && len(s.Spec.ClusterIPs) > 0 && len(mapped) > 0 {
			publishUnready = publishUnready && s.Spec.PublishNotReadyAddresses
			b.Plan.Frontends = append(b.Plan.Frontends, Frontend{&pb.Frontend{
				Tenant: b.Tenant, Namespace: b.Name, Name: s.Name, Service: main.Name, Addresses: slices.Clone(s.Spec.ClusterIPs), Ports: mapped,
				Metadata: map[string]string{OwnerKey: b.Owner},
			}, s, b.migrating[main.Name]})
		}
	}
	for _, m := range members {
		b.addInstance(main.Name, m.pod, ports, slices.Contains(m.selecting, main) && (publishUnready || isReady(m.pod)))
	}
}
