package gatewayapi

import (
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// closed ends the note for something that makes routes reject all requests.
const closed = "; until then, the affected routes respond with 403"

// The types of conditions.
const (
	accepted     = "Accepted"
	resolvedRefs = "ResolvedRefs"
	conflicted   = "Conflicted"
	programmed   = "Programmed"
)

// destination is what differs between a cluster and an import.
type destination interface {
	// find returns a Namespace, Service, Secret or ConfigMap, or nil.
	find(Reference) *object
	// backend returns the backend for a reference, without its weight, or nil if the reference is not valid.
	backend(r *rule, f *field) *pb.Backend
	// certificate returns the certificate in a Secret that a listener may use.
	certificate(l *listener, f *field, secret Reference) (*pb.ServedCertificate, error)
	// portName names the listener of the result that serves a listener.
	portName(l *listener) string
}

// translator is the state of one translation.
type translator struct {
	destination
	*checker
	// partial is set for an import, whose input can lack objects that the cluster has.
	partial bool
	// grants are the ReferenceGrants by namespace.
	grants map[string][]*object
	// guarded has the targets of policies that cannot be applied.
	guarded map[section]bool
	// backendTLS has the BackendTLSPolicies of each Service, the oldest first.
	backendTLS map[Reference][]*tlsPolicy
	// parents are the Gateways and ListenerSets.
	parents map[Reference]*parent
	// assumed stands in for all parents if an import has none.
	assumed *parent
}

func newTranslator(d destination, m *Memory) *translator {
	return &translator{
		destination: d, checker: newChecker(m), grants: map[string][]*object{}, guarded: map[section]bool{},
		backendTLS: map[Reference][]*tlsPolicy{}, parents: map[Reference]*parent{},
	}
}

// section is an object, or its listener, rule or port with a name.
type section struct {
	Reference
	part string
}

// problem is the reason and the message of a condition that is not as it should be.
type problem struct{ reason, message string }

func problemf(reason, format string, args ...any) *problem {
	return &problem{reason, fmt.Sprintf(format, args...)}
}

// isGuarded reports whether a policy that cannot be applied targets a part of an object.
func (t *translator) isGuarded(r Reference, part string) bool {
	return len(t.guarded) > 0 && (t.guarded[section{r, part}] || t.guarded[section{Reference: r}] ||
		t.guarded[section{Reference: Reference{Group: r.Group, Kind: r.Kind}}] || t.guarded[section{Reference: Reference{Namespace: r.Namespace}}])
}

// permitted reports whether an object may refer to another, which requires a ReferenceGrant across namespaces.
func (t *translator) permitted(from, to Reference) bool {
	return from.Namespace == to.Namespace || slices.ContainsFunc(t.grants[to.Namespace], func(grant *object) bool {
		return slices.ContainsFunc(grant.spec.get("from").items(), func(f *field) bool {
			return referenceIn(f, "", "", "") == Reference{from.Group, from.Kind, from.Namespace, ""}
		}) && slices.ContainsFunc(grant.spec.get("to").items(), func(f *field) bool {
			return f.get("group").value() == to.Group && f.get("kind").value() == to.Kind && f.get("name").or(to.Name) == to.Name
		})
	})
}

func notPermitted(from, to Reference) *problem {
	return problemf("RefNotPermitted", "no ReferenceGrant in the namespace %s lets a %s of %s refer to %s", to.Namespace, from.Kind, from.Namespace, to)
}

// authorities returns the CA certificates in the ConfigMaps of a list of references. wrongKind is the reason for another kind.
func (t *translator) authorities(from *object, references *field, wrongKind string) (pem string, p *problem) {
	for _, f := range references.items() {
		to := referenceIn(f, "", "ConfigMap", from.Namespace)
		if !to.is("", "ConfigMap") {
			return "", problemf(wrongKind, "CA certificates must be in a ConfigMap, not in %s", to)
		}
		if !t.permitted(from.Reference, to) {
			return "", notPermitted(from.Reference, to)
		}
		source := t.find(to)
		if source == nil || source.root.get("data", "ca.crt") == nil {
			return "", problemf("InvalidCACertificateRef", "there is no %s with the key ca.crt", to)
		}
		source.directive.Converted()
		text := strings.TrimSpace(source.root.get("data", "ca.crt").value()) + "\n"
		if !strings.Contains(text, "-----BEGIN") || t.valid(&pb.Service{Name: "check", Tls: &pb.BackendTLS{Ca: text}}) != nil {
			return "", problemf("InvalidCACertificateRef", "ca.crt of %s is not a list of certificates in PEM format", to)
		}
		pem += text
	}
	if pem == "" {
		return "", problemf("InvalidCACertificateRef", "caCertificateRefs is empty")
	}
	return pem, nil
}
