package gatewayapi

import (
	"cmp"
	"encoding/json"
	"strings"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	ownAnnotations = "supercluster.io/"
	// listenersAnnotation has the last valid listenerParameters, on the Service of a class.
	listenersAnnotation = ownAnnotations + "listeners"

	classParameters = "An IngressClass also has serviceAnnotations (a YAML mapping without keys in " + ownAnnotations + "), " +
		"proxyProtocol (true or false), trustedNetworks (up to 256 addresses or CIDR ranges) and defaultCertificate (the name of a Secret)"
)

// ingressParameters are the parameters that only an IngressClass has.
type ingressParameters struct {
	serviceAnnotations map[string]string
	listeners          listenerParameters
}

// listenerParameters are stored in listenersAnnotation.
type listenerParameters struct {
	ProxyProtocol   bool     `json:"proxyProtocol,omitempty"`
	TrustedNetworks []string `json:"trustedNetworks,omitempty"`
	// DefaultCertificate is the NAMESPACE/NAME of a Secret.
	DefaultCertificate string `json:"defaultCertificate,omitempty"`
}

// setIngressParameter reports whether an entry of a ConfigMap in a namespace is a valid parameter. p is nil for Gateways.
func (c *cluster) setIngressParameter(p *ingressParameters, namespace, key, value string) bool {
	if p == nil {
		return false
	}
	switch key {
	case "serviceAnnotations":
		ok := yaml.Unmarshal([]byte(value), &p.serviceAnnotations) == nil
		for name := range p.serviceAnnotations {
			ok = ok && !strings.HasPrefix(name, ownAnnotations)
		}
		return ok
	case "proxyProtocol":
		p.listeners.ProxyProtocol = value == "true"
		return value == "true" || value == "false"
	case "trustedNetworks":
		p.listeners.TrustedNetworks = strings.Fields(strings.ReplaceAll(value, ",", " "))
		port := &pb.GatewayListener{Name: "check", Port: 80, TrustedNetworks: p.listeners.TrustedNetworks}
		return c.valid(&pb.Gateway{Name: "check", Proxies: []string{"*"}, Listeners: []*pb.GatewayListener{port}}) == nil
	case "defaultCertificate":
		// Whoever can edit the ConfigMap must not be able to use the keys of other namespaces.
		name := strings.TrimPrefix(value, namespace+"/")
		p.listeners.DefaultCertificate = namespace + "/" + name
		return name != "" && !strings.ContainsAny(name, "/ \n")
	}
	return false
}

// ingressClassOf returns the parameters of a class. While they are not valid, its listeners keep their last valid
// settings. Otherwise, a typo would make a load balancer the client of every request, and let all pass a source range.
func (c *cluster) ingressClassOf(o *object) class {
	k := c.parameters(class{parameters: Parameters{Engine: "builtin"}, ingress: &ingressParameters{}}, o.spec.get("parameters"), "")
	if l := k.ingress.listeners; l.ProxyProtocol && len(l.TrustedNetworks) == 0 {
		k.problem = cmp.Or(k.problem, problemf("InvalidParameters",
			"proxyProtocol requires trustedNetworks, because every peer that can connect could state any client address"))
	}
	if k.problem != nil {
		annotations, _ := c.classService(o)
		k.ingress.listeners = listenerParameters{}
		_ = json.Unmarshal([]byte(annotations[listenersAnnotation]), &k.ingress.listeners) // without it, there were none
	}
	return k
}

func (c *cluster) classService(class *object) (annotations map[string]string, exists bool) {
	if c.ClassService == nil {
		return nil, false
	}
	return c.ClassService(class.Reference)
}

// applyParameters gives a gateway without Ingresses the settings of its class.
func (c *cluster) applyParameters(g *ingressGateway, p *ingressParameters) {
	l := p.listeners
	g.out.ServiceAnnotations = p.serviceAnnotations
	if text, _ := json.Marshal(l); string(text) != "{}" { // it has only strings and a boolean
		if g.out.ServiceAnnotations == nil {
			g.out.ServiceAnnotations = map[string]string{}
		}
		g.out.ServiceAnnotations[listenersAnnotation] = string(text)
	}
	for _, port := range []*pb.GatewayListener{g.plain.port, g.secure.port} {
		port.ProxyProtocol, port.TrustedNetworks = l.ProxyProtocol, l.TrustedNetworks
	}
	g.trustsHeaders = len(l.TrustedNetworks) > 0 && !l.ProxyProtocol
	namespace, name, _ := strings.Cut(l.DefaultCertificate, "/")
	if name == "" {
		return
	}
	secret := Reference{Kind: "Secret", Namespace: namespace, Name: name}
	chosen, err := c.chooseCertificate(g.served, secret, anyChain)
	if err != nil {
		c.warn(g.Reference, "InvalidCertificateRef", "defaultCertificate: %v", err)
		return
	}
	if chosen.stale != nil {
		c.warn(g.Reference, chosen.stale.reason, "defaultCertificate: %s", chosen.stale.message)
	}
	// The first certificate of a listener serves the names that no other has.
	g.fallback = certificateOf(secret, chosen)
	c.serveCertificate(g, g.fallback, chosen)
}

// RefusedField returns a field for which no IngressClass applies a policy, or nothing. proxies is Cluster.Namespace.
func (p Policy) RefusedField(proxies string) string {
	if p.Target.Kind != "Ingress" || p.Namespace == proxies {
		return ""
	}
	return string(localField(withoutPortable(p.Message).ProtoReflect()))
}

// forwardingPolicy returns the forwarding headers of a class.
func (g *ingressGateway) forwardingPolicy() *pb.Transform {
	t := forwardingHeaders()
	if g.trustsHeaders {
		headers := t.GetRequest().GetHeaders()
		// The port that the client used is unknown, and 80 with the scheme https would break the links of applications.
		delete(headers.SetTemplate, "x-forwarded-port")
		headers.Remove = append(headers.Remove, "x-forwarded-port")
	}
	return t
}

// unlessScheme returns a match without the requests of a scheme. Its priority stays the same. The listener replaces the
// header unless the peer is trusted.
func unlessScheme(m *match, scheme string) *match {
	narrower := *m
	narrower.conditions = proto.CloneOf(m.conditions)
	if other, ok := m.conditions.GetExcept().GetHeaderPatterns()["x-forwarded-proto"]; ok { // it comes from a snippet
		scheme += "|(?:" + other + ")"
	}
	except := &pb.RouteExceptions{HeaderPatterns: map[string]string{"x-forwarded-proto": scheme}}
	proto.Merge(narrower.conditions, &pb.RouteMatch{Except: except})
	return &narrower
}
