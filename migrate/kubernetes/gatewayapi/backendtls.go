package gatewayapi

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
)

// tlsPolicy is a BackendTLSPolicy.
type tlsPolicy struct {
	*object
	targets []section
	// converted is set once the next fields are. Policies for Services that no route uses are never converted.
	converted bool
	settings  *pb.ConnectionTLS
	// unresolved is about the CA certificates. If refusal is set, there are no settings.
	unresolved, refusal *problem
}

func (t *translator) addTLSPolicy(o *object, targets []*field) {
	p := &tlsPolicy{object: o}
	for _, f := range targets {
		target := section{referenceIn(f, "", "Service", o.Namespace), f.get("sectionName").value()}
		if target.Namespace != o.Namespace {
			continue
		}
		p.targets = append(p.targets, target)
		all := t.backendTLS[target.Reference]
		if at, found := slices.BinarySearchFunc(all, p, func(a, b *tlsPolicy) int { return olderFirst(a.object, b.object) }); !found {
			t.backendTLS[target.Reference] = slices.Insert(all, at, p)
		}
	}
}

// winner returns the oldest policy that has exactly this target, or nil.
func (t *translator) winner(target section) *tlsPolicy {
	for _, p := range t.backendTLS[target.Reference] {
		if slices.Contains(p.targets, target) {
			return p
		}
	}
	return nil
}

// tlsPolicyFor returns the policy for a named port of a Service, or nil.
func (t *translator) tlsPolicyFor(service Reference, port string) *tlsPolicy {
	if p := t.winner(section{service, port}); p != nil {
		return p
	}
	return t.winner(section{Reference: service})
}

func (t *translator) convertTLSPolicy(p *tlsPolicy) {
	if p.converted {
		return
	}
	p.converted = true
	p.directive.Converted()
	validation := p.spec.get("validation")
	settings := &pb.ConnectionTLS{Sni: validation.get("hostname").value()}
	if validation.get("wellKnownCACertificates").value() != "System" {
		if settings.Ca, p.unresolved = t.authorities(p.object, validation.get("caCertificateRefs"), "InvalidKind"); p.unresolved != nil {
			validation.get("caCertificateRefs").manual("%s"+closed, p.unresolved.message)
			p.refusal = &problem{"NoValidCACertificate", p.unresolved.message}
		}
	}
	for _, f := range validation.get("subjectAltNames").items() {
		settings.Names = append(settings.Names, f.get(map[string]string{"Hostname": "hostname", "URI": "uri"}[f.get("type").value()]).value())
	}
	p.spec.get("options").manual("TLS options have no effect")
	if p.refusal != nil {
		return
	}
	backend := &pb.Backend{Service: "check", Connection: &pb.BackendConnection{Tls: settings}}
	if err := t.valid(&pb.Route{Name: "check", Hosts: []string{"*"}, Backends: []*pb.Backend{backend}}); err != nil {
		validation.manual("these settings are not valid (%v)"+closed, err)
		p.refusal = problemf("Invalid", "%v", err)
	} else if !validation.understood("; correct it" + closed) {
		p.refusal = problemf("Invalid", "spec.validation has a field that is unknown")
	} else {
		p.settings = settings
	}
}
