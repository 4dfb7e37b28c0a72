package gatewayapi

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

// Features are the features of the Gateway API that Translate supports, under the names of its conformance suite.
var Features = []string{
	"BackendTLSPolicy", "BackendTLSPolicySANValidation", "GRPCRoute", "GRPCRouteNamedRouteRule", "Gateway", "GatewayAddressEmpty",
	"GatewayBackendClientCertificate", "GatewayFrontendClientCertificateValidation", "GatewayFrontendClientCertificateValidationInsecureFallback",
	"GatewayHTTPListenerIsolation", "GatewayHTTPSListenerDetectMisdirectedRequests", "GatewayInfrastructure", "GatewayPort8080",
	"GatewayStaticAddresses", "HTTPRoute", "HTTPRoute303RedirectStatusCode", "HTTPRoute307RedirectStatusCode", "HTTPRoute308RedirectStatusCode",
	"HTTPRouteBackendProtocolH2C", "HTTPRouteBackendProtocolWebSocket", "HTTPRouteBackendRequestHeaderModification", "HTTPRouteBackendTimeout",
	"HTTPRouteCORS", "HTTPRouteDestinationPortMatching", "HTTPRouteHostRewrite", "HTTPRouteMethodMatching", "HTTPRouteNamedRouteRule",
	"HTTPRouteParentRefPort", "HTTPRoutePathRedirect", "HTTPRoutePathRewrite", "HTTPRoutePortRedirect", "HTTPRouteQueryParamMatching",
	"HTTPRouteRequestMirror", "HTTPRouteRequestMultipleMirrors", "HTTPRouteRequestPercentageMirror", "HTTPRouteRequestTimeout",
	"HTTPRouteResponseHeaderModification", "HTTPRouteRetry", "HTTPRouteSchemeRedirect", "ListenerSet", "ReferenceGrant", "TCPRoute", "TLSRoute",
	"TLSRouteModeMixed", "TLSRouteModeTerminate", "UDPRoute",
}

// cluster is the destination of the controller. All documents of a gateway are in its namespace, including those for the
// routes of other namespaces, because several namespaces can share a host.
type cluster struct {
	*translator
	*Cluster
	out *Output
	// fetched and resolved have the results of Get and Backend, and found the objects for the former.
	fetched  map[Reference]map[string]any
	resolved map[Backend][2]string
	found    map[Reference]*object
	// chains has the results of StoredChain.
	chains map[string]string
	// earlierRoutes is what the memory had, and recording what it receives about the current route.
	earlierRoutes map[Reference]*memo
	recording     *memo
	// served has the gateways in the order of their age, and servedAs finds them.
	served   []*served
	servedAs map[*gateway]*served
	// used has the ports that each rule refers to, and backends those of the rules that are served.
	used     map[*rule][]Backend
	backends map[Backend]bool
	// services has the Services and the services of the registry that each rule refers to.
	services map[*rule][]Reference
	// policies has the policies for each target, the oldest first.
	policies map[Reference][]*policy
	// protected has a policy that rejects requests for each Service that has one.
	protected map[Reference]Reference
	// takesConsumers has the Services whose access policy accepts API keys or passwords.
	takesConsumers map[Reference]bool
	// forwards has the backends of each TLSRoute, TCPRoute and UDPRoute.
	forwards map[*route][]*pb.Backend
	// causes names, for each guarded target, the first policy that cannot be applied and the reason.
	causes map[Reference]string
	// canaries has the Services that receive requests as a canary.
	canaries map[Reference]bool
}

// served is a gateway and its documents.
type served struct {
	*gateway
	out *Gateway
	// sets are its ListenerSets.
	sets                           []*parent
	certificates, policies, routes []Document
	// names has the names of the certificate and route documents.
	names map[string]bool
	// chosen has the certificate for each Secret that has a document.
	chosen map[Reference]choice
	// claimed has the names for which each port has a certificate.
	claimed map[Port]map[string]bool
	// forwardBytes is the size of the backends in the gateway document.
	forwardBytes int
}

// Translate computes the documents and the statuses for the objects of a cluster.
func Translate(in *Cluster) *Output {
	c := &cluster{
		Cluster: in, out: &Output{Statuses: make(map[Reference]*Status, len(in.Objects))}, found: map[Reference]*object{}, servedAs: map[*gateway]*served{},
		used: map[*rule][]Backend{}, backends: map[Backend]bool{}, policies: map[Reference][]*policy{}, forwards: map[*route][]*pb.Backend{},
		protected: map[Reference]Reference{}, services: map[*rule][]Reference{}, fetched: map[Reference]map[string]any{}, resolved: map[Backend][2]string{},
		chains: map[string]string{}, canaries: map[Reference]bool{},
	}
	if in.Memory != nil {
		c.earlierRoutes = in.Memory.routes
	}
	c.translator = newTranslator(c, in.Memory)
	kinds := c.index()
	c.indexPolicies()
	c.addGateways(kinds["GatewayClass"], kinds["Gateway"], kinds["ListenerSet"])
	c.review(kinds)
	for _, kind := range []string{"HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute"} {
		for _, o := range kinds[kind] {
			c.addRemembered(o)
		}
	}
	c.addIngresses(kinds["IngressClass"], kinds["Ingress"])
	for _, s := range c.served {
		c.finishGateway(s)
		s.out.ConsumerNamespaces = c.consumerNamespaces(s)
	}
	c.registerForRecords()
	c.reportPolicies()
	c.out.Backends = slices.SortedFunc(maps.Keys(c.backends), func(a, b Backend) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name), Port{a.Port, a.UDP}.compare(Port{b.Port, b.UDP}))
	})
	for _, b := range c.out.Backends {
		c.out.Targets = append(c.out.Targets, c.targetOf(b))
	}
	return c.out
}

func (p Port) compare(other Port) int {
	if p.Number != other.Number || p.UDP == other.UDP {
		return cmp.Compare(p.Number, other.Number)
	}
	if p.UDP {
		return 1
	}
	return -1
}

// index returns the objects by kind, the oldest first.
func (c *cluster) index() map[string][]*object {
	all := make([]*object, 0, len(c.Objects))
	for _, data := range c.Objects {
		all = append(all, c.recall(data))
	}
	slices.SortFunc(all, olderFirst)
	kinds := map[string][]*object{}
	for _, o := range all {
		switch {
		case o.is(apiGroup, "ReferenceGrant"):
			c.grants[o.Namespace] = append(c.grants[o.Namespace], o)
		case o.is(apiGroup, "BackendTLSPolicy"):
			c.addTLSPolicy(o, o.spec.get("targetRefs").items())
		}
		if o.Group == apiGroup || o.is(ingressGroup, "Ingress", "IngressClass") {
			kinds[o.Kind] = append(kinds[o.Kind], o)
		}
	}
	return kinds
}

func (c *cluster) find(r Reference) *object {
	data := c.fetch(r)
	o, ok := c.found[r]
	if !ok {
		o = objectOf(data)
		c.found[r] = o
	}
	return o
}

// status returns the status of an object, and creates it if necessary.
func (c *cluster) status(o *object) *Status {
	s := c.out.Statuses[o.Reference]
	if s == nil {
		s = &Status{Generation: int64(o.root.get("metadata", "generation").number(0))}
		c.out.Statuses[o.Reference] = s
	}
	return s
}

// condition is true, with its type as its reason, unless there is a problem.
func condition(kind string, p *problem) Condition {
	if p == nil {
		return Condition{Type: kind, True: true, Reason: kind}
	}
	return Condition{Type: kind, Reason: p.reason, Message: p.message}
}

func (c *cluster) warn(o Reference, reason, format string, args ...any) {
	c.out.Warnings = append(c.out.Warnings, Warning{o, reason, fmt.Sprintf(format, args...)})
}

// warnAbout reports the notes of a verdict in a field as warnings.
func (c *cluster) warnAbout(o *object, f *field, path string, verdict conversion.Verdict) {
	for _, note := range f.notes(verdict, path) {
		c.warn(o.Reference, "UnsupportedValue", "%s", note)
	}
}

// document completes a message, and wraps it.
func (c *cluster) document(s *served, from Reference, name string, m proto.Message) Document {
	message, resource := m.ProtoReflect(), &pb.Resource{}
	for key, value := range map[protoreflect.Name]string{"tenant": c.Tenant, "namespace": s.out.Namespace, "name": name} {
		message.Set(message.Descriptor().Fields().ByName(key), protoreflect.ValueOfString(value))
	}
	resource.ProtoReflect().Set(resourceField(m), protoreflect.ValueOfMessage(message))
	return Document{From: from, Resource: resource}
}

// resourceField returns the field of pb.Resource for a message. Its name is that of the kind.
func resourceField(m proto.Message) protoreflect.FieldDescriptor {
	fields := (*pb.Resource)(nil).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); f.Message() == m.ProtoReflect().Descriptor() {
			return f
		}
	}
	return nil
}

// label returns a DNS label that starts like a Kubernetes name, and is unique for an identity.
func label(name string, identity ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(identity, "\x00")))
	name = strings.ReplaceAll(name, ".", "-")
	return fmt.Sprintf("%s-%x", strings.TrimRight(name[:min(len(name), 46)], "-"), sum[:8])
}
