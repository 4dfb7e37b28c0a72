package gatewayapi

import (
	"encoding/base64"
	"fmt"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// reject reports an annotation that cannot be applied, and closes the Ingress if the annotation can protect it.
func (a *annotations) reject(name, why string, args ...any) {
	a.taken[name] = true
	if !restricting().MatchString(name) {
		a.in.note(IngressDiffers, "UnsupportedAnnotation", "%s has no effect: %s", name, fmt.Sprintf(why, args...))
		return
	}
	a.closed = true
	if a.guardsHost(name, a.values[name]) {
		a.hostGuard = name
	}
	a.in.note(IngressClosed, "NotServed", "Requests are rejected with status 403, because %s cannot be applied: %s",
		name, fmt.Sprintf(why, args...))
}

// named returns the Secret or ConfigMap that an annotation names as [NAMESPACE/]NAME. Without it, the annotation is rejected.
func (a *annotations) named(name, kind string) *object {
	to := Reference{Kind: kind, Namespace: a.in.Namespace, Name: a.text(name, "")}
	if namespace, rest, qualified := strings.Cut(to.Name, "/"); qualified {
		to.Namespace, to.Name = namespace, rest
	}
	switch reason, rejected := a.cluster.Rejected[to]; {
	case to.Namespace != a.in.Namespace:
		a.reject(name, "the %s must be in the namespace of the Ingress", kind)
	case to.Name == "":
		a.reject(name, "it names no %s", kind)
	case a.cluster.find(to) == nil:
		a.reject(name, "%s does not exist", to)
	case rejected:
		a.reject(name, "the region rejects %s: %s", to, reason)
	default:
		return a.cluster.find(to)
	}
	return nil
}

// secretText returns the value of a key of a Secret, or nothing.
func secretText(secret *object, key string) string {
	text, _ := base64.StdEncoding.DecodeString(secret.root.get("data", key).value()) // Kubernetes has encoded it
	return strings.ToValidUTF8(string(text), "?")
}

// authority returns the CA certificates in the Secret of an annotation. Without them, the Ingress is closed.
func (a *annotations) authority(name string, secret *object) string {
	ca := strings.TrimSpace(secretText(secret, "ca.crt")) + "\n"
	switch {
	case secretText(secret, "ca.crl") != "":
		a.reject(name, "%s has ca.crl, and revocation lists are not implemented", secret.Reference)
	case !strings.Contains(ca, "-----BEGIN") || a.valid(&pb.Service{Name: "check", Tls: &pb.BackendTLS{Ca: ca}}) != nil:
		a.reject(name, "ca.crt of %s is not a list of certificates in PEM format", secret.Reference)
	default:
		return ca
	}
	return ""
}

// anyDepth takes a limit on the length of certificate chains.
func (a *annotations) anyDepth(name string) {
	if a.number(name, 0) > 0 {
		a.differs(name, "a chain of any length to the CA is accepted")
	}
}
