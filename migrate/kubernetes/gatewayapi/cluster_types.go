package gatewayapi

import (
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// Cluster is the input of Translate. Objects have the form of decoded JSON, with apiVersion and kind, and are not modified.
type Cluster struct {
	// Controller is the controllerName of the GatewayClasses, and the controller of the IngressClasses, to serve.
	Controller string
	// Tenant is the tenant of all documents.
	Tenant string
	// Suffix distinguishes the documents of this cluster from those that other clusters write to the same namespaces.
	Suffix string
	// Namespace is where the gateways of IngressClasses run.
	Namespace string
	// Objects are all objects of the Gateway API, and all Ingresses and IngressClasses, in any order.
	Objects []map[string]any
	// Get returns a Namespace, Service, Secret or ConfigMap, or nil if it does not exist.
	Get func(Reference) map[string]any
	// Backend returns the registry's service and named port for a port of a Service.
	Backend func(Backend) (service, port string)
	// Policies are the custom resources that are traffic policies.
	Policies []Policy
	// Rejected has the region's reason for each object of which it has refused a document. Such an object fails closed.
	Rejected map[Reference]string
	// StoredChain is optional. It returns the chain that the region has for a certificate document, or nothing.
	StoredChain func(namespace, name string) string
	// ClassService is optional. It returns the annotations of the Service that the controller has created for an IngressClass.
	ClassService func(class Reference) (annotations map[string]string, exists bool)
	// Unready is optional. It reports whether a Service has no ready endpoint.
	Unready func(service Reference) bool
	// Memory is optional, and speeds up a series of translations.
	Memory *Memory
}

// Backend is a port of a Service that a route uses.
type Backend struct {
	Namespace, Name string
	Port            uint32
	UDP             bool
	// Own asks for the service that is named like the Service, if it has one besides that to which its cluster IP leads.
	Own bool
}

// Policy is a traffic policy that was written as a custom resource.
type Policy struct {
	Reference
	Created time.Time
	// Generation is returned in the Status.
	Generation int64
	// Target is in the namespace of the policy, and is zero for a record of the registry. Section is the name of one of its
	// rules, or empty.
	Target  Reference
	Section string
	// ForNamespace is set for a record that targets its whole namespace.
	ForNamespace bool
	// Message is the policy without tenant, namespace, name and target.
	Message proto.Message
	// Invalid is the reason why the policy cannot be applied. The routes that it affects then fail closed.
	// Policies for a Service are never translated, so they only close routes.
	Invalid string
}

// isRecord reports whether the policy is stored under its own name, instead of being translated.
func (p Policy) isRecord() bool { return p.Target.Kind == "" || p.Target.Kind == "Service" }

// Output is what a cluster's objects amount to. It does not depend on their order.
type Output struct {
	Gateways []*Gateway
	// Backends are the ports whose endpoints the registry needs.
	Backends []Backend
	// Targets has the names under which the routes refer to them.
	Targets []Target
	// Statuses has an entry for each object that this controller is responsible for.
	Statuses map[Reference]*Status
	// Warnings are to be reported as events.
	Warnings []Warning
	// Ingresses has a report for each Ingress of this controller's classes.
	Ingresses []*IngressReport
}

// Target is a backend with its service and named port in the registry.
type Target struct {
	Backend
	Service, PortName string
	// Canary is set if routes use the backend only while it has a ready endpoint.
	Canary bool
}

// IngressVerdict compares the behavior of an Ingress with that under ingress-nginx. A greater one is worse.
type IngressVerdict int

const (
	// IngressUnchanged means that only the differences apply that all Ingresses have.
	IngressUnchanged IngressVerdict = iota
	// IngressDiffers means that the Ingress is served, but some part has no effect or another one.
	IngressDiffers
	// IngressClosed means that some or all of its paths are rejected or left out.
	IngressClosed
)

// IngressReport is what became of an Ingress.
type IngressReport struct {
	Ingress Reference
	Verdict IngressVerdict
	// Reasons are also among the Warnings of the Output.
	Reasons []Warning
}

// Gateway is a set of proxies, which is described by a Gateway or an IngressClass.
type Gateway struct {
	From Reference
	// Namespace is that of the proxies and all documents, and Name that of the gateway document.
	Namespace, Name string
	// Class is the name of the GatewayClass or IngressClass.
	Class      string
	Parameters Parameters
	// Frozen is set if the parameters or the addresses are not valid. Proxies are then neither created nor changed.
	Frozen bool
	// Labels and Annotations belong on the objects that are created for the gateway.
	Labels, Annotations map[string]string
	// ServiceAnnotations belong only on the Service.
	ServiceAnnotations map[string]string
	// Address is the requested address of the load balancer, or empty.
	Address string
	// Ports also has those of listeners that wait for a certificate, so that the Service keeps its address.
	Ports []Port
	// Documents are in the order in which they can be written safely: certificates, policies, the gateway and routes.
	// There is no gateway document while no listener is valid. Its field `proxies` is `*`.
	Documents []Document
	// ConsumerNamespaces are those whose API keys and passwords the proxies check, in sorted order.
	ConsumerNamespaces []string
}

// Parameters are the settings of a gateway's proxies. Zero values stand for the controller's defaults.
type Parameters struct {
	// Engine is `builtin` or `envoy`, and never empty.
	Engine      string
	Replicas    *int32
	ServiceType string
	// ForeignIssuers are the URLs at which the policies of other namespaces may have the proxies look for keys.
	ForeignIssuers []string
}

// Port is a port of a gateway's Service, and of its pods.
type Port struct {
	Number uint32
	UDP    bool
}

// Document is a resource of the registry, and the object that it results from.
type Document struct {
	From Reference
	*pb.Resource
	// anyPath is set for a route that rejects all paths, because its own is not valid.
	anyPath bool
}

// Warning describes a part of an object that has no effect, or another one than its author may expect.
type Warning struct {
	Object          Reference
	Reason, Message string
}

// Status is this controller's part of an object's status. A Gateway, a ListenerSet or a listener has the condition
// Programmed only if it is false regardless of the proxies. Otherwise, the controller adds it.
type Status struct {
	// Generation is the metadata.generation of the object.
	Generation int64
	// Conditions are those of a GatewayClass, a Gateway, a ListenerSet or a Policy.
	Conditions []Condition
	Listeners  []ListenerStatus
	// AttachedListenerSets counts the accepted ListenerSets of a Gateway.
	AttachedListenerSets int
	// Parents are the parents of a route, or the ancestors of a BackendTLSPolicy.
	Parents []ParentStatus
	// Gateways serve the object. An Ingress that is not served has none.
	Gateways []*Gateway
}

// Condition is a condition without its generation and time.
type Condition struct {
	Type            string
	True            bool
	Reason, Message string
}

// ListenerStatus is the status of a listener.
type ListenerStatus struct {
	Name string
	// SupportedKinds are kinds of the Gateway API's group.
	SupportedKinds []string
	AttachedRoutes int
	Conditions     []Condition
}

// ParentStatus is the status of an object with respect to one parent or ancestor.
type ParentStatus struct {
	// Ref is the parentRef or ancestorRef, in the form of decoded JSON.
	Ref        map[string]any
	Conditions []Condition
}
