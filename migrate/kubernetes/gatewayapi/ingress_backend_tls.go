package gatewayapi

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

const proxySSLSecret = "proxy-ssl-secret"

// readBackendTLS reads backend-protocol and proxy-ssl-*. As in ingress-nginx, certificates are verified only on request.
func (a *annotations) readBackendTLS() {
	const secretName, verifyName = proxySSLSecret, "proxy-ssl-verify"
	protocol := strings.ToUpper(a.values["backend-protocol"])
	a.take("backend-protocol", func(string) bool { return slices.Contains([]string{"HTTP", "HTTPS", "GRPC", "GRPCS"}, protocol) })
	for _, name := range []string{verifyName, "proxy-ssl-server-name"} {
		a.take(name, func(value string) bool { return value == "on" || value == "off" })
	}
	a.take("proxy-ssl-protocols", func(value string) bool { return slices.Contains(strings.Fields(value), "TLSv1.2") })
	a.grpc = strings.HasPrefix(protocol, "GRPC")
	serverName, verifies := a.text("proxy-ssl-name", ""), a.values[verifyName] == "on"
	if protocol != "HTTPS" && protocol != "GRPCS" {
		a.taken[secretName], a.taken["proxy-ssl-verify-depth"] = true, true // they have no effect in ingress-nginx either
		return
	}
	a.tls = &pb.ConnectionTLS{InsecureSkipVerify: !verifies, ThroughSidecars: true}
	if _, passes := a.hostWide[sslPassthrough]; !passes {
		a.checkSidecars("backend-protocol", true)
	}
	if verifies || a.values["proxy-ssl-server-name"] == "on" {
		a.tls.Sni = serverName
	}
	a.taken["proxy-ssl-verify-depth"] = true
	if verifies {
		a.anyDepth("proxy-ssl-verify-depth")
	}
	if a.text(secretName, "") == "" && !verifies {
		return
	}
	secret := a.named(secretName, "Secret")
	switch {
	case secret == nil:
		return
	case verifies && serverName == "":
		a.reject(verifyName, "proxy-ssl-name must be a name in the certificate of the backend")
	case verifies:
		a.tls.Ca = a.authority(secretName, secret)
	}
	if secretText(secret, "tls.crt") != "" {
		a.presentCertificate(secretName, secret.Reference)
	}
}

// presentCertificate makes the backends of this Ingress, and no others, receive a client certificate.
func (a *annotations) presentCertificate(name string, secret Reference) {
	c, g := a.cluster, a.gateway
	chosen, err := c.chooseCertificate(g.served, secret, anyChain)
	known := slices.Contains(g.message.GetBackendCertificates(), c.certificateName(g.served, secret))
	switch {
	case err != nil:
		a.reject(name, "%v", err)
		return
	case !known && len(g.message.GetBackendCertificates()) == maxPerPort:
		a.reject(name, "an IngressClass can have only %d client certificates", maxPerPort)
		return
	case chosen.stale != nil:
		a.in.note(IngressDiffers, chosen.stale.reason, "%s", chosen.stale.message)
	}
	a.tls.Certificate = c.addCertificate(g.served, secret, chosen)
	if !known {
		g.message.BackendCertificates = append(g.message.BackendCertificates, a.tls.GetCertificate())
	}
}

// backendTLS returns the TLS settings for the backends of a location, which can depend on the other Ingresses of its host.
func (h *ingressHost) backendTLS(c *cluster, l location) *pb.ConnectionTLS {
	a := l.in.settings
	values := maps.Clone(a.values)
	implied := values["backend-protocol"] == "" && h.passesTo(c, l.ingressPath)
	if implied {
		values["backend-protocol"] = "HTTPS"
	}
	if a.closed || !strings.EqualFold(values["backend-protocol"], "HTTPS") { // proxy_ssl_* of a server does not apply to gRPC
		return a.tls
	}
	own, from := a.tls, h.proxySSLSource(l.in)
	if implied {
		own = h.readTLSFor(l.in, values)
	}
	hasSecret := values[proxySSLSecret] != ""
	switch {
	case own == nil || from == nil || from == l.in || hasSecret && (own.GetCertificate() != "" || from.Namespace != l.in.Namespace):
		return own
	case from.Namespace == l.in.Namespace:
	case l.in.Namespace == h.ingresses[0].Namespace: // a newer namespace cannot close the paths of the oldest
		a.differs("backend-protocol", "proxy-ssl-* of an Ingress in another namespace does not apply to the whole host "+h.name)
		return own
	default:
		h.close(l.in, "HostConflict", "the host has %s in another namespace. Give this Ingress its own", proxySSLSecret)
		return own
	}
	maps.DeleteFunc(values, func(name, _ string) bool { return strings.HasPrefix(name, "proxy-ssl-") })
	for name, value := range from.settings.values {
		if strings.HasPrefix(name, "proxy-ssl-") {
			values[name] = value
		}
	}
	inherited := h.readTLSFor(l.in, values)
	if !hasSecret {
		return inherited
	}
	own = proto.CloneOf(own)
	own.Certificate = inherited.GetCertificate()
	return own
}

// proxySSLSource returns the oldest Ingress of the host with proxy-ssl-secret, or nil. It prefers the namespace of another Ingress.
func (h *ingressHost) proxySSLSource(heir *ingress) (first *ingress) {
	if !slices.Contains(h.ingresses, heir) {
		return nil
	}
	for _, in := range h.ingresses {
		switch {
		case in.settings.values[proxySSLSecret] == "":
		case in.Namespace == heir.Namespace:
			return in
		case first == nil:
			first = in
		}
	}
	return first
}

// readTLSFor returns the settings that an Ingress would have with other annotations. If they are not valid, the host closes it.
func (h *ingressHost) readTLSFor(in *ingress, values map[string]string) *pb.ConnectionTLS {
	a := *in.settings
	a.values, a.taken, a.tls = values, map[string]bool{}, nil
	a.readBackendTLS()
	for name := range values {
		a.closed = a.closed || strings.HasPrefix(name, "proxy-ssl-") && !a.taken[name]
	}
	if a.closed {
		h.close(in, "NotServed", "its proxy-ssl-* annotations, which apply to all HTTPS backends of the host, cannot be applied")
	}
	return a.tls
}
