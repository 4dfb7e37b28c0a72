package gatewayapi

import (
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

// certificateDirectory is where the proxies must have the files of each TLS Secret. The Helm chart mounts them there.
const certificateDirectory = "/etc/gateway-tls"

type gateway struct {
	*object
	message   *pb.Gateway
	listeners []*listener
}

// listener is a listener of a Gateway. All those on one port share a listener of the result.
type listener struct {
	spec           *field
	name, hostname string
	number         uint32
	gateway        *gateway
	// port is nil if the listener is not converted.
	port *pb.GatewayListener
}

func (im *importer) convertGateways(objects []*object) (all []*gateway) {
	if len(objects) == 0 {
		port := &pb.GatewayListener{Name: "http", Port: 80}
		im.assumed = &gateway{object: &object{}}
		im.assumed.listeners = []*listener{{hostname: "*", gateway: im.assumed, port: port}}
		im.Add(&pb.Gateway{Name: conversion.GatewayName, Listeners: []*pb.GatewayListener{port}}).Comment = "The manifests have no Gateway, so this one is assumed."
	}
	for _, o := range objects {
		g := &gateway{object: o, message: &pb.Gateway{Name: conversion.GatewayName}}
		prefix := ""
		if len(objects) > 1 {
			g.message.Name = im.Name("gateway", o.name)
			prefix = g.message.GetName() + "-" // routes select listeners by name, across gateways
		}
		for _, f := range o.spec.get("listeners").items() {
			l := &listener{spec: f, name: f.get("name").value(), hostname: strings.ToLower(f.get("hostname").or("*")), number: f.get("port").number(0), gateway: g}
			g.listeners = append(g.listeners, l)
			im.convertListener(l, prefix)
		}
		o.spec.get("gatewayClassName").notNeeded("SuperCluster configures the proxies")
		o.spec.get("addresses").differs("the listeners bind all addresses; assign this address to the proxies or their load balancer")
		o.spec.get("infrastructure", "labels").notNeeded("you deploy the proxies")
		o.spec.get("infrastructure", "annotations").differs("set this on the Service or the pods of the proxies if they need it")
		o.spec.get("infrastructure", "parametersRef").manual("the parameters of the controller are not converted; check whether the proxies need them")
		o.spec.get("allowedListeners").notNeeded("each ListenerSet has a verdict of its own")
		o.spec.get("tls", "backend").manual("set tls.certificate and tls.key of the services to the files of this Secret")
		if err := conversion.Check(g.message); err != nil {
			o.directive.Manual("the Gateway is not converted: %v", err)
			for _, l := range g.listeners {
				l.port = nil
			}
		} else {
			im.Add(g.message, append([]*conversion.Directive{o.directive}, directives(o.spec.get("listeners"))...)...)
		}
		im.gateways[o.reference], all = g, append(all, g)
	}
	return all
}

func (im *importer) convertListener(l *listener, prefix string) {
	g := l.gateway
	protocol, ok := map[string]pb.ListenerProtocol{
		"HTTP": pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP, "HTTPS": pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS,
	}[l.spec.get("protocol").value()]
	if !ok {
		l.spec.manual("only HTTP and HTTPS listeners are converted; add a tls, passthrough, tcp or udp listener that forwards to the service")
		return
	}
	l.spec.get("allowedRoutes").each(func(f *field) { f.read = true })
	port := &pb.GatewayListener{Name: "new", Port: l.number, Protocol: protocol}
	if protocol == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS && !im.convertTLS(l, port) {
		return
	}
	if err := conversion.Check(&pb.Gateway{Name: "check", Listeners: []*pb.GatewayListener{port}}); err != nil {
		l.spec.manual("the listener is not converted: %v", err)
		return
	}
	for _, other := range g.listeners {
		if other.port != nil && other.number == l.number && (other.port.GetProtocol() != protocol || other.hostname == l.hostname) {
			l.spec.manual("the listener conflicts with the listener %s on the same port; remove one of them", other.name)
			return
		}
	}
	at := slices.IndexFunc(g.message.GetListeners(), func(p *pb.GatewayListener) bool { return p.GetPort() == l.number })
	if at < 0 {
		port.Name = im.Name("listener", fmt.Sprintf("%s%s-%d", prefix, l.spec.get("protocol").value(), l.number))
		l.port, g.message.Listeners = port, append(g.message.Listeners, port)
		return
	}
	l.port = g.message.GetListeners()[at]
	for _, c := range port.GetCertificates() {
		others := slices.DeleteFunc(l.port.GetCertificates(), func(o *pb.ServedCertificate) bool { return o.GetKey() == c.GetKey() })
		if l.hostname == "*" { // the first certificate serves unknown names
			l.port.Certificates = slices.Insert(others, 0, c)
		} else {
			l.port.Certificates = slices.Insert(others, len(others), c)
		}
	}
}

// convertTLS reports whether an HTTPS listener can be served as securely as before.
func (im *importer) convertTLS(l *listener, port *pb.GatewayListener) bool {
	g, settings := l.gateway, l.spec.get("tls")
	settings.get("options").manual("the TLS options of the controller are not converted; see min_tls_version and clients of the listener")
	for _, f := range settings.get("certificateRefs").items() {
		secret := referenceIn(f, "", "Secret", g.namespace)
		if secret.kind != "Secret" || !im.permitted(g.reference, secret) {
			l.spec.manual("the listener is not converted: %s is not a Secret that it may use; add the ReferenceGrant to the input", secret)
			return false
		}
		directory := certificateDirectory + "/" + secret.name
		if secret.namespace != g.namespace {
			directory += "." + secret.namespace
		}
		f.manual("put tls.crt and tls.key of this Secret into %s on each proxy, or replace the paths with a certificate resource", directory)
		port.Certificates = append(port.Certificates, &pb.ServedCertificate{Certificate: directory + "/tls.crt", Key: directory + "/tls.key"})
	}
	frontend := g.spec.get("tls", "frontend")
	validation := frontend.get("default", "validation")
	for _, f := range frontend.get("perPort").items() {
		if f.get("port").number(0) == l.number {
			validation = f.get("tls", "validation")
		}
	}
	if earlier := settings.get("frontendValidation"); earlier != nil { // its place before Gateway API 1.4
		earlier.manual("the listener is not converted; move this to spec.tls.frontend, which applies to a whole port")
		return false
	}
	if validation != nil {
		ca, ok := im.authorities(g.object, validation.get("caCertificateRefs"))
		if !ok {
			l.spec.manual("the listener is not converted, because the CA certificates for its clients are missing")
			return false
		}
		port.Clients = &pb.ClientCertificates{Ca: ca, Optional: validation.get("mode").value() == "AllowInsecureFallback"}
		if port.GetClients().GetOptional() {
			validation.get("mode").differs("clients need no certificate, but an invalid one is rejected")
		}
	}
	if settings.get("mode").or("Terminate") != "Terminate" {
		l.spec.manual("an HTTPS listener must terminate TLS")
		return false
	}
	return true
}

// authorities returns the CA certificates in the ConfigMaps of a list of references.
func (im *importer) authorities(from *object, references *field) (pem string, ok bool) {
	for _, f := range references.items() {
		to := referenceIn(f, "", "ConfigMap", from.namespace)
		source := im.objects[to]
		if source == nil || to.kind != "ConfigMap" || !im.permitted(from.reference, to) || source.root.get("data", "ca.crt") == nil {
			f.manual("add a ConfigMap with the key ca.crt to the input, and its ReferenceGrant if it is in another namespace")
			return "", false
		}
		source.directive.Converted()
		pem += strings.TrimSpace(source.root.get("data", "ca.crt").value()) + "\n"
	}
	return pem, pem != ""
}

// isolateListeners ends the hosts of a listener with 404 if its requests could otherwise fall through
// to the routes of a listener with a wider host name.
func (im *importer) isolateListeners(g *gateway) {
	for _, l := range g.listeners {
		at := slices.IndexFunc(g.listeners, func(wider *listener) bool {
			return wider.port != nil && wider.number == l.number && wider.hostname != l.hostname && covers(wider.hostname, l.hostname)
		})
		if at < 0 {
			continue
		}
		port := g.listeners[at].port.GetName()
		route := &pb.Route{
			Name: im.Name("route", port+"-"+l.name+"-not-found"), Hosts: []string{l.hostname}, Listeners: []string{port}, Priority: -1, Answer: &pb.Answer{Status: 404},
		}
		if err := conversion.Check(route); err != nil {
			l.spec.get("hostname").manual("the host name is not valid: %v", err)
			continue
		}
		im.Add(route, directives(l.spec.get("hostname"))...).Comment = "Keeps the requests for this listener from the routes of wider listeners."
	}
}
