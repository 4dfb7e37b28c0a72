package gatewayapi

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
	policies "supercluster/registry/policy"
	"supercluster/registry/valid"
)

// maxReplicas limits the parameter `replicas`.
const maxReplicas = 1000

// class is the result for a GatewayClass or an IngressClass.
type class struct {
	parameters Parameters
	problem    *problem
	// ingress is nil unless the class is an IngressClass.
	ingress *ingressParameters
}

// parameters applies the ConfigMap that a reference names.
func (c *cluster) parameters(k class, f *field, namespace string) class {
	if f == nil || k.problem != nil {
		return k
	}
	to := referenceIn(f, f.get("apiGroup").value(), "", namespace)
	if !to.is("", "ConfigMap") || to.Namespace == "" || c.find(to) == nil {
		k.problem = problemf("InvalidParameters", "the parameters must be a ConfigMap that exists, with its namespace, but are %s", to)
		return k
	}
	for _, entry := range c.find(to).root.get("data").entries() {
		value := strings.TrimSpace(entry.value())
		n, err := strconv.ParseInt(value, 10, 32)
		urls := strings.Fields(strings.ReplaceAll(value, ",", " "))
		switch {
		case entry.key == "engine" && (value == "builtin" || value == "envoy"):
			k.parameters.Engine = value
		case entry.key == "replicas" && err == nil && n >= 0 && n <= maxReplicas:
			k.parameters.Replicas = new(int32(n))
		case entry.key == "serviceType" && slices.Contains([]string{"LoadBalancer", "NodePort", "ClusterIP"}, value):
			k.parameters.ServiceType = value
		case entry.key == "foreignIssuers" && !slices.ContainsFunc(urls, func(url string) bool { return !policies.IsHTTPS(url) }):
			k.parameters.ForeignIssuers = urls
		case c.setIngressParameter(k.ingress, to.Namespace, entry.key, value):
		default:
			k.problem = problemf("InvalidParameters", "%s: %q is not a parameter, or its value is not valid. The parameters are engine (builtin or envoy), "+
				"replicas (0 to %d), serviceType (LoadBalancer, NodePort or ClusterIP) and foreignIssuers (https URLs). %s",
				to, entry.key, maxReplicas, classParameters)
		}
	}
	return k
}

func (c *cluster) classOf(parameters *field) class {
	return c.parameters(class{parameters: Parameters{Engine: "builtin"}}, parameters, "")
}

// newServed starts a gateway whose proxies run in a namespace.
func (c *cluster) newServed(o *object, namespace, name, className string, k class) *served {
	if name += "-" + c.Suffix; !valid.IsLabel(name) {
		name = label(name, name)
	}
	s := &served{gateway: c.newGateway(o, name), names: map[string]bool{}, chosen: map[Reference]choice{}, claimed: map[Port]map[string]bool{}}
	s.out = &Gateway{From: o.Reference, Namespace: namespace, Name: name, Class: className, Parameters: k.parameters, Frozen: k.problem != nil}
	s.message.Proxies, s.message.ExplicitRoutes = []string{"*"}, true
	c.served, c.servedAs[s.gateway] = append(c.served, s), s
	return s
}

func (c *cluster) addGateways(classObjects, gateways, sets []*object) {
	classes := map[string]class{}
	for _, o := range classObjects {
		if o.spec.get("controllerName").value() == c.Controller {
			classes[o.Name] = c.classOf(o.spec.get("parametersRef"))
			c.status(o).Conditions = []Condition{condition(accepted, classes[o.Name].problem)}
		}
	}
	for _, o := range gateways {
		if k, ours := classes[o.spec.get("gatewayClassName").value()]; ours {
			c.addGateway(o, k)
		}
	}
	for _, o := range sets {
		c.addListenerSet(o)
	}
}

func (c *cluster) addGateway(o *object, k class) {
	infrastructure := o.spec.get("infrastructure")
	k = c.parameters(k, infrastructure.get("parametersRef"), o.Namespace)
	s := c.newServed(o, o.Namespace, o.Name, o.spec.get("gatewayClassName").value(), k)
	s.out.Labels, s.out.Annotations = pairs(infrastructure.get("labels")), pairs(infrastructure.get("annotations"))
	c.addListeners(&s.parent)
	refusal, unprogrammed := s.chooseAddress()
	refusal = cmp.Or(k.problem, refusal)
	s.out.Frozen = refusal != nil || unprogrammed != nil

	acceptance := condition(accepted, cmp.Or(refusal, s.withoutListeners()))
	if acceptance.True && slices.ContainsFunc(s.listeners, func(l *listener) bool { return l.port == nil }) {
		acceptance.Reason, acceptance.Message = "ListenersNotValid", "some listeners are not valid; see their conditions"
	}
	if acceptance.True {
		identity := fmt.Sprintf("the source of its requests in intentions is %s/gateway:%s", s.out.Namespace, s.out.Name)
		acceptance.Message = strings.TrimPrefix(acceptance.Message+"; "+identity, "; ")
	}
	status := c.status(o)
	status.Conditions = []Condition{acceptance, condition(resolvedRefs, c.backendCertificate(s))}
	if reason, ok := c.Rejected[o.Reference]; ok {
		unprogrammed = &problem{"Invalid", reason}
	} else if !acceptance.True {
		unprogrammed = &problem{"Invalid", acceptance.Message}
	}
	if unprogrammed != nil {
		status.Conditions = append(status.Conditions, condition(programmed, unprogrammed))
	}
	if slices.ContainsFunc(s.message.GetListeners(), func(l *pb.GatewayListener) bool { return l.GetClients().GetAcceptInvalid() }) {
		status.Conditions = append(status.Conditions, Condition{"InsecureFrontendValidationMode", true, "ConfigurationChanged", "clients need no valid certificate"})
	}
	for _, f := range o.spec.entries() {
		if !slices.Contains([]string{"gatewayClassName", "listeners", "addresses", "infrastructure", "allowedListeners", "tls"}, f.key) {
			c.warn(o.Reference, "UnsupportedValue", "spec.%s has no effect", f.key)
		}
	}
}

func pairs(f *field) map[string]string {
	if f == nil {
		return nil
	}
	all := map[string]string{}
	for _, entry := range f.entries() {
		all[entry.key] = entry.value()
	}
	return all
}

// withoutListeners returns a problem if no listener of a parent is served.
func (p *parent) withoutListeners() *problem {
	if slices.ContainsFunc(p.listeners, func(l *listener) bool { return l.port != nil }) {
		return nil
	}
	return problemf("ListenersNotValid", "no listener is valid; see their conditions")
}

// chooseAddress returns why the Gateway is not accepted, or else why it cannot be programmed.
func (s *served) chooseAddress() (refusal, unprogrammed *problem) {
	for _, f := range s.spec.get("addresses").items() {
		value := f.get("value").value()
		address, err := netip.ParseAddr(value)
		switch {
		case f.get("type").or("IPAddress") != "IPAddress" || value != "" && err != nil:
			return problemf("UnsupportedAddress", "an address must be an IP address"), nil
		case value == "":
		case s.out.Address != "":
			unprogrammed = problemf("AddressNotUsable", "a Gateway can ask for only one address")
		default:
			s.out.Address = address.String()
		}
	}
	return nil, unprogrammed
}

// backendCertificate adds the certificate that the gateway presents to backends.
func (c *cluster) backendCertificate(s *served) *problem {
	f := s.spec.get("tls", "backend", "clientCertificateRef")
	if f == nil {
		return nil
	}
	secret := referenceIn(f, "", "Secret", s.Namespace)
	if !c.permitted(s.Reference, secret) {
		return notPermitted(s.Reference, secret)
	}
	chosen, err := c.chooseCertificate(s, secret, anyChain)
	if err != nil {
		return problemf("InvalidClientCertificateRef", "%v", err)
	}
	if s.message.BackendCertificate = c.addCertificate(s, secret, chosen); chosen.stale != nil {
		return &problem{"InvalidClientCertificateRef", chosen.stale.message}
	}
	return nil
}

func (c *cluster) addListenerSet(o *object) {
	owner := c.parents[referenceIn(o.spec.get("parentRef"), apiGroup, "Gateway", o.Namespace)]
	if owner == nil || owner.Kind != "Gateway" {
		return
	}
	p, status := &parent{object: o, gateway: owner.gateway}, c.status(o)
	refusal := problemf("NotAllowed", "allowedListeners of %s does not include the namespace %s", owner.Reference, o.Namespace)
	if allowed, _ := c.allows(owner.spec.get("allowedListeners", "namespaces"), "None", owner.Namespace, o.Namespace); allowed {
		c.addListeners(p)
		refusal = p.withoutListeners()
	}
	c.parents[o.Reference], status.Conditions = p, []Condition{condition(accepted, refusal)}
	if refusal != nil {
		status.Conditions = append(status.Conditions, condition(programmed, refusal))
	} else {
		c.status(owner.object).AttachedListenerSets++
	}
	s := c.servedAs[owner.gateway]
	s.sets = append(s.sets, p)
}

func (c *cluster) portName(l *listener) string {
	return label(fmt.Sprintf("%s-%d", strings.ToLower(l.protocol), l.Number), l.parent.gateway.message.GetName())
}

// finishGateway adds a gateway and the statuses of its listeners to the output.
func (c *cluster) finishGateway(s *served) {
	s.separateHosts()
	c.confineClosedRoutes(s)
	c.addForwards(s)
	c.addGatewayPolicies(s)
	for _, p := range append([]*parent{&s.parent}, s.sets...) {
		if p.Group != apiGroup {
			continue
		}
		status := c.status(p.object)
		for _, l := range p.listeners {
			status.Listeners = append(status.Listeners, l.status())
			if route := c.notFound(l); route != nil {
				s.routes = append(s.routes, c.document(s, p.Reference, label("not-found", s.out.Name, fmt.Sprint(l.Number), l.hostname), route))
			}
			if l.port != nil {
				c.warnAbout(p.object, l.spec, "listener "+l.name, conversion.Manual)
			}
		}
		if len(s.ports) > 0 {
			status.Gateways = []*Gateway{s.out}
		}
	}
	if len(s.ports) == 0 {
		return
	}
	s.out.Ports = slices.SortedFunc(maps.Keys(s.ports), Port.compare)
	if len(s.message.GetListeners()) > 0 {
		s.out.Documents = slices.Concat(s.certificates, s.policies, []Document{c.document(s, s.Reference, s.out.Name, s.message)}, s.routes)
	}
	c.out.Gateways = append(c.out.Gateways, s.out)
}

func (l *listener) status() ListenerStatus {
	conflict := Condition{Type: conflicted, Reason: "NoConflicts"}
	if p := l.problems[conflicted]; p != nil {
		conflict = Condition{conflicted, true, p.reason, p.message}
	}
	all := []Condition{condition(accepted, l.problems[accepted]), condition(resolvedRefs, cmp.Or(l.problems[resolvedRefs], l.stale)), conflict}
	if p := l.problems[programmed]; p != nil {
		all = append(all, condition(programmed, p))
	}
	for _, other := range l.parent.gateway.ports[l.Port] {
		if l.protocol == "HTTPS" && l.port != nil && other.port != nil && other != l && (covers(l.hostname, other.hostname) || covers(other.hostname, l.hostname)) {
			all = append(all, Condition{"OverlappingTLSConfig", true, "OverlappingHostnames", "a request on a connection for another listener receives 421"})
			break
		}
	}
	return ListenerStatus{Name: l.name, SupportedKinds: l.kinds, AttachedRoutes: len(l.routes), Conditions: all}
}
