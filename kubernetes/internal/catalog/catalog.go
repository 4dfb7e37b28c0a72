// Package catalog computes what the registry should contain for a Kubernetes namespace. It does no I/O,
// does not modify its input, and is safe for concurrent use. The result does not depend on the order of the input.
//
// A pod has one identity, and is an instance of every Service that selects it. Labels give it neither the identity
// nor the calls of a service whose name belongs to someone else; see [Claim].
package catalog

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/inject"
	"supercluster/registry"
)

// OwnerKey is the metadata key that names the controller of a record.
const OwnerKey = registry.ControllerMetadata

// The reasons of events.
const (
	BindingRequired = "BindingRequired"
	NoService       = "NoService"
	WrongService    = "WrongService"
	NoSidecar       = "NoSidecar"
	NotInMesh       = "NotInMesh"
	InvalidPort     = "InvalidPort"
	AssumedHTTP     = "AssumedHTTP"
)

// Namespace is the state of a Kubernetes namespace.
type Namespace struct {
	// Cluster is the name of the issuer, and Owner the value of OwnerKey.
	Tenant, Name, Cluster, Owner string
	// Pods have not finished, and own their address if they have one.
	Pods     []*corev1.Pod
	Services []corev1.Service
	Slices   []discoveryv1.EndpointSlice
	// Zones has the zone of each node.
	Zones map[string]string
	// MayAssume reports whether a ServiceAccount may run as a service.
	MayAssume func(account, service string) bool
	// Bound reports whether any binding names a service.
	Bound func(service string) bool
	// ClaimOf returns the strongest claim to the name of a Service.
	ClaimOf func(service string) Claim
	// HasBinding reports whether a pod has a binding of its own, and MayBind whether it can get one.
	HasBinding, MayBind func(*corev1.Pod) bool
	// Leaving is set if the namespace has lost its label, so that new pods get no sidecar.
	Leaving bool
	// HasFrontend reports whether the region has the frontend of a Service.
	HasFrontend func(service string) bool
	// IsInstance reports whether the region has a pod as an instance of a service.
	IsInstance func(service string, pod *corev1.Pod) bool
	// HasHTTPRules reports whether an intention has HTTP rules for a service, so that the region rejects its first TCP port.
	HasHTTPRules func(service string) bool
}

// Plan is what the registry should contain.
type Plan struct {
	Services  []Definition
	Frontends []Frontend
	Instances []Instance
	Problems  []Problem
	Targets   Targets
	// Bound has the pods that need a binding of their own, because they run as a Service that selected them.
	Bound []*corev1.Pod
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

type builder struct {
	*Namespace
	Plan Plan
	// members has the pods of each service.
	members map[string][]member
	// optedOut has the pods without a sidecar that join a service if it has other members.
	optedOut map[string][]member
	// populated has the Services that select any pod.
	populated map[string]bool
	// migrating has the services with ready pods that predate injection and cannot be registered.
	migrating map[string]bool
	// defaultPorts has the port of each pod with [registry.DefaultServiceMetadata].
	defaultPorts map[*corev1.Pod]uint32
	// manual has the Services without a selector that are in the mesh, in order of precedence.
	manual []*Manual
}

// Plan computes the records of the namespace.
func (n *Namespace) Plan() *Plan {
	b := &builder{Namespace: n, members: map[string][]member{}, populated: map[string]bool{}, migrating: map[string]bool{}}
	b.optedOut, b.defaultPorts = map[string][]member{}, map[*corev1.Pod]uint32{}
	b.Plan.Targets, b.Plan.meshed = Targets{}, map[ServicePort]bool{}
	b.adoptManual()
	for _, pod := range slices.SortedFunc(slices.Values(n.Pods), func(a, b *corev1.Pod) int { return strings.Compare(a.Name, b.Name) }) {
		b.place(pod)
	}
	for _, group := range b.groups() {
		b.addGroup(group)
	}
	for _, m := range b.manual {
		b.addService([]*corev1.Service{m.Service})
	}
	b.divertOthers()
	return &b.Plan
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

// addGroup adds Services that have the same selector. Those without pods or a binding of their own are aliases, if possible.
func (b *builder) addGroup(group []*corev1.Service) {
	at := slices.IndexFunc(group, b.hasOwnMembers)
	if at < 0 {
		// A bound service keeps its addresses. Otherwise, any pod could get its calls by copying its labels.
		at = slices.IndexFunc(group, func(s *corev1.Service) bool { return b.Bound(s.Name) })
	}
	if at < 0 {
		at = slices.IndexFunc(group, func(s *corev1.Service) bool { return len(b.members[s.Name]) > 0 })
	}
	if at < 0 && b.populated[group[0].Name] {
		for _, s := range slices.DeleteFunc(group, inject.Headless) {
			b.Plan.Warn(s, NotInMesh, "None of the pods of %s is registered, so calls to its cluster IP do not use mutual TLS. "+
				"See the events of the pods", s.Name)
		}
		return
	}
	main := group[max(at, 0)]
	fronts := []*corev1.Service{main}
	for _, s := range group {
		switch {
		case s == main:
		case b.hasOwnMembers(s) || b.Bound(s.Name) || !b.canBeAlias(s, main):
			b.addService([]*corev1.Service{s})
		default:
			fronts = append(fronts, s)
		}
	}
	b.addService(fronts)
}

// canBeAlias reports whether the cluster IP of s can lead to the service of main, which has the same selector.
func (b *builder) canBeAlias(s, main *corev1.Service) bool {
	members := b.members[main.Name]
	if len(members) > 0 && len(b.members[s.Name]) == 0 {
		return true // a service of its own would have no instances
	}
	// An instance has one readiness. The callers of a headless Service choose the pod, and ignore it.
	publishes := s.Spec.PublishNotReadyAddresses
	if publishes != main.Spec.PublishNotReadyAddresses && !inject.Headless(s) && (publishes || !inject.Headless(main)) {
		return false
	}
	// The service would get the further ports too, and its policies would cover them.
	shared := tcpPorts(main)
	further := slices.DeleteFunc(tcpPorts(s), func(p port) bool { return shared.find(p) >= 0 })
	if slices.ContainsFunc(members, member.owner) || len(members) == 0 && b.Bound(main.Name) {
		return !b.HasHTTPRules(main.Name) || !slices.ContainsFunc(further, func(p port) bool { return p.protocol == pb.Protocol_PROTOCOL_TCP })
	}
	return len(further) == 0
}

// addService adds the service that is named like the first of the Services that lead to it.
func (b *builder) addService(fronts []*corev1.Service) {
	main, members := fronts[0], b.members[fronts[0].Name]
	if len(members) > 0 {
		members = slices.Concat(members, b.optedOut[main.Name])
	}
	ports := b.collectPorts(fronts, members)
	b.assumeHTTP(ports, fronts, members)
	if len(ports) == 0 {
		b.Plan.Warn(main, NotInMesh, "The Service is not registered, because it has no usable TCP port")
		return
	}
	b.addDefinition(main, ports, members)
	publishUnready := main.Spec.PublishNotReadyAddresses
	for _, s := range fronts {
		if b.hasLeft(main.Name, members) {
			break
		}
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
		b.addInstance(main.Name, m, ports, slices.Contains(m.selecting, main) && (publishUnready || b.readyIn(main, m.pod)))
	}
	for _, alias := range fronts[1:] {
		b.addAlias(alias, ports, members)
	}
}

func (b *builder) addDefinition(s *corev1.Service, all ports, members []member) {
	b.Plan.Services = append(b.Plan.Services, Definition{&pb.Service{
		Tenant: b.Tenant, Namespace: b.Name, Name: s.Name, Protocol: all[0].protocol, Ports: all.defined(members),
		Metadata:   map[string]string{OwnerKey: b.Owner},
		FailClosed: true, // as in Kubernetes, a pod that is not ready gets no calls
	}, s})
}

// addAlias registers a Service whose cluster IP leads to another service, so that its intentions and policies apply to
// its ports too. shared and members are those of the other service.
func (b *builder) addAlias(s *corev1.Service, shared ports, members []member) {
	var all ports
	for _, p := range tcpPorts(s) {
		if at := shared.find(p); at >= 0 {
			p.protocol = shared[at].protocol
			all.add(p)
		}
	}
	if len(all) == 0 {
		return
	}
	members = slices.DeleteFunc(slices.Clone(members), func(m member) bool {
		if inject.RunsAs(m.pod) == "" && slices.Contains(m.selecting, s) && b.admitsOptedOut(s.Name) {
			return false
		}
		return !slices.ContainsFunc(b.members[s.Name], func(own member) bool { return own.pod == m.pod })
	})
	b.addDefinition(s, all, members)
	b.addOwnTargets(s, all)
	for _, m := range members {
		b.addInstance(s.Name, m, all, s.Spec.PublishNotReadyAddresses || isReady(m.pod))
	}
}
