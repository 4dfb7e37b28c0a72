package controller

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"strings"
	"time"

	"supercluster/kubernetes/internal/gateways"
	"supercluster/test/testutil/testca"
)

func chainOf(c tls.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]}))
}

// secret writes the Secret site, with the chain of one certificate and the key of another.
func (f *gatewayFixture) secret(chain, key tls.Certificate) {
	der, err := x509.MarshalPKCS8PrivateKey(key.PrivateKey)
	f.check(err)
	encode := base64.StdEncoding.EncodeToString
	f.apply("Secret/shop/site", fmt.Sprintf("data: {tls.crt: %s, tls.key: %s}",
		encode([]byte(chainOf(chain))), encode(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))))
}

// servedChains returns the chains that the listeners in a namespace refer to.
func (f *gatewayFixture) servedChains(namespace string) (all string) {
	for _, g := range f.documents("gateway", namespace) {
		for _, l := range g.GetGateway().GetListeners() {
			for _, c := range f.documents("certificate", namespace) {
				if len(l.GetCertificates()) > 0 && l.GetCertificates()[0].GetCertificate() == c.GetCertificate().GetName() {
					all += c.GetCertificate().GetChain()
				}
			}
		}
	}
	return all
}

func testBadRenewal(f *gatewayFixture) {
	ca, site := testca.New(), testca.Names("a.test")
	first, second := ca.Issue(site), ca.Issue(site)
	expired := ca.Issue(site, testca.Valid(time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)))
	serves := func(c tls.Certificate) {
		f.t.Helper()
		f.eventually(chainOf(c)+chainOf(c), func() string { return f.servedChains("shop") + f.servedChains("mesh") })
	}
	reports := func(text string) {
		f.t.Helper()
		f.eventually("true", func() string {
			return fmt.Sprint(strings.Contains(f.field(edge, "{.status.listeners[0].conditions[*].message}"), text) &&
				strings.Count(f.allEvents(), text) >= 2)
		})
		f.expectField(edge, reason(".listeners[0]", "ResolvedRefs")+" "+reason(".listeners[0]", "Programmed"), "InvalidCertificateRef Programmed")
	}
	f.installCRDs("v1.6.3")
	f.gateway("shop")
	f.secret(first, first)
	f.apply(edge, "spec: {listeners: [{name: https, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: site}]}}]}")
	f.apply("IngressClass//public", "spec: {controller: "+gateways.Name+"}")
	f.apply("Ingress/shop/a", "spec: {ingressClassName: public, tls: [{secretName: site}], defaultBackend: {service: {name: web, port: {number: 80}}}}")
	f.start()
	f.run(edgeFleet)
	serves(first)

	f.secret(expired, expired)
	reports("expired on")
	serves(first)
	f.secret(second, first)
	reports("does not match")
	serves(first)

	// A certificate that the new controller had deleted could not come back, since no Secret has its key.
	f.stop()
	f.route("shop", "a")
	f.apply("Ingress/shop/b", "spec: {ingressClassName: public, rules: [{host: b.test, http: {paths: [{path: /, backend: {service: {name: web, port: {number: 80}}}}]}}]}")
	f.start()
	f.expectDocuments("route", "shop", 1)
	f.expectDocuments("route", "mesh", 2)
	serves(first)

	f.secret(second, second)
	serves(second)
	f.expectField(edge, reason(".listeners[0]", "ResolvedRefs"), "ResolvedRefs")
	f.secret(first, second)
	reports("does not match")
	serves(second)
	f.remove(objectAt("Secret/shop/site"))
	f.expectDocuments("certificate", "shop", 0)
	f.eventually("1 true", func() string {
		all := f.documents("certificate", "mesh")
		return fmt.Sprint(len(all), len(all) > 0 && strings.HasPrefix(all[0].GetCertificate().GetName(), "self-signed"))
	})
}

func testSelfSigned(f *gatewayFixture) {
	f.gateway("shop")
	f.apply("IngressClass//public", "spec: {controller: "+gateways.Name+"}")
	f.apply("Ingress/shop/a", "spec: {ingressClassName: public, tls: [{secretName: site}], defaultBackend: {service: {name: web, port: {number: 80}}}}")
	f.start()
	f.eventually("1", func() string { return fmt.Sprint(strings.Count(f.servedChains("mesh"), "BEGIN CERTIFICATE")) })
	issued := testca.New().Issue(testca.Names("a.test"))
	f.secret(issued, issued)
	f.eventually(chainOf(issued), func() string { return f.servedChains("mesh") })
	f.expectDocuments("certificate", "mesh", 1)
}
