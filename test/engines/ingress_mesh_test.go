package engines

import (
	"crypto/tls"
	"io"
	"log"
	"net/http/httptest"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/xds"
)

// reported returns the events of the Ingresses for a host.
func (g *ingressRig) reported(host string) (all string) {
	for _, w := range g.out.Warnings {
		if strings.HasPrefix(w.Object.Name, host+"-") {
			all += w.Reason + ": " + w.Message + "\n"
		}
	}
	return all
}

// expectEvents checks that the events of each host contain a text, or that it has none.
func (g *ingressRig) expectEvents(t *testing.T, want map[string]string) {
	t.Helper()
	for host, text := range want {
		if got := g.reported(host); !strings.Contains(got, text) || text == "" && got != "" {
			t.Errorf("%s has the events %q, want %q", host, got, text)
		}
	}
}

func TestEnvoy_IngressTLSThroughSidecars(t *testing.T) {
	g, staff := newIngressRig(t), testca.New()
	m := &meshRig{t: t, r: g.registryOf, ca: testxds.NewCA(t, testxds.TrustDomain, "dc1"), Mesh: testxds.NewMesh(t, g.Registry)}
	g.core[gatewayapi.Reference{Kind: "Namespace", Name: "shop"}] = object{
		"apiVersion": "v1", "kind": "Namespace", "metadata": object{"name": "shop", "labels": object{"supercluster.io/inject": "enabled"}},
	}
	app := httptest.NewUnstartedServer(echo("argo"))
	app.EnableHTTP2, app.TLS = true, &tls.Config{
		Certificates: []tls.Certificate{g.ca.Issue(testca.Names("*.test"))}, ClientAuth: tls.RequestClientCert,
		NextProtos: list("h2", "http/1.1"),
	}
	app.Config.ErrorLog = log.New(io.Discard, "", 0)
	app.StartTLS()
	t.Cleanup(app.Close)
	plain := object{"name": "http", "port": 80, "targetPort": 8080}
	g.add("Service", "argo", "spec", object{"ports": []any{plain, object{"name": "https", "port": 443, "targetPort": 8080}}})
	g.add("Service", "misnamed", "spec", object{"ports": []any{plain, object{"name": "https", "port": 443, "targetPort": 8443}}})
	g.secret("other", "ca.crt", testxds.PEMOf(staff.Certificate))
	g.secret("mutual", append(keyPair(t, *clientOfCA(staff, "edge")), "ca.crt", testxds.PEMOf(g.ca.Certificate))...)

	const https, verify = "backend-protocol=HTTPS", "proxy-ssl-verify=on"
	g.ingress("https/ argo", https)
	g.ingress("grpcs/ argo", "backend-protocol=GRPCS")
	g.ingress("mutual/ argo", https, verify, "proxy-ssl-secret=shop/mutual", "proxy-ssl-name=argo.test")
	g.ingress("name/ argo", https, verify, "proxy-ssl-secret=shop/mutual", "proxy-ssl-name=argo.internal")
	g.ingress("ca/ argo", https, verify, "proxy-ssl-secret=shop/other", "proxy-ssl-name=argo.test")
	g.ingress("misnamed/ misnamed", https)
	g.ingress("s-pass/ argo", "ssl-passthrough=true")
	g.ingress("s-misnamed/ misnamed", "ssl-passthrough=true")
	m.running = g.run(t, func(c *xds.Config) { c.Authority = m.ca })

	inShop := func(i *pb.Instance) { i.Namespace = "shop" }
	for name, protocol := range map[string]pb.Protocol{"argo": pb.Protocol_PROTOCOL_TCP, "misnamed": pb.Protocol_PROTOCOL_HTTP} {
		g.Define(t, &pb.Service{Namespace: "shop", Name: name, Protocol: protocol})
	}
	g.Resource(t, `mesh {namespace: "shop" name: "all" target {kind: NAMESPACE} mtls: MUTUAL_TLS_STRICT}`)
	m.serve("argo", portOf(app.Listener), inShop)
	m.serve("misnamed", handler(t, echo("plain")), inShop)

	sawTLS := list("saw-tls")
	served := []exchange{
		{request: "https/", shown: sawTLS, want: byEngine(t, "503 []", "200 argo [HTTP/1.1]")},
		{request: "grpcs/", shown: sawTLS, want: byEngine(t, "503 []", "200 argo [HTTP/2.0]")},
		{request: "mutual/", shown: sawTLS, want: byEngine(t, "503 []", "200 argo [HTTP/1.1 argo.test edge]")},
	}
	g.expect(t, exchange{request: "https://s-pass/", shown: sawTLS, want: "200 argo [HTTP/1.1 s-pass.test]"})
	g.expect(t, served...)
	for _, x := range served { // connections are reused
		yields(t, func() string { return g.send(x) }, x.want)
	}
	for _, host := range list("name/", "ca/", "misnamed/") {
		if got := g.send(exchange{request: host}); got != "503" {
			t.Errorf("%s has the result %q", host, got)
		}
	}
	const envoyEvent, portEvent = "Envoy cannot send TLS through a sidecar", "Set its appProtocol to https"
	g.expectEvents(t, map[string]string{
		"https": byEngine(t, envoyEvent, ""), "misnamed": byEngine(t, envoyEvent, portEvent), "s-pass": "", "s-misnamed": portEvent,
	})
}
